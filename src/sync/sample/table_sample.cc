#include "sync/sample/table_sample.h"

#include <algorithm>
#include <utility>

namespace penumbra::sync {

namespace {

/// A loss stands for its table if it has this many rows. A sample of a tiny table has too few rows to tell.
constexpr std::size_t kWholesaleRows = 3, kTinyTableRows = 8;
/// More would add nothing to the verdict.
constexpr std::size_t kMaxSuspicions = 24;

}  // namespace

bool TableSample::Suspicion::is_lacking() const {
    return !is_on_primary || std::ranges::count(on_shadow, false) > 0;
}

void TableSample::Suspicion::narrow(const Suspicion& later) {
    is_on_primary |= later.is_on_primary;
    for (std::size_t i = 0; i < on_shadow.size(); ++i) {
        if (i >= later.on_shadow.size() || on_shadow[i] != later.on_shadow[i]) on_shadow[i].reset();
    }
}

Task<Status> TableSample::run(TableMemory* memory) {
    AWAIT_VALUE(auto rows, picker_.pick(memory));
    auto examined = co_await examine(std::move(rows));
    if (!losses_.empty() && losses_.size() < kWholesaleRows) {
        const auto lost = losses_.front().row;
        auto neighbours = co_await picker_.neighbours_of(&lost);
        const auto last = losses_.back().row.outline.key.token;
        std::erase_if(neighbours, [last](const PickedRow& row) { return row.outline.key.token == last; });
        auto more = co_await examine(std::move(neighbours));
        if (examined) examined = std::move(more);
    }
    if (!losses_.empty() && !std::exchange(pass_.has_loss, true)) {
        const auto token_of = [](const Loss& loss) { return loss.row.outline.key.token; };
        pass_.lost_token = token_of(std::ranges::min(losses_, {}, token_of));
    }
    for (const auto primary : routing::kSides) {
        for (const bool of_hinted_rows : {false, true}) report(primary, of_hinted_rows);
    }
    co_return examined ? reader_.health() : examined;
}

Task<Status> TableSample::examine(std::vector<PickedRow> rows) {
    std::vector<Task<Suspicion>> looks;
    looks.reserve(rows.size());
    for (auto& row : rows) looks.push_back(look(std::move(row)));
    auto seen = co_await when_all(std::move(looks));
    // A silent node is left out. A shadow that has answered for no row was not sampled at all.
    const auto has_answer = [](const Suspicion& one) {
        return std::ranges::any_of(one.on_shadow, [](const auto& is_there) { return is_there.has_value(); });
    };
    if (pass_.precedes_switch && !seen.empty() && !pass_.reads.silent_nodes.empty() &&
        std::ranges::none_of(seen, has_answer))
        co_return fail(Errc::timeout, "no replica of the shadow has responded");
    std::ranges::shuffle(seen, pass_.random);
    std::vector<Task<Status>> confirmations;
    std::set<cql::Token> partitions, suspected;
    for (auto& one : seen) {
        const auto token = one.row.outline.key.token;
        if (partitions.insert(token).second) ++examined_;
        if (!one.is_lacking()) {
            intact_.insert(one.row.route.scope);
        } else if (confirmations.size() < kMaxSuspicions && suspected.insert(token).second) {
            confirmations.push_back(confirm(std::move(one)));
        }
    }
    co_return co_await all_succeed(std::move(confirmations));
}

Task<Result<std::optional<RowOutline>>> TableSample::read_primary(const PickedRow* row, SampleReader::Level level) {
    const auto& key = row->outline.key;
    auto values = shape_->key_values(key.partition, key.clustering);
    AWAIT_VALUE(const auto rows, reader_.read(row->primary(), picker_.queries().select(key), std::move(values), level));
    co_return picker_.queries().decode(rows, key.partition);
}

Task<TableSample::Suspicion> TableSample::look(PickedRow row) {
    Suspicion seen{std::move(row), {}};
    const auto& outline = seen.row.outline;
    const auto& key = outline.key;
    if (seen.row.side != seen.row.primary()) {
        const auto there = co_await read_primary(&seen.row, SampleReader::Level::one);
        seen.is_on_primary = !there || outline.is_within(there.value());
    }
    const auto answers = co_await reader_.read_replicas(routing::other(seen.row.primary()), &shape_->table(), key.token,
                                                        picker_.queries().select(key),
                                                        shape_->key_values(key.partition, key.clustering));
    for (const auto& answer : answers) {
        auto& is_there = seen.on_shadow.emplace_back();
        if (!answer) continue;
        if (const auto there = picker_.queries().decode(answer.value(), key.partition))
            is_there = outline.is_within(there.value());
    }
    co_return seen;
}

Task<Status> TableSample::confirm(Suspicion suspicion) {
    const auto id = suspicion.row.route.scope;
    const auto scope = context_.scope(id);
    if (!scope || scope->primary != suspicion.row.primary()) co_return ok();
    CO_TRY(auto shape, context_.clusters.shape_of(shape_->table().keyspace, shape_->table().name, *scope));
    Confirmer confirmer(context_.clusters, id, *scope, pass_.reads.options, context_.ask_journal, pass_.reads.stop);
    if (confirmer.may_change(*shape, suspicion.row.outline.key)) co_return ok();
    auto judged = co_await judge(&confirmer, std::move(shape), std::move(suspicion));
    // A row that clients or the replay keep busy tells nothing.
    if (!judged && (judged.error().code == Errc::conflict || judged.error().code == Errc::overloaded)) co_return ok();
    co_return judged;
}

Task<Status> TableSample::judge(Confirmer* confirmer, ShapePtr shape, Suspicion suspicion) {
    const auto& row = suspicion.row;
    AWAIT_OK(confirmer->settle(shape, row.outline.key));
    const auto settled = co_await look(row);
    suspicion.narrow(settled);
    const auto has_other_replica = [&suspicion] { return std::ranges::count(suspicion.on_shadow, true) > 0; };
    // The replica may be about to get the write, or its hint.
    if (suspicion.is_lacking() && suspicion.is_on_primary && has_other_replica()) {
        co_await sleep(pass_.patience, &pass_.reads.stop);
        const auto later = co_await look(row);
        suspicion.narrow(later);
    }
    if (!suspicion.is_lacking()) co_return ok();
    if (confirmer->is_pending(*shape, row.outline.key)) {
        // A rejected write explains a difference between the clusters, but none between the replicas of the shadow.
        if (suspicion.is_on_primary && has_other_replica() && !confirmer->may_change(*shape, row.outline.key))
            losses_.push_back({row, false, true, may_be_hinted(row)});
        co_return ok();
    }

    // This read may repair the replica, so it comes last.
    const std::vector<RowKey> keys(1, row.outline.key);
    AWAIT_VALUE(auto report, confirmer->confirm(shape, keys));
    // The row may have a TTL that no read shows, and each cluster counts it by its own clock.
    if (report.differences > 0 && !row.outline.has_times()) {
        co_await sleep(pass_.patience, &pass_.reads.stop);
        AWAIT_VALUE(report, confirmer->confirm(shape, keys));
    }
    const auto count = [&report](DifferenceKind kind) { return report.by_kind[static_cast<std::size_t>(kind)]; };
    if (report.differences > 0) {
        const bool has_surplus =
            count(DifferenceKind::extra) + count(DifferenceKind::unexpected) + report.conflicts > 0;
        losses_.push_back({row, true, !has_surplus});
        co_return ok();
    }
    if (!suspicion.is_on_primary || confirmer->is_pending(*shape, row.outline.key)) co_return ok();
    // The quorums agree. The row may have come from a stale replica of the primary, or a client may have changed it.
    AWAIT_VALUE(const auto now, read_primary(&row, SampleReader::Level::quorum));
    const bool is_unchanged =
        now && (row.outline.has_times() ? now->written == row.outline.written : has_other_replica());
    if (is_unchanged) losses_.push_back({row, false, true, may_be_hinted(row)});
    co_return ok();
}

bool TableSample::may_be_hinted(const PickedRow& row) const {
    // The default of both servers.
    constexpr std::int64_t kHintWindow = Micros(std::chrono::hours(3)).count();
    if (pass_.precedes_switch) return false;
    const auto since = std::max(pass_.scopes.at(row.route.scope).shadow_since, pass_.began_at - kHintWindow);
    return !row.outline.has_times() || std::ranges::max(row.outline.written) > since;
}

void TableSample::report(routing::Side primary, bool of_hinted_rows) const {
    const auto& table = shape_->table();
    Finding finding{
        Finding::Finder::sample, {}, primary, pass_.began_at, {table.keyspace, table.name}, {}, 0, false, true};
    std::set<routing::ScopeId> scopes;
    for (const auto& loss : losses_) {
        if (loss.row.primary() != primary || loss.may_be_hinted != of_hinted_rows) continue;
        scopes.insert(loss.row.route.scope);
        finding.tokens.add(TokenRange::of(loss.row.outline.key.token));
        ++finding.rows;
        finding.quorums_differ |= loss.quorums_differ;
        finding.replicas_lack_rows |= !loss.quorums_differ;
        finding.shadow_only_lacks &= loss.shadow_only_lacks;
    }
    if (scopes.empty()) return;
    finding.may_be_hinted = of_hinted_rows;
    // A sample sees few rows of each partition, and later writes may have given a new replica just those.
    const bool is_tiny = !finding.quorums_differ && examined_ <= kTinyTableRows;
    if (finding.rows >= kWholesaleRows || is_tiny) {
        finding.tokens.add(TokenRange());
        // The loss is one tenant's only if another one was seen to be spared.
        const bool is_of_one_scope = scopes.size() == 1 && intact_.size() > intact_.count(*scopes.begin());
        pass_.router->table(table.keyspace, table.name).for_each([&](const routing::Route& route) {
            if (!is_of_one_scope && routing::primary_of(route.phase) == primary && pass_.scopes.contains(route.scope))
                scopes.insert(route.scope);
        });
    }
    finding.scopes.assign(scopes.begin(), scopes.end());
    context_.found(std::move(finding));
}

}  // namespace penumbra::sync
