#include "proxy/shard/throttled_log.h"

#include "cql/language/rewrite.h"
#include "cql/protocol/response_peeks.h"
#include "runtime/shard.h"

namespace penumbra::proxy {

void ThrottledLog::client_turned_away(const Error& why) {
    if (const auto log = log_.limited(turned_away_, Shard::here().now()))
        log.warn("a client could not connect", {kv("error", why.what)});
}

void ThrottledLog::shadow_failure(const cql::FrameView* frame, const Error* error, routing::Side shadow) {
    const auto log = log_.limited(shadow_failure_, Shard::here().now());
    if (!log) return;
    std::string what = error ? error->what : "";
    if (frame) {
        // An error message may quote values, so only the code is logged.
        const auto code = cql::peek_error_code(*frame);
        what = code ? std::string(cql::to_string(code.value())) : "an unexpected response";
    }
    log.warn("a shadow write failed and is pending", {kv("shadow", shadow), kv("error", what)});
}

void ThrottledLog::late_journal(routing::Side destination) {
    if (const auto log = log_.limited(late_journal_, Shard::here().now()))
        log.error("the disk of --state did not store pending writes in time; clients get write timeouts",
                  {kv("owed_to", destination)});
}

void ThrottledLog::schema_failure(const Error& why) {
    if (const auto log = log_.limited(schema_failure_, Shard::here().now()))
        log.warn("cannot load the schema for an unknown table", {kv("error", why.what)});
}

void ThrottledLog::client_clock(std::string_view client, std::string_view skew) {
    if (const auto log = log_.limited(client_clock_, Shard::here().now()))
        log.warn("a client's clock is wrong; its writes can override later ones, or be lost",
                 {kv("client", client), kv("clock", skew)});
}

void ThrottledLog::journal_failure(const Error& why) {
    thread_local LogLimit limit{std::chrono::seconds(60)};  // a shard is a thread
    if (const auto log = log_.limited(limit, Shard::here().now()))
        log.error("writes could not be journalled", {kv("error", why.what)});
}

void ThrottledLog::unparsed_statement(std::string_view text, bool is_read) {
    if (const auto log = log_.limited(unparsed_, Shard::here().now()))
        log.warn("the primary executed a statement that Penumbra cannot parse",
                 {kv("taken_for", is_read ? "read" : "write"), kv("statement", cql::shape(text))});
}

}  // namespace penumbra::proxy
