#include "schema/schema_copy.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "routing/scope.h"
#include "schema/schema_there.h"
#include "sync/rows/schema_check.h"

namespace penumbra::schema {

using Outcome = SchemaChangeRecord::Outcome;

namespace {

/// Keyspaces of the users: not those that hold nothing but what the server keeps for itself.
std::set<std::string> keyspaces_of(const cql::Schema& schema) {
    std::set<std::string> found;
    for (const auto& [keyspace, replication] : schema.keyspaces()) {
        if (!routing::is_system_keyspace(keyspace)) found.insert(keyspace);
    }
    std::set<std::string> own, users;
    for (const auto* table : schema.tables()) (schema.is_servers_own(*table) ? own : users).insert(table->keyspace);
    std::erase_if(found, [&](const auto& keyspace) { return own.contains(keyspace) && !users.contains(keyspace); });
    return found;
}

std::string map_literal(const std::map<std::string, std::string>& map) {
    std::vector<std::string> entries;
    entries.reserve(map.size());
    for (const auto& [key, value] : map)
        entries.push_back(cql::ddl::quote_text(key) + ": " + cql::ddl::quote_text(value));
    return fmt::format("{{{}}}", fmt::join(entries, ", "));
}

/// Empty for what no property is.
std::string literal_of(const cql::Row& row, const cql::Column& column) {
    switch (column.type->kind) {
        case cql::TypeKind::text: {
            const auto text = row.text(column.name);
            return text ? cql::ddl::quote_text(text.value()) : std::string();
        }
        case cql::TypeKind::int_: {
            const auto number = row.int32(column.name);
            return number ? std::to_string(number.value()) : std::string();
        }
        case cql::TypeKind::double_: {
            const auto number = row.float64(column.name);
            return number ? fmt::format("{}", number.value()) : std::string();
        }
        case cql::TypeKind::boolean: {
            const auto truth = row.boolean(column.name);
            return !truth ? std::string() : truth.value() ? "true" : "false";
        }
        case cql::TypeKind::map: {
            const auto map = row.text_map(column.name);
            return map && !map.value().empty() ? map_literal(map.value()) : std::string();
        }
        default:
            return {};
    }
}

/// A row of system_schema.tables or views as properties. What is no property of CQL, or null, is left out.
std::vector<std::string> properties_of(const cql::Rows& rows, const cql::Row& row) {
    static const std::set<std::string, std::less<>> kNone{"keyspace_name",
                                                          "table_name",
                                                          "view_name",
                                                          "id",
                                                          "flags",
                                                          "extensions",
                                                          "base_table_id",
                                                          "base_table_name",
                                                          "where_clause",
                                                          "include_all_columns",
                                                          "cdc",
                                                          "read_repair_chance",
                                                          "dclocal_read_repair_chance"};
    std::vector<std::string> properties;
    for (const auto& column : rows.columns()) {
        if (kNone.contains(column.name) || !row.has(column.name)) continue;
        const auto value = literal_of(row, column);
        if (value.empty()) continue;
        properties.push_back(column.name + " = " + value);
    }
    return properties;
}

Result<std::string> create_function(const cql::Row& row) {
    TRY(const auto keyspace, row.text("keyspace_name"));
    TRY(const auto name, row.text("function_name"));
    TRY(const auto names, row.texts("argument_names"));
    TRY(const auto types, row.texts("argument_types"));
    TRY(const auto returns, row.text("return_type"));
    TRY(const auto language, row.text("language"));
    TRY(const auto body, row.text("body"));
    TRY(const auto on_null, row.boolean("called_on_null_input"));
    std::vector<std::string> arguments;
    for (std::size_t i = 0; i < std::min(names.size(), types.size()); ++i)
        arguments.push_back(cql::quote_identifier(names[i]) + " " + types[i]);
    return fmt::format("CREATE FUNCTION {}.{} ({}) {} ON NULL INPUT RETURNS {} LANGUAGE {} AS {}",
                       cql::quote_identifier(keyspace), cql::quote_identifier(name), fmt::join(arguments, ", "),
                       on_null ? "CALLED" : "RETURNS NULL", returns, language, cql::ddl::quote_text(body));
}

Result<std::string> create_aggregate(const cql::Row& row) {
    TRY(const auto keyspace, row.text("keyspace_name"));
    TRY(const auto name, row.text("aggregate_name"));
    TRY(const auto types, row.texts("argument_types"));
    TRY(const auto state_function, row.text("state_func"));
    TRY(const auto state_type, row.text("state_type"));
    auto text = fmt::format("CREATE AGGREGATE {}.{} ({}) SFUNC {} STYPE {}", cql::quote_identifier(keyspace),
                            cql::quote_identifier(name), fmt::join(types, ", "), cql::quote_identifier(state_function),
                            state_type);
    if (const auto last = row.text("final_func")) text += " FINALFUNC " + cql::quote_identifier(last.value());
    if (const auto first = row.text("initcond")) text += " INITCOND " + first.value();
    return text;
}

}  // namespace

SchemaCopy::SchemaCopy(Context context, routing::Side primary)
    : context_(std::move(context)),
      from_(primary),
      to_(routing::other(primary)),
      from_session_(context_.cluster(from_).session()),
      to_session_(context_.cluster(to_).session()) {}

Task<Result<SchemaCopy::Schemas>> SchemaCopy::look() {
    const auto now = Shard::here().clock().now();
    const Deadline by{now + context_.request_timeout};
    auto primary = co_await from_session_->schema_as_of(now, by);
    if (!primary) co_return fail(std::move(primary).error().in(fmt::format("the {}", routing::to_string(from_))));
    auto there = co_await to_session_->schema_as_of(now, by);
    if (!there) co_return fail(std::move(there).error().in(fmt::format("the {}", routing::to_string(to_))));
    co_return Schemas{primary.value(), there.value()};
}

Task<Result<SchemaCopy::Difference>> SchemaCopy::diff() {
    auto looked = co_await look();
    CO_TRY(const auto schemas, std::move(looked));
    Difference found;
    found.from = from_;
    found.problems = sync::check_schema(*schemas.from, *schemas.to, {}, {});
    for (const auto* table : schemas.to->tables()) {
        if (routing::is_system_keyspace(table->keyspace) || schemas.to->is_servers_own(*table)) continue;
        if (schemas.from->table(table->keyspace, table->name) == nullptr) found.surplus.push_back(table->cql_name());
    }
    co_return found;
}

Task<Result<cql::ddl::SchemaDetails>> SchemaCopy::read_details() {
    cql::ddl::SchemaDetails details;
    for (const auto* name : {"tables", "views", "functions", "aggregates"}) {
        const std::string what = name;
        cluster::QueryOptions options;
        options.consistency = cql::Consistency::one;
        std::vector<cql::Cell> none;
        auto read = co_await from_session_->execute("SELECT * FROM system_schema." + what, std::move(none), options);
        CO_TRY(const auto rows, std::move(read));
        for (const auto& row : rows) {
            auto keyspace = row.text("keyspace_name");
            CO_TRY(const auto in, std::move(keyspace));
            if (routing::is_system_keyspace(in)) continue;
            if (what == "tables" || what == "views") {
                auto called = row.text(what == "tables" ? "table_name" : "view_name");
                CO_TRY(auto table, std::move(called));
                details.options[{in, std::move(table)}] = properties_of(rows, row);
                continue;
            }
            const bool aggregate = what == "aggregates";
            auto called = row.text(aggregate ? "aggregate_name" : "function_name");
            CO_TRY(const auto function, std::move(called));
            auto types = row.texts("argument_types");
            CO_TRY(const auto arguments, std::move(types));
            auto statement = aggregate ? create_aggregate(row) : create_function(row);
            CO_TRY(auto create, std::move(statement));
            const auto signature = fmt::format("{}({})", cql::quote_identifier(function), fmt::join(arguments, ", "));
            details.functions.emplace_back(std::pair(in, signature), std::move(create));
        }
    }
    co_return details;
}

Task<Result<SchemaCopy::Report>> SchemaCopy::copy(DryRun dry_run) {
    const auto turn_by = Deadline::in(Shard::here().clock(), context_.request_timeout);
    const auto turn = co_await context_.schema_turns->take(turn_by);
    if (!turn) co_return fail(Errc::overloaded, "schema changes of applications are under way; try again");
    auto looked = co_await look();
    CO_TRY(const auto schemas, std::move(looked));
    auto read = co_await read_details();
    CO_TRY(const auto details, std::move(read));
    Report report;
    report.from = from_;
    const auto& names = context_.ddl[static_cast<std::size_t>(to_)];
    for (auto& text : cql::ddl::missing_statements(*schemas.from, *schemas.to, keyspaces_of(*schemas.from), details)) {
        SchemaChangeRecord step;
        if (dry_run == DryRun::yes) {
            const auto dialect = cql::ddl::Dialect::of(to_session_->is_scylla(), to_session_->release_version());
            auto translation = cql::ddl::translate(text, dialect, names);
            step.statement = text;
            step.outcome = translation.refused()         ? Outcome::refused
                           : translation.changes.empty() ? Outcome::same
                                                         : Outcome::translated;
            step.error = std::move(translation.refusal);
            step.changes = std::move(translation.changes);
            for (const auto& one : translation.steps) step.sent.push_back(one.text);
        } else {
            auto made = co_await make_there(to_session_.get(), names, std::move(text), {}, context_.schema_timeout);
            step = std::move(made.record);
        }
        step.at = Shard::here().clock().wall_micros();
        step.cluster = routing::to_string(to_);
        report.steps.push_back(std::move(step));
    }
    if (dry_run == DryRun::yes) co_return report;
    auto again = co_await look();
    CO_TRY(const auto now, std::move(again));
    report.left = sync::check_schema(*now.from, *now.to, {}, {});
    co_return report;
}

}  // namespace penumbra::schema
