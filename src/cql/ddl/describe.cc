#include "cql/ddl/describe.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/ddl/option_rule.h"
#include "cql/schema/index_columns.h"
#include "cql/types/text.h"

namespace penumbra::cql::ddl {

namespace {

using Texts = std::vector<std::string>;

Texts names_of(const std::vector<const ColumnDef*>& columns) {
    Texts names;
    for (const auto* column : columns) names.push_back(quote_identifier(column->name));
    return names;
}

/// Without `PRIMARY KEY`: ((a, b), c)
std::string key_of(const Table& table) {
    auto key = fmt::format("({})", fmt::join(names_of(table.partition_key()), ", "));
    for (const auto& name : names_of(table.clustering())) key += ", " + name;
    return "(" + key + ")";
}

/// WITH and what follows; empty: nothing does.
std::string options_of(const Table& table) {
    Texts options;
    if (table.compact == Compact::columns || table.compact == Compact::dense) options.emplace_back("COMPACT STORAGE");
    if (const auto clustering = table.clustering(); !clustering.empty()) {
        Texts order;
        for (const auto* column : clustering)
            order.push_back(quote_identifier(column->name) + (column->descending ? " DESC" : " ASC"));
        options.push_back(fmt::format("CLUSTERING ORDER BY ({})", fmt::join(order, ", ")));
    }
    for (const auto& [name, value] : table.options) options.push_back(fmt::format("{} = {}", name, value));
    return options.empty() ? std::string() : fmt::format(" WITH {}", fmt::join(options, " AND "));
}

std::string definition_of(const ColumnDef& column) {
    return fmt::format("{} {}{}", quote_identifier(column.name), to_cql(*column.type),
                       column.kind == ColumnKind::static_ ? " static" : "");
}

std::string create_table(const Table& table) {
    Texts columns;
    for (const auto& column : table.columns) columns.push_back(definition_of(column));
    return fmt::format("CREATE TABLE {} ({}, PRIMARY KEY {}){}", table.cql_name(), fmt::join(columns, ", "),
                       key_of(table), options_of(table));
}

std::optional<IndexColumns> columns_of(const Index& index) {
    const auto stored = index.options.find("target");
    return stored == index.options.end() ? std::nullopt : parse_index_columns(stored->second);
}

/// What stands in the parentheses of CREATE INDEX.
std::string indexed_columns(const Table& table, const Index& index) {
    if (auto several = columns_of(index)) {
        for (auto* names : {&several->partition_key, &several->columns})
            std::ranges::transform(*names, names->begin(), [](const auto& name) { return quote_identifier(name); });
        auto columns = fmt::format("{}", fmt::join(several->columns, ", "));
        if (several->partition_key.empty()) return columns;
        return fmt::format("({}), {}", fmt::join(several->partition_key, ", "), columns);
    }
    // Cassandra stores the target as CQL. ScyllaDB stores a bare name, also for a frozen collection.
    const auto stored = index.options.find("target");
    const auto& target = stored == index.options.end() ? index.target : stored->second;
    const auto* column = table.column(index.target);
    if (column == nullptr) return target;
    const auto kind = column->type->kind;
    const bool is_collection = kind == TypeKind::list || kind == TypeKind::set || kind == TypeKind::map;
    const auto name = quote_identifier(column->name);
    return is_collection && !column->type->is_multi_cell() ? fmt::format("full({})", name) : name;
}

std::string create_keyspace(const std::string& keyspace, const Schema& from, const Schema& to) {
    auto options = from.keyspace_options(keyspace);
    if (from.features().contains(feature::kTablets)) options.try_emplace("tablets", "{'enabled': false}");
    const auto tables = from.tables();
    const bool indexes_vectors = std::ranges::any_of(tables, [&](const Table* table) {
        return table->keyspace == keyspace && std::ranges::any_of(table->indexes, [&](const Index& index) {
                   const auto* column = table->column(index.target);
                   return column != nullptr && column->type->kind == TypeKind::vector;
               });
    });
    // ScyllaDB has vector indexes only with tablets.
    if (indexes_vectors && to.features().contains(feature::kVectorIndexes))
        options.try_emplace("tablets", "{'enabled': true}");
    auto text = fmt::format("CREATE KEYSPACE {} WITH replication = {}", quote_identifier(keyspace),
                            from.keyspaces().at(keyspace));
    for (const auto& [name, value] : options) text += fmt::format(" AND {} = {}", name, value);
    return text;
}

/// Each is a statement of its own, so that a server that refuses it still gets the table.
void add_protections(const Table& table, const Table* there, Texts& out) {
    for (const auto& [column, mask] : table.masks) {
        if (there != nullptr && there->masks.contains(column)) continue;
        out.push_back(
            fmt::format("ALTER TABLE {} ALTER {} MASKED WITH {}", table.cql_name(), quote_identifier(column), mask));
    }
    for (const auto& [column, check] : table.constraints) {
        if (there != nullptr && there->constraints.contains(column)) continue;
        out.push_back(
            fmt::format("ALTER TABLE {} ALTER {} CHECK {}", table.cql_name(), quote_identifier(column), check));
    }
    if (!table.row_ttl_column.empty() && (there == nullptr || there->row_ttl_column.empty()))
        out.push_back(fmt::format("ALTER TABLE {} TTL {}", table.cql_name(), quote_identifier(table.row_ttl_column)));
}

/// With those that its fields are of before it.
void add_type(const DataType& type, const Schema& from, const Schema& to, std::set<std::string>& seen, Texts& out) {
    for (const auto& element : type.elements) add_type(*element, from, to, seen, out);
    if (type.kind != TypeKind::udt || !seen.insert(type.name).second) return;
    const auto name = quote_identifier(type.keyspace) + "." + quote_identifier(type.name);
    const auto there = to.udt(type.keyspace, type.name);
    Texts fields;
    for (std::size_t i = 0; i < type.field_names.size(); ++i) {
        const bool known =
            there && std::ranges::find(there->field_names, type.field_names[i]) != there->field_names.end();
        if (known) continue;
        fields.push_back(fmt::format("{} {}", quote_identifier(type.field_names[i]), to_cql(*type.elements[i])));
    }
    if (!there) {
        out.push_back(fmt::format("CREATE TYPE {} ({})", name, fmt::join(fields, ", ")));
    } else {
        for (const auto& field : fields) out.push_back(fmt::format("ALTER TYPE {} ADD {}", name, field));
    }
}

/// These close a gate while they differ. The operator may have tuned the others.
void add_unknown_options(const std::string& object, const OptionValues& wanted, const OptionValues& there, Texts& out) {
    for (const auto& [name, value] : wanted) {
        const auto found = there.find(name);
        if (may_change_reads(name, value) && (found == there.end() || found->second != value))
            out.push_back(fmt::format("ALTER {} WITH {} = {}", object, name, value));
    }
}

void add_to_table(const Table& table, const Table& there, Texts& out) {
    add_unknown_options("TABLE " + table.cql_name(), table.options, there.options, out);
    for (const auto& column : table.columns) {
        const bool part_of_key = column.kind == ColumnKind::partition_key || column.kind == ColumnKind::clustering;
        if (part_of_key || there.column(column.name) != nullptr) continue;
        out.push_back(fmt::format("ALTER TABLE {} ADD {}", table.cql_name(), definition_of(column)));
    }
    if (table.default_ttl != there.default_ttl)
        out.push_back(
            fmt::format("ALTER TABLE {} WITH default_time_to_live = {}", table.cql_name(), table.default_ttl));
}

}  // namespace

std::string create_view(const Table& view) {
    Texts columns;
    for (const auto& column : view.columns) columns.push_back(quote_identifier(column.name));
    return fmt::format("CREATE MATERIALIZED VIEW {} AS SELECT {} FROM {}.{} WHERE {} PRIMARY KEY {}{}", view.cql_name(),
                       view.all_columns ? "*" : fmt::format("{}", fmt::join(columns, ", ")),
                       quote_identifier(view.keyspace), quote_identifier(view.base), view.where_clause, key_of(view),
                       options_of(view));
}

bool has_default_index_class(const Schema& schema) {
    // Both came with the same release.
    return !schema.is_scylla() && schema.table("system_schema", "column_masks") != nullptr;
}

std::string create_index(const Table& table, const Index& index, bool names_class) {
    const bool custom = !index.class_name.empty();
    auto text = fmt::format("CREATE {}INDEX {} ON {} ({})", custom ? "CUSTOM " : "", quote_identifier(index.name),
                            table.cql_name(), indexed_columns(table, index));
    if (!custom) return names_class ? text + " USING 'legacy_local_table'" : text;
    text += " USING " + quote_text(index.class_name);
    Texts options;
    for (const auto& [name, value] : index.options) {
        if (name != "target" && name != "class_name" && name != "index_version")
            options.push_back(quote_text(name) + ": " + quote_text(value));
    }
    if (!options.empty()) text += fmt::format(" WITH OPTIONS = {{{}}}", fmt::join(options, ", "));
    return text;
}

bool has_index_like(const Table& table, const Index& index, bool on_scylla) {
    const auto is_local = [](const Index& one) {
        const auto several = columns_of(one);
        return several && !several->partition_key.empty();
    };
    return std::ranges::any_of(table.indexes, [&](const Index& one) {
        return one.target == index.target && (!on_scylla || one.name == index.name || is_local(one) == is_local(index));
    });
}

std::string quote_text(std::string_view text) {
    return enquote(text, '\'');
}

std::vector<std::string> missing_statements(const Schema& from, const Schema& to,
                                            const std::set<std::string>& keyspaces, const SchemaDetails& details) {
    Texts types, tables, indexes, functions, protections, views;
    Texts out;
    for (const auto* table : from.tables()) {
        if (!keyspaces.contains(table->keyspace) || from.is_servers_own(*table)) continue;
        // The comparison of the schemas names what is left out here.
        const auto* base = table->is_view ? from.table(table->keyspace, table->base) : nullptr;
        if (!table->unreadable.empty() || (base != nullptr && !base->unreadable.empty())) continue;
        const auto* there = to.table(table->keyspace, table->name);
        if (table->is_view) {
            if (there == nullptr) {
                views.push_back(create_view(*table));
            } else {
                add_unknown_options("MATERIALIZED VIEW " + table->cql_name(), table->options, there->options, views);
            }
            continue;
        }
        if (there == nullptr) {
            tables.push_back(create_table(*table));
        } else {
            add_to_table(*table, *there, tables);
        }
        add_protections(*table, there, protections);
        for (const auto& index : table->indexes) {
            if (there == nullptr || !has_index_like(*there, index, from.is_scylla() && to.is_scylla()))
                indexes.push_back(create_index(*table, index));
        }
    }
    for (const auto& [keyspace, replication] : from.keyspaces()) {
        if (!keyspaces.contains(keyspace)) continue;
        if (to.has_keyspace(keyspace)) {
            add_unknown_options("KEYSPACE " + quote_identifier(keyspace), from.keyspace_options(keyspace),
                                to.keyspace_options(keyspace), out);
        } else {
            out.push_back(create_keyspace(keyspace, from, to));
        }
        std::set<std::string> seen;
        for (const auto& type : from.udts(keyspace)) {
            if (!is_unreadable(*type)) add_type(*type, from, to, seen, types);
        }
    }
    for (const auto& [name, statement] : details.functions) {
        if (!keyspaces.contains(name.first)) continue;
        const auto known = std::ranges::any_of(to.functions(), [&](const Function& one) {
            return one.keyspace == name.first && one.signature == name.second;
        });
        if (!known) functions.push_back(statement);
    }
    for (auto* part : {&types, &tables, &indexes, &functions, &protections, &views})
        std::ranges::move(*part, std::back_inserter(out));
    return out;
}

}  // namespace penumbra::cql::ddl
