#include "routing/schema_combiner.h"

#include <algorithm>
#include <utility>

#include "routing/own_tables.h"

namespace penumbra::routing {

namespace {

/// Ids and most options always differ between clusters, and mean nothing to a request.
bool serves_alike(const cql::Table& left, const cql::Table& right) {
    const auto is_same = [](const cql::Index& a, const cql::Index& b) {
        return a.name == b.name && a.target == b.target && a.class_name == b.class_name;
    };
    return left.columns == right.columns && left.is_view == right.is_view && left.default_ttl == right.default_ttl &&
           left.gc_grace_seconds == right.gc_grace_seconds && left.indexes.size() == right.indexes.size() &&
           std::ranges::is_permutation(left.indexes, right.indexes, is_same);
}

bool has_function(const cql::Schema& schema, const cql::Function& function) {
    return std::ranges::count(schema.functions(), function) > 0;
}

cql::SchemaPtr with_borrowed(const cql::Schema& metadata, const cql::Schema& other, const BorrowedSchema& borrowed) {
    auto schema = std::make_shared<cql::Schema>(metadata);
    for (const auto& [keyspace, name] : borrowed.tables) {
        auto table = *other.table(keyspace, name);
        // Readers of a CDC log stay on the metadata side.
        if (const auto* own = metadata.table(keyspace, name)) table.has_cdc_log = own->has_cdc_log;
        schema->add_table(std::move(table));
    }
    for (const auto& keyspace : borrowed.keyspaces) {
        if (const auto found = other.keyspaces().find(keyspace); found != other.keyspaces().end())
            schema->add_keyspace(keyspace, found->second);
        for (const auto& type : other.udts(keyspace)) schema->add_udt(type);
    }
    for (const auto& function : other.functions()) {
        if (borrowed.keyspaces.contains(function.keyspace) && !has_function(metadata, function))
            schema->add_function(function);
    }
    return schema;
}

}  // namespace

SchemaCombiner::Combined SchemaCombiner::combine(const Input& input) {
    if (is_whole_.size() > input.unchanged) scopes_.reset();
    if (!input.metadata || !input.other) return {input.metadata ? input.metadata : input.other};
    if (input.metadata != metadata_ || input.other != other_ || input.tenant_column != tenant_column_) compare(input);
    if (!differing_) return combined_;
    const bool has_other_closures = follow_closures(input);
    if (!follow_migrations(input) && !has_other_closures) return combined_;
    auto borrowed = choose(input);
    if (borrowed.keyspaces.empty()) {
        combined_ = {metadata_};
    } else if (!combined_.borrowed || *combined_.borrowed != borrowed) {
        combined_.schema = with_borrowed(*metadata_, *other_, borrowed);
        combined_.borrowed = std::make_shared<const BorrowedSchema>(std::move(borrowed));
    }
    return combined_;
}

void SchemaCombiner::compare(const Input& input) {
    *this = {};
    metadata_ = input.metadata;
    other_ = input.other;
    tenant_column_ = input.tenant_column;
    combined_ = {metadata_};
    auto differing = std::make_shared<cql::Schema>();
    std::set<std::string> with_new_tables;
    for (const auto* table : other_->tables()) {
        if (belongs_to_server(*other_, *table)) continue;
        const auto* own = metadata_->table(table->keyspace, table->name);
        const auto* base = table->is_view ? other_->table(table->keyspace, table->base) : table;
        if (!base || (own && serves_alike(*own, *table))) continue;
        differing->add_table(*base);
        if (!metadata_->table(base->keyspace, base->name)) with_new_tables.insert(base->keyspace);
    }
    for (const auto& [keyspace, replication] : other_->keyspaces()) {
        // A missing keyspace comes with its tables.
        if (is_system_keyspace(keyspace) || (with_new_tables.contains(keyspace) && !metadata_->has_keyspace(keyspace)))
            continue;
        const auto is_known = [&](const cql::TypePtr& type) {
            const auto own = metadata_->udt(type->keyspace, type->name);
            return own && cql::same_type(*own, *type);
        };
        if (!metadata_->has_keyspace(keyspace) || !std::ranges::all_of(other_->udts(keyspace), is_known))
            differing_keyspaces_.insert(keyspace);
    }
    for (const auto& function : other_->functions()) {
        if (!has_function(*metadata_, function)) differing_keyspaces_.insert(function.keyspace);
    }
    depends_on_tenants_ = !with_new_tables.empty() || !differing_keyspaces_.empty();
    if (depends_on_tenants_ || !differing->tables().empty()) differing_ = std::move(differing);
}

bool SchemaCombiner::follow_closures(const Input& input) {
    decltype(lagging_) lagging;
    for (const auto& closed : input.closed) {
        const auto side = closed.rows == ClosedTable::Rows::on_source ? Side::source : Side::target;
        const bool is_lag = closed.rows == ClosedTable::rows_on(side) && closed.indexed_column.empty();
        if (!is_lag) continue;
        for (const auto* table : differing_->tables()) {
            if (closed.keyspace == table->keyspace && (closed.table.empty() || closed.table == table->name))
                lagging.emplace(side, table);
        }
    }
    return std::exchange(lagging_, lagging) != lagging;
}

bool SchemaCombiner::follow_migrations(const Input& input) {
    bool has_changed = !scopes_;
    if (!scopes_) {
        scopes_ = std::make_shared<ScopeMap>(differing_, tenant_column_);
        is_whole_.clear();
    }
    while (is_whole_.size() < input.routes.size()) {
        const auto& scope = input.scope(is_whole_.size());
        scopes_->add({}, scope, nullptr);
        is_whole_.push_back(scope.all_tenants());
        has_changed = true;
    }
    standings_.resize(input.routes.size());
    const bool tenants_matter = depends_on_tenants_ || !lagging_.empty();
    for (std::size_t at = 0; at < input.routes.size(); ++at) {
        const auto phase = input.routes[at].route.phase;
        auto standing = Standing::irrelevant;
        if (primary_of(phase) != input.metadata_side && (tenants_matter || is_whole_[at]))
            standing = phase == Phase::target_only ? Standing::complete : Standing::other_is_primary;
        has_changed |= std::exchange(standings_[at], standing) != standing;
    }
    return has_changed;
}

Side SchemaCombiner::author_of(const cql::Table& table, const Router& router) const {
    const auto own = router.metadata_side();
    if (!metadata_->table(table.keyspace, table.name))
        return router.has_rows_on(other(own), table.keyspace, table.name) ? other(own) : own;
    const auto usual = primary_of(router.table(table.keyspace, table.name).others().phase);
    const bool is_replaced =
        lagging_.contains({usual, &table}) && router.has_rows_on(other(usual), table.keyspace, table.name);
    return is_replaced ? other(usual) : usual;
}

BorrowedSchema SchemaCombiner::choose(const Input& input) const {
    const auto side = other(input.metadata_side);
    const Router router(Epoch(0), only(input.metadata_side), scopes_, {input.routes.begin(), input.routes.end()}, {});
    BorrowedSchema borrowed;
    for (const auto* table : differing_->tables()) {
        if (author_of(*table, router) != side) continue;
        borrowed.tables.emplace(table->keyspace, table->name);
        borrowed.keyspaces.insert(table->keyspace);
    }
    for (const auto* view : other_->tables()) {
        if (view->is_view && borrowed.has_table(view->keyspace, view->base) && !other_->is_servers_own(*view))
            borrowed.tables.emplace(view->keyspace, view->name);
    }
    for (const auto& keyspace : differing_keyspaces_) {
        if (side == Side::target && router.is_complete(keyspace)) borrowed.keyspaces.insert(keyspace);
    }
    return borrowed;
}

}  // namespace penumbra::routing
