#include "schema/schema_copy.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <set>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/ddl/effect.h"
#include "cql/ddl/losses.h"
#include "cql/ddl/option_rule.h"
#include "cql/language/parser.h"
#include "routing/own_tables.h"
#include "routing/scope.h"
#include "schema/schema_agreement.h"
#include "schema/schema_there.h"
#include "sync/rows/schema_check.h"

namespace penumbra::schema {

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

/// The part of a schema that passes both filters.
cql::SchemaPtr part_of(const cql::Schema& schema, const std::function<bool(const std::string&)>& has_keyspace,
                       const std::function<bool(const cql::Table&)>& has_table) {
    auto part = std::make_shared<cql::Schema>();
    part->set_features(schema.features());
    for (const auto& [keyspace, replication] : schema.keyspaces()) {
        if (!has_keyspace(keyspace)) continue;
        part->add_keyspace(keyspace, replication);
        part->edit_keyspace_options(keyspace) = schema.keyspace_options(keyspace);
        for (const auto& type : schema.udts(keyspace)) part->add_udt(type);
    }
    for (const auto& function : schema.functions()) {
        if (part->has_keyspace(function.keyspace)) part->add_function(function);
    }
    for (const auto* table : schema.tables()) {
        const bool is_kept = part->has_keyspace(table->keyspace) && !schema.is_servers_own(*table) && has_table(*table);
        if (is_kept || routing::is_system_keyspace(table->keyspace)) part->add_table(*table);
    }
    return part;
}

cql::SchemaPtr without_complete(cql::SchemaPtr schema, const routing::Router& router) {
    if (std::ranges::count(router.migration_phases(), routing::Phase::target_only) == 0) return schema;
    return part_of(
        *schema, [&](const std::string& keyspace) { return !router.is_complete(keyspace); },
        [&](const cql::Table& table) {
            return !router.is_complete(table.keyspace, table.is_view ? table.base : table.name);
        });
}

cql::SchemaPtr without_tables(cql::SchemaPtr schema, const std::vector<routing::TablePattern>& tables) {
    if (tables.empty()) return schema;
    const auto keeps = [&tables](const std::string& keyspace, const std::string& name) {
        return std::ranges::none_of(tables, [&](const auto& pattern) { return pattern.matches(keyspace, name); });
    };
    return part_of(
        *schema, [&](const std::string& keyspace) { return keeps(keyspace, {}); },
        [&](const cql::Table& table) { return keeps(table.keyspace, table.is_view ? table.base : table.name); });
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

/// The bodies of functions, which a Schema does not hold.
Task<Result<cql::ddl::SchemaDetails>> read_functions(cluster::Session* session) {
    cql::ddl::SchemaDetails details;
    static constexpr std::array kTables{"functions", "aggregates"};
    for (const auto* name : kTables) {
        const std::string what = name;
        AWAIT_VALUE(const auto rows, session->read_at(cql::Consistency::one, "SELECT * FROM system_schema." + what));
        for (const auto& row : rows) {
            CO_TRY(const auto in, row.text("keyspace_name"));
            if (routing::is_system_keyspace(in)) continue;
            const bool aggregate = what == "aggregates";
            auto called = row.text(aggregate ? "aggregate_name" : "function_name");
            CO_TRY(const auto function, std::move(called));
            const auto arguments = row.texts("argument_types");
            auto create = aggregate ? create_aggregate(row) : create_function(row);
            if (!arguments || !create) continue;  // The comparison of the schemas names it as missing.
            const auto signature = fmt::format("{}({})", cql::quote_identifier(function), fmt::join(*arguments, ", "));
            details.functions.emplace_back(std::pair(in, signature), *std::move(create));
        }
    }
    co_return details;
}

bool is_shadowed_primary(routing::Side side, const routing::Router& router, const std::string& keyspace,
                         const std::string& table) {
    return std::ranges::any_of(router.table(keyspace, table).phases(), [side](routing::Phase phase) {
        return routing::is_shadowed(phase) && routing::primary_of(phase) == side;
    });
}

/// The functions and aggregates that only `side` has, in the keyspaces where the other cluster is its shadow.
std::vector<cql::Function> functions_back(routing::Side side, const cql::Schema& schema, const cql::Schema& shadow,
                                          const routing::Router& router, const OwedSchema& pending) {
    const auto tables = schema.tables();
    auto functions = schema.functions();
    std::erase_if(functions, [&](const cql::Function& function) {
        const auto is_shadowed = [&](const cql::Table* table) {
            return table->keyspace == function.keyspace && routing::is_application_table(schema, *table) &&
                   is_shadowed_primary(side, router, table->keyspace, table->name);
        };
        // A pending change may be the DROP that the function has missed.
        return std::ranges::count(shadow.functions(), function) > 0 || std::ranges::none_of(tables, is_shadowed) ||
               pending.concerns(side, function.keyspace, {});
    });
    return functions;
}

/// The keyspaces, tables and views with the protections and options that they have on `to` after a copy. The
/// translation decides, as it does for the copy.
cql::Schema twins_after_copy(const cql::Schema& from, const cql::Schema& to, const cql::ddl::Dialect& dialect) {
    const auto takes = [&dialect](const std::string& change) {
        return cql::ddl::translate("ALTER TABLE t " + change, dialect, {}).changes.empty();
    };
    const bool takes_masks = takes("ALTER c MASKED WITH DEFAULT");
    const bool takes_row_ttl = takes("TTL c");
    const bool takes_encryption = takes("WITH scylla_encryption_options = {'key_provider': 'any'}");
    const bool takes_constraints = takes("ALTER c CHECK NOT NULL");
    // Only its refusal shows whether a server lacks an option that the other one keeps without a column.
    const auto add_unknown = [&](const cql::OptionValues& options, cql::OptionValues& twin) {
        for (const auto& [name, value] : options) {
            if (!cql::ddl::may_change_reads(name, value)) continue;
            const bool may_have_it = from.is_scylla() == to.is_scylla() && !cql::ddl::stores_option(from, name);
            twin.erase(name);
            if (may_have_it || cql::ddl::stores_option(to, name)) twin.emplace(name, value);
        }
    };
    cql::Schema twins;
    for (const auto& [keyspace, replication] : from.keyspaces()) {
        twins.add_keyspace(keyspace, replication);
        add_unknown(from.keyspace_options(keyspace), twins.edit_keyspace_options(keyspace));
    }
    for (const auto* table : from.tables()) {
        const auto* there = to.table(table->keyspace, table->name);
        auto twin = there ? *there : *table;
        add_unknown(table->options, twin.options);
        if (there == nullptr) twin.unknown.clear();
        twin.constraints.insert(table->constraints.begin(), table->constraints.end());
        if (!takes_constraints) twin.constraints.clear();
        twin.masks = table->masks;
        if (!takes_masks) twin.masks.clear();
        if (twin.row_ttl_column.empty()) twin.row_ttl_column = table->row_ttl_column;
        if (!takes_row_ttl) twin.row_ttl_column.clear();
        if (!takes_encryption) twin.options.erase("scylla_encryption_options");
        twins.add_table(std::move(twin));
    }
    return twins;
}

/// Whether `there` becomes `wanted` when its user types get their last fields.
bool lacks_only_fields(const cql::DataType& there, const cql::DataType& wanted) {
    if (there.elements.empty()) return cql::same_type(there, wanted);
    const auto count = there.elements.size();
    if (there.kind != wanted.kind || there.name != wanted.name || there.dimension != wanted.dimension ||
        count > wanted.elements.size() || (count < wanted.elements.size() && there.kind != cql::TypeKind::udt))
        return false;
    for (std::size_t at = 0; at < count; ++at) {
        if (there.kind == cql::TypeKind::udt && there.field_names[at] != wanted.field_names[at]) return false;
        if (!lacks_only_fields(*there.elements[at], *wanted.elements[at])) return false;
    }
    return true;
}

/// What `to` is once it has accepted all missing_statements().
cql::Schema schema_after_copy(const cql::Schema& from, const cql::Schema& to) {
    auto after = to;
    for (const auto& [keyspace, replication] : from.keyspaces()) after.add_keyspace(keyspace, replication);
    for (const auto& function : from.functions()) {
        const auto is_same = [&function](const cql::Function& one) {
            return one.keyspace == function.keyspace && one.signature == function.signature;
        };
        if (std::ranges::none_of(to.functions(), is_same)) after.add_function(function);
    }
    for (const auto* table : from.tables()) {
        if (routing::belongs_to_server(from, *table)) continue;
        const auto* there = to.table(table->keyspace, table->name);
        auto twin = there ? *there : *table;
        for (const auto& column : table->columns) {
            const auto known = std::ranges::find(twin.columns, column.name, &cql::ColumnDef::name);
            const bool is_key =
                column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
            if (known == twin.columns.end()) {
                if (!is_key && (!twin.is_view || twin.all_columns)) twin.columns.push_back(column);
            } else if (known->type->frozen == column.type->frozen && lacks_only_fields(*known->type, *column.type)) {
                known->type = column.type;
            }
        }
        for (const auto& index : table->indexes) {
            if (!cql::ddl::has_index_like(twin, index, from.is_scylla() && to.is_scylla()))
                twin.indexes.push_back(index);
        }
        twin.default_ttl = table->default_ttl;
        after.add_table(std::move(twin));
    }
    return after;
}

}  // namespace

SchemaCopy::SchemaCopy(Context context, routing::Side primary, std::function<routing::RouterPtr()> router)
    : context_(std::move(context)),
      from_(primary),
      to_(routing::other(primary)),
      router_(std::move(router)),
      from_session_(context_.cluster(from_).session()),
      to_session_(context_.cluster(to_).session()) {}

Task<Result<SchemaCopy::Schemas>> SchemaCopy::look() {
    const auto now = Shard::here().clock().now();
    const Deadline by{now + context_.request_timeout};
    auto primary = co_await from_session_->schema_as_of(now, by);
    if (!primary) co_return fail(std::move(primary).error().in(fmt::format("the {}", routing::to_string(from_))));
    auto there = co_await to_session_->schema_as_of(now, by);
    if (!there) co_return fail(std::move(there).error().in(fmt::format("the {}", routing::to_string(to_))));
    if (with_suspended_) {
        there = with_suspended_(there.value(), *primary.value(), to_);
        primary = with_suspended_(primary.value(), *there.value(), from_);
    }
    const auto router = router_();
    co_return Schemas{without_complete(without_tables(primary.value(), left_out_), *router),
                      without_complete(there.value(), *router)};
}

Task<Result<SchemaCopy::Difference>> SchemaCopy::diff() {
    AWAIT_VALUE(const auto schemas, look());
    Difference found;
    found.from = from_;
    found.problems = problems(schemas);
    for (const auto& statement : statements_back(schemas, {}))
        found.problems.push_back(fmt::format("the {} lacks: {}", routing::to_string(from_), statement));
    for (const auto& function : functions_back(to_, *schemas.to, *schemas.from, *router_(), *context_.owed_schema)) {
        found.problems.push_back(fmt::format("the {} lacks the {} {}.{}", routing::to_string(from_),
                                             function.is_aggregate ? "aggregate" : "function",
                                             cql::quote_identifier(function.keyspace), function.signature));
    }
    found.not_carried = not_carried(schemas);
    for (const auto* table : schemas.to->tables()) {
        if (routing::belongs_to_server(*schemas.to, *table)) continue;
        if (schemas.from->table(table->keyspace, table->name) == nullptr) found.surplus.push_back(table->cql_name());
    }
    co_return found;
}

Task<Result<SchemaCopy::Report>> SchemaCopy::copy(DryRun dry_run, TableNames taken, TableNames stated) {
    const auto turn_by = Deadline::in(Shard::here().clock(), context_.request_timeout);
    const auto turn = co_await context_.schema_turns->take(turn_by);
    if (!turn) co_return fail(Errc::overloaded, "a schema change by an application is in progress; try again");
    AWAIT_VALUE(const auto schemas, look());
    AWAIT_VALUE(const auto details, read_functions(from_session_.get()));
    Report report;
    report.from = from_;
    auto statements = cql::ddl::missing_statements(*schemas.from, *schemas.to, keyspaces_of(*schemas.from), details);
    auto back = statements_back(schemas, taken);
    const auto functions = functions_back(to_, *schemas.to, *schemas.from, *router_(), *context_.owed_schema);
    if (!functions.empty()) {
        AWAIT_VALUE(const auto bodies, read_functions(to_session_.get()));
        for (const auto& body : bodies.functions) {
            const auto is_meant = [&body](const cql::Function& one) {
                return one.keyspace == body.first.first && one.signature == body.first.second;
            };
            if (std::ranges::any_of(functions, is_meant)) back.push_back(body.second);
        }
    }
    auto& for_target = to_ == routing::Side::target ? statements : back;
    AWAIT_VALUE(for_target, permitted(for_target, stated, &report));
    if (dry_run == DryRun::yes) {
        const auto tables = sync::tables_in_scope(*schemas.from, {}, {});
        // What goes back may end a difference too.
        if (back.empty())
            report.left = sync::check_schema(*schemas.from, schema_after_copy(*schemas.from, *schemas.to), {}, {});
        const auto twins = twins_after_copy(*schemas.from, *schemas.to, dialect_of(*to_session_));
        std::ranges::move(accepted_.problems(tables, *schemas.from, twins), std::back_inserter(report.left));
        report.not_carried = not_carried(schemas);
        co_await plan_all(to_, std::move(statements), schemas.from, &report);
        co_await plan_all(from_, std::move(back), schemas.to, &report);
        co_return report;
    }
    const TargetChanges sent{for_target};
    const auto before = session(routing::Side::target).schema();
    co_await make_all(to_, std::move(statements), schemas.from, &report);
    co_await make_all(from_, std::move(back), schemas.to, &report);
    const auto after = co_await look();
    if (context_.target_guard.note_created && !sent.statements.empty())
        co_await context_.target_guard.note_created(sent, before);
    CO_TRY(const auto now, after);
    report.left = problems(now);
    report.not_carried = not_carried(now);
    co_return report;
}

Task<Result<std::vector<std::string>>> SchemaCopy::permitted(std::vector<std::string> statements, TableNames stated,
                                                             Report* report) {
    if (!context_.target_guard.objections || statements.empty()) co_return statements;
    const TargetChanges changes{std::move(statements), {}, std::move(stated)};
    AWAIT_VALUE(const auto objections, context_.target_guard.objections(changes));
    std::vector<std::string> kept;
    for (std::size_t at = 0; at < objections.size(); ++at) {
        if (objections[at].empty()) {
            kept.push_back(changes.statements[at]);
        } else {
            add_step(routing::Side::target, withheld(changes.statements[at], objections[at]), *report);
        }
    }
    co_return kept;
}

std::vector<std::string> SchemaCopy::statements_back(const Schemas& schemas, const TableNames& taken) const {
    const auto router = router_();
    const auto functions = functions_back(to_, *schemas.to, *schemas.from, *router, *context_.owed_schema);
    const auto statements_for = [&](bool base_exists) {
        const auto is_wanted = [&](const cql::Table& table) {
            const auto& base = table.is_view ? table.base : table.name;
            // A pending change may be the DROP that the table has missed.
            return (schemas.from->table(table.keyspace, base) != nullptr) == base_exists &&
                   !context_.owed_schema->concerns(to_, table.keyspace, base) &&
                   (taken.contains({table.keyspace, base}) || is_shadowed_primary(to_, *router, table.keyspace, base));
        };
        std::set<std::string> keyspaces;
        for (const auto* table : schemas.to->tables()) {
            if (!schemas.to->is_servers_own(*table) && is_wanted(*table)) keyspaces.insert(table->keyspace);
        }
        // A function may use a type that no table does.
        for (const auto& function : base_exists ? std::vector<cql::Function>() : functions)
            keyspaces.insert(function.keyspace);
        // A pending change is refused until the cluster has its keyspace and types.
        for (const auto& change : base_exists ? std::vector<OwedSchemaChange>() : context_.owed_schema->list(from_)) {
            const auto object = object_of(cql::parse(change.statement), change.keyspace);
            if (change.state == OwedSchemaChange::State::refused && schemas.to->has_keyspace(object.keyspace))
                keyspaces.insert(object.keyspace);
        }
        const auto wanted =
            part_of(*schemas.to, [&](const std::string& keyspace) { return keyspaces.contains(keyspace); }, is_wanted);
        return cql::ddl::missing_statements(*wanted, *schemas.from, keyspaces, {});
    };
    auto statements = statements_for(false);
    // An existing table may serve other tenants. Its masks and options stay as they are then, and so do its columns.
    const auto may_add = [&](const std::string& text) {
        if (text.starts_with("CREATE INDEX") || text.starts_with("CREATE CUSTOM INDEX") ||
            text.starts_with("CREATE MATERIALIZED VIEW"))
            return true;
        const auto statement = cql::parse(text);
        const auto object = object_of(statement, {});
        const auto* table = schemas.from->table(object.keyspace, object.name);
        const auto columns = cql::ddl::altered_columns(statement);
        const auto is_new = [table](const std::string& name) { return table->column(name) == nullptr; };
        return table != nullptr && !columns.empty() && std::ranges::all_of(columns, is_new) &&
               !router->has_rows_on(from_, object.keyspace, object.name);
    };
    std::ranges::copy_if(statements_for(true), std::back_inserter(statements), may_add);
    return statements;
}

Task<void> SchemaCopy::plan_all(routing::Side side, std::vector<std::string> statements, cql::SchemaPtr tables,
                                Report* report) {
    auto options = context_.ddl[static_cast<std::size_t>(side)];
    options.origin = tables;
    options.tables = std::move(tables);
    const auto is_keyspace = [](const std::string& text) { return text.starts_with("CREATE KEYSPACE"); };
    if (std::ranges::any_of(statements, is_keyspace)) {
        const auto by = Deadline::in(Shard::here().clock(), context_.request_timeout);
        const auto enforced = co_await enforces_tablets(&session(side), by);
        options.tablets_enforced = enforced && enforced.value();
        if (!enforced)
            report->not_carried.push_back(
                fmt::format("this dry run assumes that the {} does not enforce tablets, because system.config cannot "
                            "be read: {}",
                            routing::to_string(side), enforced.error().what));
    }
    for (const auto& text : statements) {
        const auto translation = translate_for(session(side), options, text, {});
        auto step = record_of(text, translation);
        for (const auto& one : translation.steps) step.sent.push_back(one.text);
        add_step(side, std::move(step), *report);
    }
}

Task<void> SchemaCopy::make_all(routing::Side side, std::vector<std::string> statements, cql::SchemaPtr tables,
                                Report* report) {
    auto options = context_.ddl[static_cast<std::size_t>(side)];
    options.origin = tables;
    options.tables = std::move(tables);
    const std::string no_keyspace;
    std::optional<Endpoint> node;
    for (const auto& text : statements) {
        auto made = co_await make_there(&session(side), options, text, no_keyspace, context_.schema_timeout, &node);
        if (made.not_taken) node.reset();
        // A silent node costs a timeout each time, so after the first one only the last statement waits.
        if (node && (report->nodes_agree || &text == &statements.back())) {
            report->nodes_agree =
                co_await await_agreement(&session(side), context_.cluster(side).topology(), context_.request_timeout);
        }
        // The options that a table can have depend on whether its keyspace got tablets.
        if (text.starts_with("CREATE KEYSPACE")) {
            const auto seen = co_await look();
            if (!seen) made.record.changes.push_back({"the new keyspace could not be read back", seen.error().what});
        }
        add_step(side, std::move(made.record), *report);
    }
}

void SchemaCopy::add_step(routing::Side side, SchemaChangeRecord step, Report& report) const {
    step.at = Shard::here().clock().wall_micros();
    step.cluster = routing::to_string(side);
    report.steps.push_back(std::move(step));
}

std::vector<std::string> SchemaCopy::problems(const Schemas& schemas) const {
    auto found = sync::check_schema(*schemas.from, *schemas.to, {}, {});
    std::ranges::move(accepted_.problems(sync::tables_in_scope(*schemas.from, {}, {}), *schemas.from, *schemas.to),
                      std::back_inserter(found));
    return found;
}

std::vector<std::string> SchemaCopy::not_carried(const Schemas& schemas) const {
    constexpr std::size_t kShown = 5;
    const auto dialect = dialect_of(*to_session_);
    std::map<std::string, std::vector<std::string>> owners;  // by loss: most are shared by all tables
    for (const auto& keyspace : keyspaces_of(*schemas.from)) {
        if (!schemas.to->has_keyspace(keyspace)) continue;
        const auto& there = schemas.to->keyspace_options(keyspace);
        for (const auto& [name, value] : schemas.from->keyspace_options(keyspace)) {
            const auto found = there.find(name);
            if (found != there.end() && found->second == value) continue;
            const auto instead = found == there.end() ? std::string("the server's default") : found->second;
            owners[fmt::format("{} = {} is {} on the other cluster", name, value, instead)].push_back(
                cql::quote_identifier(keyspace));
        }
    }
    for (const auto* table : schemas.from->tables()) {
        if (routing::belongs_to_server(*schemas.from, *table)) continue;
        for (const auto& loss : cql::ddl::losses_of(*table, *schemas.from, schemas.to, dialect))
            owners[loss.what].push_back(table->cql_name());
    }
    std::vector<std::string> lines;
    for (const auto& [what, names] : owners) {
        const auto shown = std::span(names).first(std::min(names.size(), kShown));
        const auto more = names.size() > kShown ? fmt::format(" and {} more", names.size() - kShown) : std::string();
        lines.push_back(fmt::format("{}{}: {}", fmt::join(shown, ", "), more, what));
    }
    return lines;
}

}  // namespace penumbra::schema
