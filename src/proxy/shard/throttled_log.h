#pragma once

#include <string_view>

#include "base/log.h"
#include "base/result.h"
#include "cql/protocol/frame.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// The log lines that clients, clusters and the disk can trigger on one shard. Each kind has its own rate limit. No
/// line contains a value of a request.
class ThrottledLog {
  public:
    explicit ThrottledLog(const Log& log) : log_(log) {}

    /// A connection failed, for example in its TLS handshake. The operator cannot see the client's log.
    void client_turned_away(const Error& why);
    /// The application does not learn of this failure. `frame` and `error` may be null.
    void shadow_failure(const cql::FrameView* frame, const Error* error, routing::Side shadow);
    /// The disk did not store a pending write for `destination` in time.
    void late_journal(routing::Side destination);
    void journal_failure(const Error& why);
    /// The reload of the schema for a request on an unknown table has failed.
    void schema_failure(const Error& why);
    /// The primary executed a statement that the parser does not understand.
    void unparsed_statement(std::string_view text, bool is_read);
    /// `skew` is such as "15.0 s ahead".
    void client_clock(std::string_view client, std::string_view skew);

  private:
    const Log& log_;
    LogLimit turned_away_;
    LogLimit shadow_failure_{std::chrono::minutes(1)};
    LogLimit late_journal_;
    LogLimit schema_failure_;
    LogLimit unparsed_;
    LogLimit client_clock_{std::chrono::minutes(1)};
};

}  // namespace penumbra::proxy
