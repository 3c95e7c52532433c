#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "base/clock.h"
#include "base/result.h"
#include "etcd/options.h"
#include "http/client.h"
#include "runtime/endpoint.h"

namespace penumbra::etcd {

/// All addresses of the members. Blocks on DNS, which has no deadline: not while anything waits.
Result<std::vector<Endpoint>> look_up(const Options& options);

/// The transport of Client: logins, failover between members, and errors with remedies. It uses the JSON gateway that
/// etcd 3.4 and later serve on the client port, which requires no gRPC library. Blocks; one thread at a time.
class Gateway {
  public:
    explicit Gateway(Options options) : options_(std::move(options)) {}

    void set_addresses(std::vector<Endpoint> addresses) { addresses_ = std::move(addresses); }

    /// One call, "/v3/kv/txn", by the first member that answers. Errc::timeout, closed and unavailable: it may have
    /// happened, and may still happen. All else: it did not. An error names etcd and the remedy.
    /// `timeout`: instead of that of the options, for what takes long and nothing waits for.
    Result<boost::json::object> call(std::string_view path, const boost::json::object& request,
                                     std::optional<Nanos> timeout = {});

  private:
    Result<boost::json::object> ask(std::string_view path, std::string_view token, const std::string& body,
                                    Deadline by);
    Result<http::Response> post(std::string_view path, std::string_view token, const std::string& body, Deadline by);
    Status log_in(Deadline by);
    Error explain(const boost::json::object& refusal, unsigned status) const;

    Options options_;
    std::vector<Endpoint> addresses_;
    std::size_t present_ = 0;  // in addresses_: the member that answered last
    std::unique_ptr<http::Client> connection_;
    std::string token_;
};

/// Keys and values are in base64 there.
std::string to_base64(std::string_view text);
Result<std::string> from_base64(std::string_view text);

}  // namespace penumbra::etcd
