#include "control/readiness/statement_trimmer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "control/readiness/statement_gate.h"

namespace penumbra::control {

Task<void> StatementTrimmer::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> StatementTrimmer::run() {
    constexpr Nanos kGather = Millis(500), kRetryInterval = Seconds(5);
    const auto has_surplus = [this] { return usage_.has_surplus(); };
    while (!stop_.requested()) {
        co_await usage_.news().wait_until(Deadline::never(), has_surplus, &stop_);
        const bool has_checked = co_await trim();
        co_await sleep(has_checked ? kGather : kRetryInterval, &stop_);
    }
}

Task<bool> StatementTrimmer::trim() {
    const auto& clock = Shard::here().clock();
    const auto surplus = usage_.surplus(clock.now());
    for (std::size_t first = 0; first < surplus.size() && !stop_.requested(); first += StatementGate::kAtOnce) {
        std::vector<Task<Result<proxy::Usage::Verdict>>> tries;
        for (std::size_t i = first; i < std::min(first + StatementGate::kAtOnce, surplus.size()); ++i)
            tries.push_back(verdict_of(surplus[i].statement));
        const auto verdicts = co_await when_all(std::move(tries));
        for (std::size_t i = 0; i < verdicts.size(); ++i) {
            const auto verdict = verdicts[i] ? verdicts[i].value() : proxy::Usage::Verdict::unknown;
            usage_.settle(surplus[first + i], verdict, clock.now());
        }
        if (std::ranges::any_of(verdicts, [](const auto& one) { return !one; })) co_return false;
    }
    co_return !surplus.empty();
}

Task<Result<proxy::Usage::Verdict>> StatementTrimmer::verdict_of(proxy::UsedStatementPtr statement) {
    using enum proxy::Usage::Verdict;
    constexpr Nanos kTimeout = Seconds(2);
    const auto source = source_.schema();
    const auto target = target_.schema();
    if (!source || !target) co_return fail(Errc::unavailable, "a schema is not known");
    const auto& [keyspace, table] = statement->table;
    if (!source->table(keyspace, table) != !target->table(keyspace, table)) co_return unknown;
    if (ignores_condition(*statement, *source, *target)) co_return harmful;
    const auto by = Deadline::in(Shard::here().clock(), kTimeout);
    AWAIT_VALUE(const auto on_source, source_.prepare(statement->text, by));
    AWAIT_VALUE(const auto on_target, target_.prepare(statement->text, by));
    if (on_source.refusal.empty() != on_target.refusal.empty()) co_return harmful;
    AWAIT_VALUE(const auto renamed, renamed_column(statement->text, &target_, &source_, by));
    co_return renamed.empty() ? harmless : harmful;
}

}  // namespace penumbra::control
