#include "sync/replay/send_pending.h"

#include "cql/protocol/error_message.h"
#include "runtime/shard.h"
#include "sync/pending/owed_frame.h"
#include "sync/pending/owed_ttl.h"

namespace penumbra::sync {

namespace {

constexpr std::int64_t kSecond = 1'000'000;

/// The other cluster counts a TTL from when it took the write, and all servers in whole seconds of the clock.
Seconds lateness_of(std::int64_t appended_at) {
    return Seconds(Shard::here().clock().wall_micros() / kSecond - appended_at / kSecond);
}

}  // namespace

bool has_expired(const OwedStatement& statement, std::int64_t appended_at, const cql::SchemaPtr& schema) {
    const auto late = lateness_of(appended_at);
    bool is_over = false;
    return late > Seconds(0) && with_ttl_left(statement, late, schema.get(), &is_over) && is_over;
}

Task<Result<Acceptance>> send_pending(const GuardedSession* to, const AskPermit* ask,
                                      const OwedStatement* owed_statement, std::int64_t appended_at, Nanos timeout,
                                      std::int64_t* visible_until) {
    const auto late = lateness_of(appended_at);
    OwedStatement shortened;
    const auto* statement = owed_statement;
    bool is_over = false;
    if (late > Seconds(0)) {
        const auto schema = to->schema();
        auto changed = with_ttl_left(*owed_statement, late, schema.get(), &is_over);
        CO_TRY(shortened, std::move(changed));
        statement = &shortened;
    }
    std::optional<Endpoint> node;  // once one was asked: what is prepared on it the others may not know
    for (int attempt = 0;; ++attempt) {
        const auto by = Deadline::in(Shard::here().clock(), timeout);
        std::vector<Bytes> ids;
        for (const auto& prepared : statement->prepared) {
            auto id = co_await to->prepare(
                prepared.text, prepared.keyspace.empty() ? statement->keyspace : prepared.keyspace, node, by);
            if (!id) co_return fail(std::move(id.error()));
            ids.push_back(std::move(id.value()));
        }
        auto translated = translate_frame(*statement, ids);
        CO_TRY(auto frame, std::move(translated));
        auto permitted = (*ask)();
        if (!permitted) co_return fail(std::move(permitted.error()));
        auto sending = to->send_to(std::move(permitted.value()), &node, std::move(frame), statement->keyspace, by);
        auto reply = co_await std::move(sending);
        if (!reply) co_return fail(std::move(reply.error()));
        auto answer = answer_of(reply.value());
        if (is_over && visible_until) *visible_until = (Shard::here().clock().wall_micros() / kSecond + 1) * kSecond;
        if (const auto accepted = Acceptance::of(reply)) co_return *accepted;
        if (answer) co_return fail(Errc::malformed, "the response to a write is neither a result nor an error");
        // That node had not prepared it, or has forgotten: nothing was done. It is prepared there and asked again.
        const bool unprepared = answer.error().code == Errc::server &&
                                answer.error().detail == static_cast<std::int32_t>(cql::ErrorCode::unprepared);
        if (!unprepared || attempt >= 3) co_return fail(std::move(answer.error()));
    }
}

}  // namespace penumbra::sync
