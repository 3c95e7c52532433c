#include "control/checks/readiness_watch.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "control/checks/cluster_advice.h"
#include "control/readiness/readiness.h"
#include "control/readiness/verdict.h"
#include "routing/own_tables.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

using routing::Side;

namespace {

/// Most tables have some of these, and a pass would judge each of them for each migration.
constexpr auto kHarmlessAlone = [] {
    using enum sync::Observation::Kind;
    return std::array{unmergeable_read,
                      key_only_rows,
                      cell_removal,
                      marker_ttl,
                      default_ttl,
                      assumed_no_ttl_on_source,
                      assumed_no_ttl_on_target,
                      guessed_timestamps_on_source,
                      guessed_timestamps_on_target};
}();

/// A pass covers all migrations, so the changes of a large rollout share one.
constexpr Nanos kPausePerMigration = Millis(1);

std::array<Tables, 2> tables_named(const std::set<proxy::UsedTable>& names, const Schemas& schemas) {
    std::array<Tables, 2> tables;
    for (std::size_t side = 0; side < schemas.size(); ++side) {
        for (const auto& [keyspace, name] : names) {
            if (const auto* table = schemas[side] ? schemas[side]->table(keyspace, name) : nullptr)
                tables[side].push_back(table);
        }
    }
    return tables;
}

std::set<proxy::UsedTable> names_of(std::span<const ScopeGroup* const> groups) {
    std::set<proxy::UsedTable> names;
    for (const auto* group : groups) names.insert(group->names.begin(), group->names.end());
    return names;
}

std::string roles_copy_to(Side shadow) {
    return fmt::format("`penumbra roles copy{}` adds what is missing", shadow == Side::source ? " --to source" : "");
}

/// Gives a gate that is closed in `now` the verdict that it had in `before`, unless that was open and may not stay so.
void keep_verdict(MoveGate gate, const Takeover& before, bool keeps_open, Takeover& now) {
    const auto closed = std::ranges::find(now.obstacles, to_string(gate), &Obstacle::gate);
    if (closed == now.obstacles.end()) return;
    const auto earlier = std::ranges::find(before.obstacles, to_string(gate), &Obstacle::gate);
    if (earlier != before.obstacles.end()) {
        if (!is_unmeasured(earlier->detail)) *closed = *earlier;
    } else if (keeps_open) {
        now.obstacles.erase(closed);
    }
}

}  // namespace

Task<void> ReadinessWatch::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

bool ReadinessWatch::has_outdated() const {
    return std::ranges::any_of(book_.all(), [this](const auto& one) {
        return routing::is_shadowed(one.second.phase) && is_outdated(takeovers_.last(one.first), one.second);
    });
}

Task<void> ReadinessWatch::run() {
    constexpr Nanos kRetryInterval = Seconds(1), kLongestInterval = Seconds(30);
    const auto& clock = Shard::here().clock();
    const std::array notifiers{&book_.changed(), &std::as_const(changed_)};
    auto due_at = clock.now();
    for (auto pause_ends_at = due_at; !stop_.requested();) {
        const auto seen = Notifier::version_of(notifiers);
        const auto began = clock.now();
        const bool is_paused = began < pause_ends_at;
        if (began < due_at && wanted_pass_ <= passes_begun_ && (is_paused || book_.changing() || !has_outdated())) {
            const Deadline by{is_paused ? std::min(pause_ends_at, due_at) : due_at};
            co_await Notifier::wait_for_any(notifiers, seen, by, &stop_);
            continue;
        }
        const auto number = ++passes_begun_;
        const bool is_done = co_await pass();
        last_pass_ = number;
        changed_.notify();
        const auto saved = co_await takeovers_.save();
        if (!saved)
            log_.limited(store_limit_, clock.now())
                .warn("cannot store what a failover would break; retrying", {kv("error", saved.error())});
        const auto now = clock.now();
        due_at = now + (is_done ? std::clamp<Nanos>(10 * (now - began), kInterval, kLongestInterval) : kRetryInterval);
        pause_ends_at = is_done ? now + kPausePerMigration * static_cast<std::int64_t>(book_.all().size()) : due_at;
    }
}

Task<void> ReadinessWatch::follow_evidence() {
    constexpr Nanos kShortestPause = Millis(250);
    const auto& observations = *with_.evidence.observations;
    // A pass replaces the assessments by those of the observations that it began with.
    const std::array notifiers{&observations.changed(), &takeovers_.replaced()};
    assessed_ = observations.all();
    while (!stop_.requested()) {
        const auto version = Notifier::version_of(notifiers);
        const auto seen = observations.all();
        // Only a new fact may close a gate. The loss of the primary must not.
        std::set<proxy::UsedTable> names;
        for (const auto& [one, at] : seen) {
            if (!assessed_.contains(one)) names.emplace(one.keyspace, one.table);
        }
        assessed_ = seen;
        const auto schemas = with_.schemas();
        const auto tables = tables_named(names, schemas);
        std::vector<routing::ScopeId> ids;
        if (!names.empty()) std::ranges::copy(book_.all() | std::views::keys, std::back_inserter(ids));
        for (const auto id : ids) {
            if (const auto* migration = book_.find(id)) close_gates(*migration, tables, seen);
            co_await yield();
        }
        // A turn copies all observations and may visit every migration, so the changes of this time share one.
        co_await sleep(std::max(kShortestPause, kPausePerMigration * std::ssize(ids)), &stop_);
        co_await Notifier::wait_for_any(notifiers, version, Deadline::never(), &stop_);
    }
}

void ReadinessWatch::close_gates(const Migration& migration, const std::array<Tables, 2>& observed,
                                 const sync::Observations::Seen& seen) {
    const auto last = takeovers_.last(migration.id);
    if (!routing::is_shadowed(migration.phase) || is_outdated(last, migration)) return;
    const auto shadow = routing::other(routing::primary_of(migration.phase));
    auto tables = observed[static_cast<std::size_t>(shadow)];
    std::erase_if(tables, [&](const auto* table) { return !migration.scope.moves(*table, options_.tenant_column); });
    auto now = *last;
    for (auto& gate : facts_.evidence_gates(migration, tables, shadow, seen)) {
        const auto name = to_string(gate.gate);
        if (gate.passed) continue;
        if (std::ranges::count(now.obstacles, name, &Obstacle::gate) == 0)
            now.obstacles.push_back({std::string(name), std::move(gate.detail)});
    }
    if (now != *last) takeovers_.replace(migration.id, std::make_shared<const Takeover>(std::move(now)));
}

Task<bool> ReadinessWatch::pass() {
    if (std::ranges::none_of(book_.all(), [](const auto& one) { return routing::is_shadowed(one.second.phase); })) {
        takeovers_.replace({});
        co_return true;
    }
    if (!with_.source.is_up() || !with_.target.is_up()) {
        slow_since_ = {};
        co_return false;
    }
    const auto clusters = co_await facts_.ask_clusters();
    const auto schemas = with_.schemas();
    note_slowness(clusters);
    if (!clusters.source.ahead || !clusters.target.ahead || !schemas[0] || !schemas[1]) co_return false;
    const Schemas whole{adjuster_.whole_schema(Side::source), adjuster_.whole_schema(Side::target)};
    co_await groups_.update(schemas, whole);
    seen_ = with_.evidence.observations->all();
    observed_.clear();
    for (const auto& [one, at] : seen_) {
        if (std::ranges::count(kHarmlessAlone, one.kind) == 0) observed_.emplace(one.keyspace, one.table);
    }
    TakeoverMap all;
    for (const auto shadow : routing::kSides) {
        const auto findings = co_await ask_shadow(shadow);
        for (const auto& entry : findings.gates) co_await assess(entry.first, &findings, &clusters, &all);
    }
    if (stop_.requested()) co_return false;
    log_change(all);
    assessed_ = seen_;
    takeovers_.replace(std::move(all));
    co_return true;
}

void ReadinessWatch::note_slowness(const Facts& clusters) {
    const auto now = Shard::here().now();
    for (const auto side : routing::kSides) {
        auto& since = slow_since_[static_cast<std::size_t>(side)];
        // A dying primary must not keep its own failover from happening.
        const bool is_slow_alone =
            is_unmeasured(clusters.cluster(side).problem) && clusters.cluster(routing::other(side)).ahead;
        since = is_slow_alone ? std::optional(since.value_or(now)) : std::nullopt;
    }
    const auto gate = check(MoveGate::clusters_reachable, {}, clusters);
    if (!is_unmeasured(gate)) return;
    const Obstacle obstacle{std::string(to_string(gate.gate)), gate.detail};
    for (const auto& [id, migration] : book_.all()) {
        const auto last = takeovers_.last(id);
        if (!routing::is_shadowed(migration.phase) || is_outdated(last, migration)) continue;
        auto noted = *last;
        std::erase_if(noted.notes, [](const std::string& one) { return is_unmeasured(one); });
        const auto& since = slow_since_[static_cast<std::size_t>(routing::other(routing::primary_of(migration.phase)))];
        if (!since || now - *since < kToleratedFailures * kInterval) {
            noted.notes.push_back(gate.detail);
        } else if (!std::ranges::contains(noted.obstacles, obstacle.gate, &Obstacle::gate)) {
            noted.obstacles.push_back(obstacle);
        }
        if (noted != *last) takeovers_.replace(id, std::make_shared<const Takeover>(std::move(noted)));
    }
}

std::uint64_t ReadinessWatch::failures() const {
    return with_.readiness->answers(Side::source).failures() + with_.readiness->answers(Side::target).failures();
}

Task<ReadinessWatch::Findings> ReadinessWatch::ask_shadow(Side shadow) {
    Findings findings{shadow};
    const auto groups = groups_.with_shadow(shadow);
    if (groups.empty()) co_return findings;
    const auto& of_primary = with_.readiness->answers(routing::other(shadow));
    const auto& of_shadow = with_.readiness->answers(shadow);
    const auto primary_before = of_primary.failures();
    const auto shadow_before = of_shadow.failures() + of_shadow.denials();
    with_.readiness->forget_answers();
    co_await judge(groups, &findings);
    // A dying primary uses up the shadow's time too. It must not keep its own failover from happening.
    const bool has_primary_failed = of_primary.failures() != primary_before;
    findings.is_incomplete = has_primary_failed || of_shadow.failures() + of_shadow.denials() != shadow_before;
    auto& failed = failed_passes_[static_cast<std::size_t>(shadow)];
    if (!has_primary_failed) failed = findings.is_incomplete ? failed + 1 : 0;
    findings.keeps_open_gates = has_primary_failed || failed <= kToleratedFailures;
    if (findings.is_incomplete) {
        const auto side = has_primary_failed ? routing::other(shadow) : shadow;
        findings.notes.push_back(
            without_answer(fmt::format("the users and statements on the {}", routing::to_string(side)),
                           with_.readiness->answers(side).last_failure()));
    }
    // These count for no gate until they are used, and may be the operators' own.
    std::vector<std::string> problems;
    for (const auto& user : with_.readiness->rights().losers(shadow, names_of(groups)).value_or(problems))
        problems.push_back(fmt::format("{} has fewer rights on the {}", user, routing::to_string(shadow)));
    const auto losers = gate_with(MoveGate::users_ready, std::move(problems), roles_copy_to(shadow), {});
    if (!losers.passed) findings.notes.push_back(losers.detail);
    // This alone closes no gate: map-datacenter may ask for it, and a thin standby is better than no database.
    std::set<std::string> keyspaces;
    for (const auto& [keyspace, table] : names_of(groups)) keyspaces.insert(keyspace);
    const auto thin = gate_with(MoveGate::schemas_agree,
                                fewer_replicas(with_.cluster(routing::other(shadow)), with_.cluster(shadow), keyspaces),
                                "Raise the replication factor there", {});
    if (!thin.passed) findings.notes.push_back(fmt::format("on the {}, {}", routing::to_string(shadow), thin.detail));
    co_return findings;
}

Task<void> ReadinessWatch::judge(Groups groups, Findings* findings) {
    constexpr Nanos kTimeout = Seconds(4);
    const auto before = failures();
    auto gates = co_await with_.readiness->judge_again(findings->shadow, names_of(groups), kTimeout);
    // Each half would wait for a cluster that gives no verdict.
    if (groups.size() > 1 && !all_passed(gates) && failures() == before && !stop_.requested()) {
        co_await yield();
        co_await judge(groups.first(groups.size() / 2), findings);
        co_await judge(groups.subspan(groups.size() / 2), findings);
        co_return;
    }
    std::erase_if(gates, [](const GateResult& gate) { return gate.passed; });
    for (auto& gate : gates) {
        if (gate.gate == MoveGate::users_ready && gate.remedy == Remedy::usual && !is_unmeasured(gate))
            gate.detail += ". " + roles_copy_to(findings->shadow);
    }
    for (const auto* group : groups) findings->gates[group] = gates;
}

GateResult ReadinessWatch::schema_gate(const ScopeGroup& group) const {
    auto problems = with_.owed_schema ? with_.owed_schema(group.scope) : std::vector<std::string>();
    const auto source = with_.source.schema();
    const auto target = with_.target.schema();
    std::ranges::move(
        group.shadow == Side::target
            ? adjuster_.accepted().problems(group.tables, *source, *target)
            : adjuster_.accepted().option_problems(group.tables, *target, *source, schema::AcceptedLosses::Way::back),
        std::back_inserter(problems));
    std::ranges::move(adjuster_.accepted().own_expiries(group.tables, *with_.cluster(group.shadow).schema()),
                      std::back_inserter(problems));
    std::ranges::move(adjuster_.accepted().side_effects(group.tables, *adjuster_.whole_schema(group.shadow)),
                      std::back_inserter(problems));
    for (const auto& difference : group.differences)
        problems.push_back(fmt::format("on the {}, {}", routing::to_string(group.shadow), difference));
    return gate_with(MoveGate::schemas_agree, std::move(problems), std::string(sync::kSchemaRemedy), {});
}

/// A switch restores these first, and a failover cannot wait for that.
GateResult ReadinessWatch::deferred_gate(const ScopeGroup& group) const {
    std::vector<std::string> problems;
    for (const auto& [key, part] : adjuster_.recorded()) {
        if (part.side == group.shadow && part.kind >= Adjustment::Kind::vector_index &&
            group.names.contains({part.keyspace, part.table}))
            problems.push_back(to_string(part) + " is suspended");
    }
    return gate_with(MoveGate::indexes_built, std::move(problems), "Penumbra restores it after the copy", {});
}

Task<void> ReadinessWatch::assess(const ScopeGroup* group, const Findings* findings, const Facts* clusters,
                                  TakeoverMap* out) {
    auto shared = findings->gates.at(group);
    shared.insert(shared.begin(), schema_gate(*group));
    if (std::ranges::count(shared, MoveGate::indexes_built, &GateResult::gate) == 0)
        shared.push_back(deferred_gate(*group));
    if (group->shadow == Side::target) shared.push_back(tombstones_gate(group->tables, *with_.target.schema()));
    auto notes = findings->notes;
    const auto surplus = gate_with(MoveGate::schemas_agree, group->way_back, "A switch waits until they agree", {});
    if (!surplus.passed) notes.push_back("the source lacks what the target has: " + surplus.detail);
    const bool is_changing =
        std::ranges::any_of(group->names, [this](const auto& name) { return with_.is_changing(name); });
    // The gates about single migrations say nothing of a table without an observation.
    auto observed = group->tables;
    std::erase_if(observed, [this](const auto* table) { return !observed_.contains({table->keyspace, table->name}); });

    TakeoverPtr previous;
    for (const auto& member : group->members) {
        co_await yield();
        const auto* migration = book_.find(member.id);
        if (!migration) continue;
        auto facts = *clusters;
        facts.decided = facts_.evidence_gates(*migration, observed, group->shadow, seen_);
        const Move move{member.phase, phase_after_failover(group->shadow)};
        Takeover now{member.phase, member.is_copied, {}, notes};
        const auto add = [&now](const GateResult& gate) {
            if (!gate.passed) now.obstacles.push_back({std::string(to_string(gate.gate)), gate.detail});
        };
        std::ranges::for_each(shared, add);
        for (const auto gate : {MoveGate::ttls_known, MoveGate::clocks_agree}) add(check(gate, move, facts));
        // A switch keeps the cluster that ends copied rows, and a failover does not.
        const auto& lifetimes = *std::ranges::find(facts.decided, MoveGate::lifetimes_over, &GateResult::gate);
        add(lifetimes);
        if (lifetimes.passed && !lifetimes.detail.empty()) now.notes.push_back(lifetimes.detail);
        const auto last = takeovers_.last(member.id);
        if (last && routing::primary_of(last->phase) != group->shadow) {
            // A client's schema change reaches the clusters one after the other.
            if (is_changing) keep_verdict(MoveGate::schemas_agree, *last, true, now);
            for (const auto gate : {MoveGate::users_ready, MoveGate::statements_ready}) {
                if (findings->is_incomplete) keep_verdict(gate, *last, findings->keeps_open_gates, now);
            }
        }
        if (!previous || *previous != now) previous = std::make_shared<const Takeover>(std::move(now));
        out->emplace(member.id, previous);
    }
}

void ReadinessWatch::log_change(const TakeoverMap& all) {
    std::set<std::string> gates;
    for (const auto& [id, takeover] : all) {
        if (!takeover->is_copied) continue;
        for (const auto& obstacle : takeover->obstacles) gates.insert(obstacle.gate);
    }
    if (gates == logged_gates_) return;
    logged_gates_ = std::move(gates);
    if (logged_gates_.empty()) return log_.info("every copied shadow is ready for a failover");
    log_.warn("a shadow is not ready for a failover; `penumbra status` says what would break",
              {kv("gates", fmt::to_string(fmt::join(logged_gates_, ",")))});
}

Task<std::vector<NewRight>> ReadinessWatch::refresh(Side shadow, bool is_dry_run) {
    const auto& clock = Shard::here().clock();
    const auto hold = gate_.try_hold();
    std::vector<NewRight> gained;
    if (!hold || !with_.readiness) co_return gained;
    // The last lists stand if a cluster is silent, because the primary may be lost without being down yet.
    std::ignore = co_await facts_.clients().check(Millis(250));
    if (with_.cluster(routing::other(shadow)).is_up() && (is_dry_run || has_outdated())) {
        const auto wanted = wanted_pass_ = passes_begun_ + 1;
        changed_.notify();
        const auto has_ended = [this, wanted] { return last_pass_ >= wanted; };
        // The primary may be lost without being down yet.
        const auto by = Deadline::in(clock, is_dry_run ? Nanos(Seconds(5)) : Nanos(Millis(250)));
        co_await changed_.wait_until(by, has_ended, &stop_);
    }
    auto& rights = with_.readiness->rights();
    if (!rights.has_logins()) co_return gained;
    with_.readiness->answers(shadow).forget();
    const auto read = co_await rights.read(shadow, Deadline::in(clock, Seconds(1)));
    if (!read) log_.info("a failover uses the last comparison of the users' rights", {kv("error", read.error())});
    std::set<proxy::UsedTable> tables;
    const auto schema = with_.cluster(shadow).schema();
    for (const auto* table : schema ? schema->tables() : Tables()) {
        const auto covers = [&](const auto& one) {
            return routing::is_shadowed(one.second.phase) && routing::primary_of(one.second.phase) != shadow &&
                   one.second.scope.covers_table(table->keyspace, table->name);
        };
        if (routing::is_application_table(*schema, *table) && std::ranges::any_of(book_.all(), covers))
            tables.emplace(table->keyspace, table->name);
    }
    if (auto findings = rights.compare(shadow, std::move(tables))) gained = std::move(findings->gained);
    co_return gained;
}

}  // namespace penumbra::control
