#include "control/model/lifetimes.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <vector>

#include <fmt/format.h>

namespace penumbra::control {

namespace {

using routing::Side;
using sync::Observation;

constexpr WallMicros kSecond = 1'000'000;

/// As the setting collection-ttl names it.
std::string name_of(const cql::Table& table) {
    return table.keyspace + "." + table.name;
}

Side copied_side(const Migration& migration, const sync::Evidence& evidence) {
    return evidence.observations->copied_side(migration.id, migration.shadow_since.value_or(0));
}

/// A rule gives elements their TTL only in a copy, so the migration's own elements stay in doubt until its next one.
bool lacks_element_ttls(const cql::Table& table, const Guesses& guesses, Observation::Kind kind) {
    const auto& seen = *guesses.evidence.observations;
    const auto id = guesses.migration.id;
    const bool is_shared = seen.contains({kind, table.keyspace, table.name});
    const bool is_own = (is_shared && seen.contains(Observation::overflow_of(kind, id))) ||
                        seen.contains({kind, table.keyspace, table.name, {}, id});
    if (!is_shared && !is_own) return false;
    const auto rule = guesses.evidence.ttl_rules->find(table.keyspace, table.name);
    return !rule || (is_own && rule->kind != sync::TtlRule::Kind::none);
}

bool has_unknown_ttls(const cql::Table& table, const Guesses& guesses) {
    if (lacks_element_ttls(table, guesses, Observation::unknown_ttl_on(guesses.side))) return true;
    return guesses.evidence.observations->contains({Observation::Kind::collection_ttl, table.keyspace, table.name}) &&
           lacks_element_ttls(table, guesses, Observation::assumed_no_ttl_on(guesses.side));
}

/// Past the capacity, a guess in this table counts for the migration's other tables too. Each new copy repeats it.
bool spreads_guess(const cql::Table& table, const Guesses& guesses) {
    const auto& seen = *guesses.evidence.observations;
    const auto kind = Observation::assumed_no_ttl_on(guesses.side);
    return seen.contains(Observation::overflow_of(kind, guesses.migration.id)) &&
           seen.contains({kind, table.keyspace, table.name}) &&
           !guesses.evidence.ttl_rules->find(table.keyspace, table.name);
}

/// Whether a recent client of that kind has not yet passed the timestamp.
bool has_writer_before(Observation::Kind kind, const cql::Table& table, const Guesses& guesses, WallMicros timestamp,
                       Nanos usage_window) {
    const auto is_late = [&](const sync::Observations::Seen::value_type& write) {
        if (Micros(guesses.now - write.second - sync::Observations::kLateWriteResolution) >= usage_window) return false;
        const auto& text = write.first.shape;
        std::int64_t age = 0;
        // Past the capacity, the age is not recorded.
        if (std::from_chars(text.data(), text.data() + text.size(), age).ec != std::errc()) return true;
        return guesses.now - age * kSecond <= timestamp;
    };
    return std::ranges::any_of(guesses.evidence.observations->of_table(kind, table.keyspace, table.name), is_late);
}

/// Whether a client that changes the table's elements has not yet passed the timestamp that a copy gave them.
bool has_late_writer(const cql::Table& table, const Guesses& guesses, Nanos usage_window) {
    return guesses.evidence.observations->holds_for(Observation::guessed_timestamps_on(guesses.side), table.keyspace,
                                                    table.name, guesses.migration.id) &&
           has_writer_before(Observation::Kind::late_write, table, guesses, unknown_timestamp(guesses.migration),
                             usage_window);
}

/// Whether the proxy would refuse a client's writes after the change of the primary: see proxy::old_write_refusal().
bool has_old_writer(const cql::Table& table, const Guesses& guesses, Nanos usage_window) {
    const auto& migration = guesses.migration;
    const auto since = copied_since(migration, guesses.side);
    if (since == 0 || routing::primary_of(migration.phase) == guesses.side) return false;
    return guesses.accepted.requires_tombstones(table, Micros(guesses.now - since)) &&
           has_writer_before(Observation::Kind::old_write, table, guesses, since, usage_window);
}

/// A shadowing from before Kind::records_key_only_rows has no Kind::marker_ttl. The table's default TTL stands for it.
bool awaits_earlier_copy(const cql::Table& table, const Guesses& guesses) {
    const auto& copied_at = guesses.migration.copy.finished_at;
    if (table.default_ttl == 0 || guesses.side != Side::target || !copied_at) return false;
    const auto recording = guesses.evidence.observations->of_table(Observation::Kind::records_key_only_rows, {}, {});
    return !recording.empty() && guesses.migration.shadow_since < recording.begin()->second &&
           guesses.now < *copied_at + table.default_ttl * kSecond;
}

/// Whether the table may have key-only rows that lack their TTL on both clusters.
bool lacks_originals(const cql::Table& table, const Guesses& guesses) {
    const auto& seen = *guesses.evidence.observations;
    const auto kind = Observation::Kind::guessed_markers_on_both;
    const auto id = guesses.migration.id;
    return seen.contains({kind, table.keyspace, table.name, {}, id}) ||
           (seen.contains({kind, table.keyspace, table.name}) &&
            guesses.evidence.key_only_rows->may_have_rows(id, {table.keyspace, table.name}));
}

enum class Markers : std::uint8_t { known, may_expire, expire, never_end };

Markers markers_of(const cql::Table& table, const Guesses& guesses) {
    const auto& seen = *guesses.evidence.observations;
    const auto& migration = guesses.migration;
    const auto kind = Observation::guessed_markers_on(guesses.side);
    const bool is_inherited = awaits_earlier_copy(table, guesses);
    const bool is_on_both = lacks_originals(table, guesses);
    // Such a copy may have no guesses either. Past the capacity, one in the default scope stands for all scopes.
    const bool has_guesses =
        is_on_both ||
        (is_inherited && table.columns.size() == table.partition_key().size() + table.clustering().size()) ||
        seen.contains({kind, table.keyspace, table.name, {}, migration.id}) ||
        (seen.contains({kind, table.keyspace, table.name}) &&
         guesses.evidence.key_only_rows->may_have_guesses(migration.id, {table.keyspace, table.name}, guesses.side));
    const auto rule = has_guesses ? guesses.evidence.ttl_rules->find(table.keyspace, table.name) : std::nullopt;
    if (!has_guesses || (rule && rule->kind == sync::TtlRule::Kind::none)) return Markers::known;
    if (!is_inherited && !seen.contains({Observation::Kind::marker_ttl, table.keyspace, table.name}))
        return Markers::may_expire;
    if (is_on_both) return Markers::never_end;
    if (!rule || rule->kind != sync::TtlRule::Kind::fixed) return Markers::expire;
    // The search takes a moment to end the last row.
    constexpr WallMicros kNoticed = 5 * kSecond;
    const auto copied_at =
        std::max(migration.copy.finished_at.value_or(migration.shadow_since.value_or(0)),
                 guesses.evidence.key_only_rows->repaired_at(migration.id, {table.keyspace, table.name}));
    const bool is_over = guesses.now >= copied_at + rule->seconds * kSecond + kNoticed &&
                         overdue_expiry(migration, guesses.evidence, guesses.now).empty();
    return is_over ? Markers::known : Markers::expire;
}

/// A preloaded row may have been renewed since the snapshot, and then ends too early. A copy replaces its marker.
bool has_preloaded_markers(const cql::Table& table, const Guesses& guesses) {
    const auto& migration = guesses.migration;
    return migration.copy.state != CopyState::done &&
           guesses.evidence.observations->holds_since(Observation::Kind::preloaded, migration.id,
                                                      migration.shadow_since.value_or(0)) &&
           markers_of(table, guesses) == Markers::expire;
}

}  // namespace

GateResult ttls_gate(const Tables& tables, const Guesses& guesses, Nanos usage_window) {
    std::vector<std::string> elements, preloaded, late, old;
    const bool awaits_copy = std::ranges::any_of(tables, [&](const cql::Table* table) {
        return has_unknown_ttls(*table, guesses) && guesses.evidence.ttl_rules->find(table->keyspace, table->name);
    });
    for (const auto* table : tables) {
        if (has_unknown_ttls(*table, guesses) || (awaits_copy && spreads_guess(*table, guesses)))
            elements.push_back(name_of(*table));
        if (has_preloaded_markers(*table, guesses)) preloaded.push_back(name_of(*table));
        if (has_late_writer(*table, guesses, usage_window)) late.push_back(name_of(*table));
        if (has_old_writer(*table, guesses, usage_window)) old.push_back(name_of(*table));
    }
    const auto other = routing::to_string(routing::other(guesses.side));
    const auto& name = guesses.migration.name;
    const bool is_primary = routing::primary_of(guesses.migration.phase) == guesses.side;
    const auto reverse = is_primary ? fmt::format("`penumbra reverse {}` and ", name) : std::string();
    std::vector<std::string> problems;
    if (!elements.empty()) {
        problems.push_back(fmt::format(
            "rows or collection elements of {} may have a TTL that the {} does not report. Set collection-ttl to "
            "TABLE=none if they do not expire. Otherwise set TABLE=row or TABLE=DURATION, and run {}`penumbra copy {}` "
            "again",
            first_items(elements), other, reverse, name));
    }
    if (!preloaded.empty()) {
        problems.push_back(fmt::format(
            "preloaded rows without cells in {} may have another TTL on the {}. Run {}`penumbra copy {}`, or set "
            "collection-ttl to TABLE=none if no such row was renewed since the snapshot",
            first_items(preloaded), other, reverse, name));
    }
    if (!late.empty()) {
        problems.push_back(fmt::format(
            "applications change collections of {} with timestamps from before the copy, which had to guess the "
            "timestamps of the elements. The {} would ignore such writes. Wait until the writers have caught up. A "
            "write "
            "counts until the setting usage-window has passed",
            first_items(late), routing::to_string(guesses.side)));
    }
    if (!old.empty()) {
        problems.push_back(fmt::format(
            "applications write {} with timestamps from before the copy. The {} lacks the older tombstones, so such "
            "writes could bring deleted rows back, and would be refused. Wait until the writers have caught up or "
            "usage-window has passed, or add TABLE=tombstones to the setting accept-schema-loss",
            first_items(old), routing::to_string(guesses.side)));
    }
    for (const auto& [loss, last_expiry] :
         guesses.evidence.observations->of_table(Observation::Kind::lost_ttls, {}, {})) {
        if (is_primary || loss.scope != guesses.migration.id) continue;
        problems.push_back(fmt::format(
            "rows without cells, such as locks, lost their TTL on the {}. Wait until {}, when they have expired",
            routing::to_string(guesses.side), to_iso(last_expiry * kSecond)));
    }
    if (problems.empty()) return {MoveGate::ttls_known, true, "no guess of a TTL or timestamp is known to matter"};
    return {MoveGate::ttls_known, false, fmt::to_string(fmt::join(problems, ". Also, "))};
}

GateResult lifetimes_gate(const Tables& tables, const Guesses& guesses, const EndedRows::Tables& ended) {
    const auto& migration = guesses.migration;
    const auto switched_at = migration.sync.switched_at.value_or(0);
    const bool has_switched = switched_at > 0 && routing::primary_of(migration.phase) == guesses.side &&
                              copied_side(migration, guesses.evidence) == guesses.side;
    std::vector<std::string> endless, expiring, unknown;
    for (const auto* table : tables) {
        const auto markers = markers_of(*table, guesses);
        const auto last = has_switched ? ended.find(table->cql_name()) : ended.end();
        const auto until = last == ended.end() || last->second < switched_at ? 0 : 2 * last->second - switched_at;
        if (markers == Markers::never_end) {
            endless.push_back(name_of(*table));
        } else if (markers == Markers::expire) {
            expiring.push_back(name_of(*table));
        } else if (until > guesses.now) {
            expiring.push_back(fmt::format("{} (until {})", name_of(*table), to_iso(until)));
        } else if (markers == Markers::may_expire) {
            unknown.push_back(name_of(*table));
        }
    }
    const auto side = routing::to_string(guesses.side), other = routing::to_string(routing::other(guesses.side));
    std::vector<std::string> problems;
    if (!endless.empty()) {
        problems.push_back(fmt::format(
            "rows without cells of {} may have lost their TTL on both clusters, so Penumbra cannot end them. DELETE "
            "those that should have expired, and INSERT the others again. Or set collection-ttl to TABLE=none if they "
            "may stay",
            first_items(endless)));
    }
    if (!expiring.empty()) {
        problems.push_back(
            fmt::format("copied rows of {} may still expire on the {}. They have no cells, so no read shows their "
                        "TTL, and without the {} they would stay on the {} for ever. Wait until they have ended. Or "
                        "set collection-ttl to TABLE=DURATION, their longest TTL, or to TABLE=none if they may stay",
                        first_items(expiring), other, other, side));
    }
    if (!problems.empty()) return {MoveGate::lifetimes_over, false, fmt::to_string(fmt::join(problems, ". Also, "))};
    if (unknown.empty()) return {MoveGate::lifetimes_over, true, {}};
    return {MoveGate::lifetimes_over, true,
            fmt::format("copied rows of {} have no cells, and nothing shows that they expire. If one has a TTL, it "
                        "stays on the {} once the {} is gone",
                        first_items(unknown), side, other)};
}

std::string overdue_expiry(const Migration& migration, const sync::Evidence& evidence, WallMicros now) {
    const auto copied = copied_side(migration, evidence);
    const bool serves_copy = routing::primary_of(migration.phase) == copied;
    const auto& proven_at = migration.sync.proven_at;
    if (!proven_at && !serves_copy) return {};
    const auto since = std::max(proven_at.value_or(0), migration.sync.switched_at.value_or(0));
    auto overdue = evidence.key_only_rows->overdue(migration.id, since, now);
    // Most key-only rows never expire, and no application reads those of a shadow.
    std::erase_if(overdue, [&](const auto& one) {
        return !serves_copy && one.check.rows == 0 &&
               !evidence.observations->contains({Observation::Kind::marker_ttl, one.table.first, one.table.second});
    });
    if (overdue.empty()) return {};
    std::vector<std::string> names;
    std::uint64_t rows = 0;
    for (const auto& one : overdue) {
        names.push_back(one.table.first + "." + one.table.second);
        rows += one.check.rows;
    }
    const auto tables = first_items(names);
    if (!proven_at) {
        return fmt::format("the expiry of copied rows of {} waits until the {} is verified", tables,
                           routing::to_string(routing::other(copied)));
    }
    const auto& obstacle = std::ranges::max_element(overdue, {}, [](const auto& one) {
                               return std::pair(one.check.rows, !one.check.obstacle.empty());
                           })->check.obstacle;
    if (rows > 0)
        return fmt::format("the expiry of {} copied row{} of {} is overdue: {}", rows, rows == 1 ? "" : "s", tables,
                           obstacle);
    return fmt::format(
        "the expiry of copied rows of {} may be overdue: {}", tables,
        obstacle.empty() ? "a check takes over a minute; raise background.idle-rows-per-second" : obstacle);
}

}  // namespace penumbra::control
