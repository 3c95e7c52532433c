#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "cql/protocol/requests.h"
#include "runtime/endpoint.h"
#include "sim/store/result_set.h"

namespace penumbra::sim::rounds {

struct Login {
    std::string user;
    std::string password;
};

struct Request {
    std::string text;                      ///< has a `?` for each value
    std::vector<std::string> values = {};  ///< CQL literals
    bool is_prepared = false;
    std::optional<std::int64_t> timestamp = {};
    std::optional<std::int32_t> page_size = {};
    std::optional<Bytes> paging_state = {};
    cql::Consistency consistency = cql::Consistency::local_quorum;
    bool is_retried = false;  ///< once, on the next contact point, after an unknown outcome
    /// If there are any, a BATCH frame carries these statements in place of the text.
    std::vector<Request> children = {};

    bool is_read() const { return text.starts_with("SELECT"); }
    /// The text with its values in place.
    std::string inlined() const;
};

/// A blocking driver with one connection and protocol v4. It repeats only an UNPREPARED statement, and a request
/// that asks for it.
class Client {
  public:
    static constexpr Seconds kTimeout{70};  ///< longer than any timeout of the proxy

    /// Each new connection uses the present password of `login`. `driver` is its DRIVER_NAME, if it has one.
    explicit Client(std::vector<Endpoint> contact_points, const Login* login = nullptr, std::string_view driver = {})
        : contact_points_(std::move(contact_points)), login_(login), driver_(driver) {}
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;
    ~Client() { disconnect(); }

    /// The next request goes to this contact point, or to the next one that accepts a connection.
    void use(std::size_t contact_point);
    void disconnect();

    /// Errc::server has the CQL error code as its detail. After Errc::unavailable the request was not sent.
    Result<ResultSet> execute(const Request& request);
    /// False after UNPREPARED, until a PREPARE succeeds.
    bool has_prepared(const std::string& text) const { return prepared_.contains(text); }

  private:
    struct Prepared {
        Bytes id;
        std::vector<cql::TypePtr> types;
    };

    Result<ResultSet> attempt(const Request& request);
    Status connect();
    Status connect_to(const Endpoint& endpoint);
    bool has_old_password() const { return login_ && login_->password != password_; }
    Result<const Prepared*> prepare(const std::string& text);
    /// Prepares the request if it asks for that. `values` receives the bound values.
    Result<const Prepared*> bind(const Request& request, std::vector<Bytes>& values);
    Status encode_statement(Bytes& frame, const Request& request, cql::Parameters parameters);
    Status encode_batch(Bytes& frame, const Request& request, const cql::Parameters& parameters);
    Result<ResultSet> send(const Request& request);
    /// The frame is valid until the next exchange.
    Result<cql::FrameView> exchange(const Bytes& frame);

    std::vector<Endpoint> contact_points_;
    const Login* login_;
    std::string driver_;
    std::size_t current_ = 0;
    std::string password_;  ///< of the present connection
    int socket_ = -1;
    Nanos last_used_{};
    Bytes received_;
    std::map<std::string, Prepared> prepared_;
};

/// True if a request that failed with this error had no effect.
bool had_no_effect(const Error& error);
/// True if the request itself was refused, so that repeating it does not help.
bool is_refusal(const Error& error);

}  // namespace penumbra::sim::rounds
