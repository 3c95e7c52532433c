#include "control/model/adjustment_plan.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "cql/ddl/describe.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

using Kind = Adjustment::Kind;
using routing::Phase;
using routing::Side;

/// This has no effect while CDC is off. An application's ALTER replaces it, even one that also turns CDC off. It is
/// spelled as the server returns it.
constexpr std::string_view kCdcMark = "'ttl': '86399'";

/// What all scopes do with one table on one cluster.
struct TableUse {
    bool is_shadow = false;
    bool awaits_copy = false;
    bool serves_reads = false;
    bool has_only_log = false;  ///< CDC readers find some changes nowhere else
    bool is_near_switch = false;

    void add(const ScopeUse& use, Side side) {
        const bool is_primary = routing::primary_of(use.phase) == side;
        const bool is_shadow_here = routing::is_shadowed(use.phase) && !is_primary;
        is_shadow |= is_shadow_here;
        awaits_copy |= is_shadow_here && use.awaits_copy;
        serves_reads |= is_primary;
        has_only_log |= use.phase == routing::only(side);
        is_near_switch |= is_shadow_here && (use.phase != Phase::shadow_async || use.was_verified);
    }
};

/// A part that the table has now, and the statement that suspends it.
struct PresentPart {
    Adjustment adjustment;
    std::string suspend;
};

/// Whether the table still has what the suspension of an option has left.
bool shows_suspension(const cql::Table& table, const Adjustment& record) {
    if (record.kind == Kind::tombstone_gc) return table.tombstone_gc == "timeout";
    const auto option = table.options.find("cdc");
    return option != table.options.end() && option->second.find(record.target) != std::string::npos;
}

/// Plans for the tables of one cluster.
class SidePlanner {
  public:
    SidePlanner(const AdjustmentFacts& facts, Side side, AdjustmentPlan& plan)
        : facts_(facts),
          side_(side),
          schema_(*facts.schemas[static_cast<std::size_t>(side)]),
          other_(facts.schemas[static_cast<std::size_t>(routing::other(side))].get()),
          plan_(plan) {
        for (const auto* view : schema_.tables()) {
            if (facts.defer_indexes && view->is_view && !schema_.is_servers_own(*view))
                views_.emplace(std::pair(view->keyspace, view->base), view);
        }
    }

    void plan_table(const cql::Table& table, const std::vector<const Adjustment*>& records) {
        const auto parts = present_parts(table);
        const bool needs_paxos = lacks_paxos(table);
        if (parts.empty() && records.empty() && !needs_paxos) return;
        const auto before = use_of(table);
        if (needs_paxos && before.is_shadow && (before.is_near_switch || !before.awaits_copy))
            plan_.without_paxos.emplace_back(side_, table);
        auto use = before;
        const bool is_intended = facts_.intent && facts_.intent->scope->moves(table, facts_.tenant_column);
        if (is_intended) use.add(*facts_.intent, side_);

        std::set<Kind> kinds;
        for (const auto* record : records) {
            kinds.insert(record->kind);
            if (stays_suspended(record->kind, table, use)) continue;
            const bool is_back = std::ranges::any_of(
                parts, [&](const PresentPart& part) { return part.adjustment.key() == record->key(); });
            const bool restores = !is_back && is_restorable(*record, table);
            plan_.steps.push_back({*record, false, restores ? record->restore : std::string()});
        }
        for (auto part = parts.rbegin(); part != parts.rend(); ++part) {
            kinds.insert(part->adjustment.kind);
            if (must_suspend(part->adjustment.kind, table, use))
                plan_.steps.push_back({part->adjustment, true, part->suspend});
        }
        if (!is_intended) return;
        const bool copies_here = facts_.intent->awaits_copy && routing::primary_of(facts_.intent->phase) != side_;
        for (const auto kind : kinds) {
            if (is_conflict(kind, table, use) && (copies_here || !is_conflict(kind, table, before)))
                plan_.conflicts.push_back(conflict_text(kind, table));
        }
    }

  private:
    bool is_shared(const cql::Table& table) const {
        return side_ == Side::target && facts_.shared.contains({table.keyspace, table.name});
    }

    TableUse use_of(const cql::Table& table) {
        if (!uses_) uses_ = facts_.uses();
        TableUse use;
        bool has_default_rows = true;
        for (const auto& one : *uses_) {
            if (!one.scope->moves(table, facts_.tenant_column)) continue;
            use.add(one, side_);
            has_default_rows &= !one.scope->all_tenants();
        }
        if (has_default_rows) use.add({nullptr, facts_.default_phase}, side_);
        // The proxy sends CDC readers to the primary of the default phase.
        use.has_only_log |= routing::primary_of(facts_.default_phase) == side_;
        if (is_shared(table)) use.add({nullptr, Phase::target_only}, side_);
        return use;
    }

    /// A cluster with tablets shows which tables get conditional writes or serial reads. Any other does not.
    bool lacks_paxos(const cql::Table& table) const {
        if (!schema_.uses_tablets(table.keyspace) || schema_.refuses_conditions(table.keyspace)) return false;
        // A table that only this cluster has belongs to somebody else.
        if (other_ == nullptr || other_->table(table.keyspace, table.name) == nullptr) return false;
        const auto paxos = table.name + "$paxos";
        return !table.is_counter && schema_.table(table.keyspace, paxos) == nullptr &&
               (!other_->uses_tablets(table.keyspace) || other_->table(table.keyspace, paxos) != nullptr);
    }

    static std::string_view consent_for(Kind kind) {
        return kind == Kind::cdc ? schema::AcceptedLosses::kCdc : schema::AcceptedLosses::kVectorIndex;
    }

    bool is_conflict(Kind kind, const cql::Table& table, const TableUse& use) const {
        const bool is_in_use =
            (kind == Kind::cdc && use.has_only_log) || (kind == Kind::vector_index && use.serves_reads);
        return is_in_use && use.awaits_copy && !facts_.accepted.contains(table, consent_for(kind));
    }

    std::string conflict_text(Kind kind, const cql::Table& table) const {
        const bool is_cdc = kind == Kind::cdc;
        if (is_shared(table)) {
            return fmt::format(
                "a copy into {} on the target requires that {} is suspended there, and the table has other people's "
                "tenants. {}",
                table.cql_name(), is_cdc ? "CDC" : "its vector index",
                schema::AcceptedLosses::remedy(table, consent_for(kind)));
        }
        return fmt::format(
            "a copy into {0} on the {1} requires that {2} is suspended there, and {3} meanwhile. Copy all tenants of "
            "the table before the first {4}. {5}",
            table.cql_name(), routing::to_string(side_), is_cdc ? "CDC" : "its vector index",
            is_cdc ? "its readers would miss changes" : "searches would fail", is_cdc ? "`complete`" : "switch",
            schema::AcceptedLosses::remedy(table, consent_for(kind)));
    }

    bool must_suspend(Kind kind, const cql::Table& table, const TableUse& use) const {
        switch (kind) {
            case Kind::tombstone_gc:
                return false;
            case Kind::cdc:
            case Kind::vector_index:
                // A copy cannot run while either stays, so suspending the other would gain nothing.
                return use.awaits_copy && !(table.has_cdc_log && is_conflict(Kind::cdc, table, use)) &&
                       !(std::ranges::any_of(table.indexes, &cql::Index::needs_cdc) &&
                         is_conflict(Kind::vector_index, table, use));
            case Kind::index:
            case Kind::view:
                return facts_.defer_indexes && use.awaits_copy && !use.serves_reads && !use.is_near_switch;
        }
        return false;
    }

    bool stays_suspended(Kind kind, const cql::Table& table, const TableUse& use) const {
        return kind == Kind::cdc || kind == Kind::vector_index ? use.awaits_copy : must_suspend(kind, table, use);
    }

    bool other_has(const Adjustment& part) const {
        if (other_ == nullptr) return false;
        if (part.kind == Kind::view) {
            const auto* view = other_->table(part.keyspace, part.name);
            return view != nullptr && view->base == part.table;
        }
        const auto* twin = other_->table(part.keyspace, part.table);
        if (twin == nullptr) return false;
        if (part.kind == Kind::cdc) return twin->has_cdc_log;
        return std::ranges::find(twin->indexes, part.target, &cql::Index::target) != twin->indexes.end();
    }

    /// False if somebody has made another choice since.
    bool is_restorable(const Adjustment& record, const cql::Table& table) const {
        if (record.is_mirrored && other_ != nullptr && !other_has(record)) return false;
        if (record.kind <= Kind::cdc) return shows_suspension(table, record);
        if (record.kind == Kind::view) return schema_.table(record.keyspace, record.name) == nullptr;
        return std::ranges::find(table.indexes, record.name, &cql::Index::name) == table.indexes.end();
    }

    /// In the order of their kinds.
    std::vector<PresentPart> present_parts(const cql::Table& table) const {
        std::vector<PresentPart> parts;
        const auto add = [&](Kind kind, const cql::Index& named, std::string restore, std::string suspend) {
            Adjustment part{side_, table.keyspace, table.name, kind, named.name, named.target, std::move(restore)};
            part.is_mirrored = other_has(part);
            // What only this cluster has may serve a reader that Penumbra does not know.
            if (part.is_mirrored || kind < Kind::index) parts.push_back({std::move(part), std::move(suspend)});
        };
        const auto drop = [&](std::string_view what, const std::string& name) {
            return fmt::format("DROP {} {}.{}", what, cql::quote_identifier(table.keyspace),
                               cql::quote_identifier(name));
        };
        if (table.has_cdc_log) {
            const auto alter = fmt::format("ALTER TABLE {} WITH cdc = ", table.cql_name());
            add(Kind::cdc, {{}, std::string(kCdcMark), {}, {}}, alter + table.options.at("cdc"),
                fmt::format("{}{{'enabled': false, {}}}", alter, kCdcMark));
        }
        for (const auto& index : table.indexes) {
            if (!index.needs_cdc() && !facts_.defer_indexes) continue;
            add(index.needs_cdc() ? Kind::vector_index : Kind::index, index,
                cql::ddl::create_index(table, index, cql::ddl::has_default_index_class(schema_)),
                drop("INDEX", index.name));
        }
        const auto [first, last] = views_.equal_range({table.keyspace, table.name});
        for (auto at = first; at != last; ++at) {
            cql::Index named;
            named.name = at->second->name;
            add(Kind::view, named, cql::ddl::create_view(*at->second), drop("MATERIALIZED VIEW", named.name));
        }
        return parts;
    }

    const AdjustmentFacts& facts_;
    const Side side_;
    const cql::Schema& schema_;
    const cql::Schema* const other_;
    AdjustmentPlan& plan_;
    std::optional<std::vector<ScopeUse>> uses_;
    std::multimap<std::pair<std::string, std::string>, const cql::Table*> views_;  ///< by base table
};

cql::Table with_part(cql::Table table, const cql::Table* twin, const Adjustment& record) {
    if (record.kind > Kind::cdc) {
        table.indexes.push_back({record.name, record.target, {}, {}});
        // The record has no class and options, so the other cluster's stand for them.
        for (const auto& index : twin ? twin->indexes : std::vector<cql::Index>()) {
            if (index.target == record.target)
                table.indexes.back() = {record.name, record.target, index.class_name, index.options};
        }
    } else if (shows_suspension(table, record)) {
        const bool is_cdc = record.kind == Kind::cdc;
        table.has_cdc_log |= is_cdc;
        table.options[is_cdc ? "cdc" : "tombstone_gc"] = record.restore.substr(record.restore.rfind('{'));
    }
    return table;
}

bool selects_same_tables(const routing::Scope& a, const routing::Scope& b) {
    return a.all_tenants() == b.all_tenants() && a.is_rest == b.is_rest && a.splits_partitions == b.splits_partitions &&
           a.allow == b.allow && a.deny == b.deny;
}

}  // namespace

std::vector<ScopeUse> scope_uses(const std::map<routing::ScopeId, Migration>& migrations) {
    std::vector<ScopeUse> uses;
    for (const auto& [id, migration] : migrations) {
        const auto copy = migration.copy.state;
        const bool awaits_copy =
            copy == CopyState::running || (migration.phase == Phase::shadow_async && copy != CopyState::done);
        // By a backup's phase, the shadow may really be the primary.
        const ScopeUse use{&migration.scope, migration.phase, awaits_copy && !migration.sync.is_unconfirmed,
                           migration.verify.state != VerifyState::none};
        const bool is_known = std::ranges::any_of(uses, [&](const ScopeUse& known) {
            return known.phase == use.phase && known.awaits_copy == use.awaits_copy &&
                   known.was_verified == use.was_verified && selects_same_tables(*known.scope, *use.scope);
        });
        if (!is_known) uses.push_back(use);
    }
    return uses;
}

AdjustmentPlan plan_adjustments(const AdjustmentFacts& facts, const Adjustments& recorded, const routing::Scope* only) {
    AdjustmentPlan plan;
    for (const auto side : routing::kSides) {
        const auto& schema = facts.schemas[static_cast<std::size_t>(side)];
        if (!schema) continue;
        std::map<const cql::Table*, std::vector<const Adjustment*>> records;
        for (const auto& [key, record] : recorded) {
            if (record.side != side) continue;
            if (const auto* table = schema->table(record.keyspace, record.table)) {
                records[table].push_back(&record);
            } else {
                plan.steps.push_back({record, false, {}});
            }
        }
        SidePlanner planner(facts, side, plan);
        for (const auto* table : schema->tables()) {
            if (!routing::is_application_table(*schema, *table)) continue;
            if (only == nullptr || only->moves(*table, facts.tenant_column)) planner.plan_table(*table, records[table]);
        }
    }
    return plan;
}

cql::SchemaPtr with_suspended_parts(const cql::SchemaPtr& schema, const cql::Schema& other, Side side,
                                    const Adjustments& recorded) {
    std::shared_ptr<cql::Schema> whole;
    for (const auto& [key, record] : recorded) {
        if (record.side != side) continue;
        if (!whole) whole = std::make_shared<cql::Schema>(*schema);
        if (record.kind == Kind::view) {
            const auto* view = other.table(record.keyspace, record.name);
            if (view != nullptr && whole->table(record.keyspace, record.name) == nullptr) whole->add_table(*view);
        } else if (const auto* table = whole->table(record.keyspace, record.table)) {
            whole->add_table(with_part(*table, other.table(record.keyspace, record.table), record));
        }
    }
    return whole ? whole : schema;
}

}  // namespace penumbra::control
