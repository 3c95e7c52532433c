#include "sim/application/tables.h"

#include <fmt/format.h>

namespace penumbra::sim::rounds {

namespace {

std::string_view definition_of(Columns columns) {
    switch (columns) {
        case Columns::plain:
            return "item text, n int, ";
        case Columns::none:
            return "";
        case Columns::collections:
            return "n int, tags set<int>, prices map<int, int>, events list<int>, ";
        case Columns::counters:
            return "hits counter, ";
        case Columns::statics:
            return "owner text STATIC, n int, ";
    }
    return "";
}

std::vector<std::string> key_columns_of(KeyForm form) {
    switch (form) {
        case KeyForm::tenant:
        case KeyForm::other_type:
            return {std::string(kTenantColumn)};
        case KeyForm::tenant_and_bucket:
            return {std::string(kTenantColumn), "bucket"};
        case KeyForm::prefix:
            return {"stream"};
        case KeyForm::other_name:
            return {"customer"};
        case KeyForm::no_tenant:
            return {"code"};
    }
    return {};
}

}  // namespace

std::string AppTable::where() const {
    return fmt::format("{} = ?", fmt::join(key_columns, " = ? AND "));
}

std::string AppTable::view_definition() const {
    return fmt::format(
        "CREATE MATERIALIZED VIEW {} AS SELECT * FROM {} WHERE {} IS NOT NULL AND n IS NOT NULL AND id IS NOT NULL "
        "PRIMARY KEY (({}), n, id)",
        view_name(), full_name(), fmt::join(key_columns, " IS NOT NULL AND "), fmt::join(key_columns, ", "));
}

void AppTable::change_schema(const std::string& statement) {
    run_on_model(empty, statement);
    for (auto& partition : partitions) partition.change_schema(statement);
}

Tables::Tables(const Features& features, Dice& dice) : features_(features) {
    tenants_ = {"acme", "birch", "cedar"};
    if (features.has(Feature::uuid_tenants)) {
        tenants_ = {"aaaaaaaa-0000-4000-8000-00000000ac3e", "bbbbbbbb-0000-4000-8000-0000000b12c4",
                    "cccccccc-0000-4000-8000-0000000ceda2"};
    }
    // The dice are used whatever the features are, so that a round without one feature stays much the same.
    const auto add_if = [&](Feature feature, const char* name, Columns columns) {
        const auto key_form = dice.percent(25) ? KeyForm::tenant_and_bucket : KeyForm::tenant;
        if (features.has(feature)) add("shop", name, columns, key_form);
    };
    auto& orders = add("shop", "orders", Columns::plain, KeyForm::tenant);
    if (features.has(Feature::views)) {
        orders.change_schema(orders.view_definition());
        orders.has_view = true;
    }
    add_if(Feature::key_only_tables, "members", Columns::none);
    add_if(Feature::collections, "carts", Columns::collections);
    add_if(Feature::counters, "visits", Columns::counters);
    add_if(Feature::statics, "projects", Columns::statics);
    // As text, two spellings of a UUID would be two tenants.
    if (features.has(Feature::prefixes) && !features.has(Feature::uuid_tenants))
        add("shop", "streams", Columns::plain, KeyForm::prefix);
    if (features.has(Feature::shared_tables)) {
        add("shop", "invoices", Columns::plain, KeyForm::other_name);
        add("ref", "countries", Columns::plain, KeyForm::no_tenant);
    }
}

std::string Tables::keyspace_definition(const std::string& keyspace) const {
    return fmt::format(
        "CREATE KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {}}}", keyspace,
        features_.has(Feature::replicas) ? 3 : 1);
}

std::string Tables::literal_of(const std::string& tenant) const {
    return features_.has(Feature::uuid_tenants) ? tenant : fmt::format("'{}'", tenant);
}

AppTable& Tables::add(std::string keyspace, std::string name, Columns columns, KeyForm key_form) {
    auto& table = tables_.emplace_back(
        AppTable{std::move(keyspace), std::move(name), columns, key_form, key_columns_of(key_form)});
    auto type = tenant_type();
    if (key_form == KeyForm::prefix) type = "text";
    if (key_form == KeyForm::other_type || key_form == KeyForm::no_tenant) type = "int";
    table.definition = fmt::format("CREATE TABLE {} ({} {}, {}id int, {}PRIMARY KEY (({}), id))", table.full_name(),
                                   table.key_columns[0], type, table.key_columns.size() > 1 ? "bucket int, " : "",
                                   definition_of(columns), fmt::join(table.key_columns, ", "));
    run_on_model(table.empty, keyspace_definition(table.keyspace));
    run_on_model(table.empty, table.definition);
    add_partitions(table);
    return table;
}

void Tables::add_partitions(AppTable& table) const {
    if (table.key_form == KeyForm::other_type || table.key_form == KeyForm::no_tenant) {
        for (const char* key : {"1", "2"}) table.partitions.emplace_back(table, "", std::vector<std::string>{key});
        return;
    }
    for (const auto& tenant : tenants_) {
        const auto add_one = [&](std::vector<std::string> key) {
            table.partitions.emplace_back(table, tenant, std::move(key));
        };
        if (table.key_form == KeyForm::tenant_and_bucket) {
            for (const char* bucket : {"1", "2"}) add_one({literal_of(tenant), bucket});
        } else if (table.key_form == KeyForm::prefix) {
            for (const char* rest : {"", "/cart"}) add_one({fmt::format("'{}{}'", tenant, rest)});
        } else {
            add_one({literal_of(tenant)});
        }
    }
}

AppTable& Tables::add_random(Dice& dice) {
    const bool has_no_columns = dice.percent(30) && features_.has(Feature::key_only_tables);
    const auto key_form = dice.pick({KeyForm::tenant, KeyForm::tenant, KeyForm::tenant, KeyForm::tenant_and_bucket,
                                     KeyForm::other_name, KeyForm::other_type, KeyForm::no_tenant});
    return add(dice.pick(kKeyspaces), fmt::format("later{}", dice.between(100, 999999)),
               has_no_columns ? Columns::none : Columns::plain, key_form);
}

std::vector<AppTable*> Tables::in_use() {
    std::vector<AppTable*> tables;
    for (auto& table : tables_) {
        if (table.is_in_use) tables.push_back(&table);
    }
    return tables;
}

std::vector<Partition*> Tables::partitions() {
    std::vector<Partition*> partitions;
    for (auto* table : in_use()) {
        for (auto& partition : table->partitions) partitions.push_back(&partition);
    }
    return partitions;
}

}  // namespace penumbra::sim::rounds
