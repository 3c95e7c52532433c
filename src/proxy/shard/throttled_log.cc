#include "proxy/shard/throttled_log.h"

#include "cql/language/rewrite.h"
#include "cql/protocol/response_peeks.h"
#include "runtime/shard.h"

namespace penumbra::proxy {

void ThrottledLog::client_turned_away(const Error& why) {
    std::uint64_t dropped = 0;
    if (!turned_away_.pass(Shard::here().now(), dropped)) return;
    log_.warn("a client could not connect", {kv("error", why.what), kv("more", dropped)});
}

void ThrottledLog::shadow_failure(const cql::FrameView* frame, const Error* error, routing::Side shadow) {
    std::uint64_t dropped = 0;
    if (!shadow_failure_.pass(Shard::here().now(), dropped)) return;
    std::string what = error ? error->what : "";
    if (frame) {
        // An error message may quote values, so only the code is logged.
        const auto code = cql::peek_error_code(*frame);
        what = code ? std::string(cql::to_string(code.value())) : "an unexpected response";
    }
    log_.warn("a shadow write failed and is pending", {kv("shadow", shadow), kv("error", what), kv("more", dropped)});
}

void ThrottledLog::late_journal(routing::Side destination) {
    std::uint64_t dropped = 0;
    if (!late_journal_.pass(Shard::here().now(), dropped)) return;
    log_.error("the disk of --state did not store pending writes in time; clients get write timeouts",
               {kv("owed_to", destination), kv("more", dropped)});
}

void ThrottledLog::schema_failure(const Error& why) {
    std::uint64_t dropped = 0;
    if (!schema_failure_.pass(Shard::here().now(), dropped)) return;
    log_.warn("cannot load the schema for an unknown table", {kv("error", why.what), kv("more", dropped)});
}

void ThrottledLog::client_clock(std::string_view client, std::string_view skew) {
    std::uint64_t dropped = 0;
    if (!client_clock_.pass(Shard::here().now(), dropped)) return;
    log_.warn("a client's clock is wrong; its writes can override later ones, or be lost",
              {kv("client", client), kv("clock", skew), kv("more", dropped)});
}

void ThrottledLog::journal_failure(const Error& why) {
    thread_local LogLimit limit{std::chrono::seconds(60)};  // a shard is a thread
    std::uint64_t dropped = 0;
    if (!limit.pass(Shard::here().now(), dropped)) return;
    log_.error("writes could not be journalled", {kv("error", why.what), kv("dropped", dropped)});
}

void ThrottledLog::unparsed_statement(std::string_view text, bool is_read) {
    std::uint64_t dropped = 0;
    if (!unparsed_.pass(Shard::here().now(), dropped)) return;
    log_.warn("the primary executed a statement that Penumbra cannot parse",
              {kv("taken_for", is_read ? "read" : "write"), kv("statement", cql::shape(text)), kv("more", dropped)});
}

}  // namespace penumbra::proxy
