#pragma once

#include <memory>
#include <optional>
#include <stop_token>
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

/// True if etcd has reached its quota (alarm NOSPACE). The error's text names the remedy.
bool is_full(const Error& error);
/// The user's roles do not allow the request.
bool is_denied(const Error& error);
/// True if a write that failed with this error may have been applied, or may still be applied. That includes a full
/// etcd: it applies the write that crosses the quota and reports NOSPACE for it.
bool may_have_applied(const Error& error);

/// The transport of Client: logins, failover between members, and errors with remedies. It uses the JSON gateway that
/// etcd 3.4 and later serve on the client port, which requires no gRPC library. Blocks; one thread at a time.
class Gateway {
  public:
    explicit Gateway(Options options) : options_(std::move(options)) {}

    void set_addresses(std::vector<Endpoint> addresses) { addresses_ = std::move(addresses); }
    /// A stop request from any thread ends the current call and all later ones with Errc::timeout.
    void set_stop(std::stop_token stop) { stop_ = std::move(stop); }

    /// Sends one request, such as "/v3/kv/txn", to each member in turn until one can serve it.
    /// `timeout`: instead of that of the options, for what takes long and nothing waits for.
    Result<boost::json::object> call(std::string_view path, const boost::json::object& request,
                                     std::optional<Nanos> timeout = {});

  private:
    Result<boost::json::object> call_member(std::string_view path, const std::string& body, Deadline by);
    Result<boost::json::object> ask(std::string_view path, const std::string& body, Deadline by);
    Result<http::Response> post(std::string_view path, const std::string& body, Deadline by);
    const Endpoint& member() const { return addresses_[present_ % addresses_.size()]; }
    Status log_in(Deadline by);
    Error explain(const boost::json::value& refusal, unsigned status) const;

    Options options_;
    std::vector<Endpoint> addresses_;
    std::size_t present_ = 0;  // in addresses_: the member that answered last
    std::unique_ptr<http::Client> connection_;
    std::string token_;
    std::stop_token stop_;
};

/// Keys and values are in base64 there.
std::string to_base64(std::string_view text);
Result<std::string> from_base64(std::string_view text);

}  // namespace penumbra::etcd
