#include "schema/accepted_losses.h"

#include <algorithm>
#include <array>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/ddl/index_match.h"
#include "cql/ddl/losses.h"

namespace penumbra::schema {

Result<AcceptedLosses> AcceptedLosses::parse(std::span<const std::string> texts) {
    constexpr std::array kKinds{kMasks,       kEncryption, kRowTtl,      kIndex,    kTrigger,   kCdc,
                                kVectorIndex, kOptions,    kConstraints, kTimeZone, kTombstones};
    AcceptedLosses accepted;
    for (const std::string_view text : texts) {
        const auto equals = text.rfind('=');
        if (equals == std::string_view::npos || std::ranges::find(kKinds, text.substr(equals + 1)) == kKinds.end()) {
            return fail(Errc::invalid_argument, fmt::format("'{}' is not KEYSPACE.TABLE=KIND, where KIND is one of {}",
                                                            text, fmt::join(kKinds, ", ")));
        }
        TRY(auto tables, routing::TablePattern::parse(text.substr(0, equals)));
        accepted.rules_.emplace_back(std::move(tables), text.substr(equals + 1));
    }
    return accepted;
}

bool AcceptedLosses::contains(const cql::Table& table, std::string_view kind) const {
    return std::ranges::any_of(rules_, [&](const auto& rule) {
        return rule.second == kind && rule.first.matches(table.keyspace, table.name);
    });
}

bool AcceptedLosses::requires_tombstones(const cql::Table& table, Micros copy_age) const {
    // ScyllaDB's mode `repair` keeps them until an unknown time.
    return copy_age < std::max(Seconds(table.gc_grace_seconds), table.tombstone_life()) &&
           !contains(table, kTombstones);
}

std::string AcceptedLosses::remedy(const cql::Table& table, std::string_view kind) {
    return fmt::format("To accept that, add {}.{}={} to the setting accept-schema-loss", table.keyspace, table.name,
                       kind);
}

std::vector<std::string> AcceptedLosses::problems(const std::vector<const cql::Table*>& tables, const cql::Schema& from,
                                                  const cql::Schema& to) const {
    using Kind = cql::ddl::Loss::Kind;
    auto found = option_problems(tables, from, to, Way::forward);
    for (const auto* table : tables) {
        const auto* twin = to.table(table->keyspace, table->name);
        if (twin == nullptr) continue;
        for (const auto& loss : cql::ddl::lost_protections(*table, *twin)) {
            const auto kind = loss.kind == Kind::masks ? kMasks : loss.kind == Kind::encryption ? kEncryption : kRowTtl;
            if (!contains(*table, kind))
                found.push_back(fmt::format("{}: {}. {}", table->cql_name(), loss.what, remedy(*table, kind)));
        }
        if (contains(*table, kIndex)) continue;
        for (const auto& mismatch : cql::ddl::index_mismatches(*table, *twin))
            found.push_back(fmt::format("{}: {}. {}", table->cql_name(), mismatch, remedy(*table, kIndex)));
    }
    return found;
}

std::vector<std::string> AcceptedLosses::option_problems(const std::vector<const cql::Table*>& tables,
                                                         const cql::Schema& from, const cql::Schema& to,
                                                         Way way) const {
    // Nobody alters the server's own tables, so they show its defaults.
    const auto* plain = way == Way::back ? from.table("system_schema", "tables") : nullptr;
    const auto defaults = plain != nullptr ? plain->options : cql::OptionValues();
    const auto& keyspace_defaults = from.keyspace_options(way == Way::back ? "system_schema" : "");
    std::multimap<std::pair<std::string_view, std::string_view>, const cql::Table*> views;
    for (const auto* view : from.tables()) {
        if (view->is_view && !from.is_servers_own(*view)) views.insert({{view->keyspace, view->base}, view});
    }
    std::vector<std::string> found;
    std::string_view named_keyspace;
    for (const auto* table : tables) {
        const auto compare = [&](const cql::Table& one) {
            const auto* twin = to.table(one.keyspace, one.name);
            if (twin == nullptr) return;
            for (const auto& loss : cql::ddl::lost_options(one, *twin, defaults)) {
                const auto kind = loss.kind == cql::ddl::Loss::Kind::constraints ? kConstraints : kOptions;
                if (!contains(*table, kind))
                    found.push_back(fmt::format("{}: {}. {}", one.cql_name(), loss.what, remedy(*table, kind)));
            }
        };
        compare(*table);
        const auto [first, last] = views.equal_range({table->keyspace, table->name});
        for (auto at = first; at != last; ++at) compare(*at->second);
        const auto& keyspace = table->keyspace;
        if (keyspace == named_keyspace || !to.has_keyspace(keyspace) || contains(*table, kOptions)) continue;
        named_keyspace = keyspace;
        for (const auto& loss :
             cql::ddl::lost_options(from.keyspace_options(keyspace), to.keyspace_options(keyspace), keyspace_defaults))
            found.push_back(fmt::format("keyspace {}: {}. {}", keyspace, loss.what, remedy({keyspace, "*"}, kOptions)));
    }
    return found;
}

/// Each cluster deletes expired rows in a scan of its own, at the timestamp of that moment (alternator/ttl.cc).
std::vector<std::string> AcceptedLosses::own_expiries(const std::vector<const cql::Table*>& tables,
                                                      const cql::Schema& shadow) const {
    std::vector<std::string> found;
    for (const auto* table : tables) {
        const auto* twin = shadow.table(table->keyspace, table->name);
        if (twin == nullptr || twin->row_ttl_column.empty() || contains(*table, kRowTtl)) continue;
        const bool is_on_both = !table->row_ttl_column.empty();
        found.push_back(fmt::format(
            "{0} has a per-row TTL. Each cluster deletes expired rows at its own time, so a row that is written after "
            "its expiry can lose columns on only one of them. Run ALTER TABLE {1} TTL NULL {2} for the move. {3}",
            table->cql_name(), is_on_both ? table->cql_name() : twin->own_cql_name(),
            is_on_both ? "through the proxy" : "directly on the cluster that has it", remedy(*table, kRowTtl)));
    }
    return found;
}

std::vector<std::string> AcceptedLosses::side_effects(const std::vector<const cql::Table*>& tables,
                                                      const cql::Schema& to) const {
    std::vector<std::string> found;
    for (const auto* table : tables) {
        const auto* twin = to.table(table->keyspace, table->name);
        const auto add = [&](std::string_view kind, std::string_view what) {
            if (!contains(*table, kind))
                found.push_back(fmt::format("{}: {}. {}", table->cql_name(), what, remedy(*table, kind)));
        };
        for (const auto& trigger : table->triggers) {
            if (twin != nullptr && std::ranges::count(twin->triggers, trigger) > 0) continue;
            add(kTrigger, fmt::format("the trigger {} does not run on the other cluster. {}", trigger,
                                      to.is_scylla() ? "ScyllaDB has no triggers, so move its work to the application"
                                                     : "Create it directly there after the copy"));
        }
        // No query shows whether anything reads the commit logs of a node, so an equal option proves nothing.
        if (const auto cdc = table->options.find("cdc"); cdc != table->options.end() && cdc->second == "true") {
            add(kCdc,
                "the readers of its CDC get changes only from this cluster's commit logs. Turn CDC on for the other "
                "cluster and start readers there, or the feed ends with this cluster");
        } else if (table->has_cdc_log && !(twin != nullptr ? twin->has_cdc_log : to.is_scylla())) {
            add(kCdc,
                "the other cluster has no CDC log of it. Turn that on there, or move the readers to another feed");
        }
    }
    return found;
}

}  // namespace penumbra::schema
