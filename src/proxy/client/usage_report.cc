#include "proxy/client/usage_report.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/redact.h"
#include "cql/language/lexer.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/protocol/error_phrases.h"
#include "proxy/plan/shape_hash.h"
#include "proxy/plan/without_literals.h"

namespace penumbra::proxy {

namespace {

/// Adds EXECUTE for each user-defined function that `text` calls.
void add_function_calls(std::string_view text, const cql::Schema& schema, const UsedTable& table,
                        std::vector<UsedPermission>& out) {
    if (schema.functions().empty()) return;
    cql::Lexer lexer(text);
    cql::Decoder decoder(text);
    std::string keyspace;
    std::string name;
    for (auto token = lexer.next(); token.kind != cql::TokenKind::end; token = lexer.next()) {
        if (token.kind == cql::TokenKind::word || token.kind == cql::TokenKind::quoted) {
            if (!name.empty()) keyspace.clear();
            name = decoder.decode(token);
            continue;
        }
        if (token.kind == cql::TokenKind::open_paren && !name.empty()) {
            if (keyspace.empty()) keyspace = table.first;
            const auto start = cql::quote_identifier(name) + "(";
            const auto is_called = [&](const cql::Function& function) {
                return function.keyspace == keyspace && function.signature.starts_with(start);
            };
            if (std::ranges::any_of(schema.functions(), is_called))
                out.push_back({table, Permission::execute, {keyspace, name}});
        }
        keyspace = token.kind == cql::TokenKind::dot ? name : std::string();
        name.clear();
    }
}

std::vector<UsedPermission> required_permissions(const cql::Statement& statement, const cql::Table& table,
                                                 const UsedTable& used) {
    std::vector<UsedPermission> required;
    const bool is_select = statement.kind == cql::StatementKind::select;
    // A condition reads the row.
    if (is_select || statement.conditional()) required.push_back({used, Permission::select});
    if (!is_select) required.push_back({used, Permission::modify});
    if (!is_select || table.masks.empty()) return required;
    required.push_back({used, Permission::unmask});
    const auto has_mask = [&](std::string_view column) { return table.masks.contains(std::string(column)); };
    const auto is_masked = [&](const cql::Restriction& one) {
        return has_mask(one.column) || std::ranges::any_of(one.columns, has_mask);
    };
    if (std::ranges::any_of(statement.where, is_masked)) required.push_back({used, Permission::select_masked});
    return required;
}

/// The words of Cassandra 3.0 to 5.0 and of ScyllaDB. Any other refusal counts.
bool is_passing(std::string_view message) {
    return cql::reports_unknown_name(message) || cql::mentions(message, {"might involve data filtering", "disk usage"});
}

}  // namespace

void report_refusal(Usage& usage, const Plan& plan, Incident incident) {
    if (is_passing(incident.detail)) return;
    incident.detail = without_values(incident.detail);
    for (const auto& part : plan.parts) {
        const auto* table = plan.table_of(part);
        if (!table) continue;
        incident.shape = part.shape;
        incident.table = {part.keyspace, table->is_view ? table->base : table->name};
        usage.add_incident(incident);
    }
}

void report_login(Usage& usage, const ClientIdentity& client, SteadyTime now) {
    const Logins logins{client.login(routing::Side::source, Role::primary),
                        client.login(routing::Side::target, Role::primary)};
    usage.add_login(client.id(), client.user(), logins, now);
}

void report_usage(Usage& usage, const ClientIdentity* client, const cql::Statement& statement, const PlanPart& part,
                  const cql::Schema* schema, SteadyTime now) {
    const auto* table = schema ? schema->table(part.keyspace, part.table) : nullptr;
    if (!table || routing::is_system_keyspace(part.keyspace)) return;
    const auto children = statement.parts();
    const auto child = std::ranges::find_if(
        children, [&](const cql::Statement& one) { return shape_hash(one, part.keyspace) == part.shape; });
    if (child == children.end()) return;

    const UsedTable used(part.keyspace, table->is_view ? table->base : table->name);
    // The range of a statement that was not understood may end early.
    const auto own_text =
        statement.kind == cql::StatementKind::batch ? child->range.in(statement.text) : statement.text;
    const auto has_login = [client](routing::Side side) { return client->login(side, Role::primary) != nullptr; };
    if (client != nullptr && std::ranges::any_of(routing::kSides, has_login)) {
        report_login(usage, *client, now);
        auto required = required_permissions(*child, *table, used);
        add_function_calls(own_text, *schema, used, required);
        for (const auto& permission : required) usage.add_permission(client->user(), permission, now);
    }
    if (usage.see_statement(used, part.shape, now)) return;
    const auto text = without_literals(own_text);
    usage.add_statement(
        part.shape, {used, cql::qualify(cql::parse(text), part.keyspace), child->json && child->conditional()}, now);
}

void report_tenant(TenantTraffic& traffic, const routing::Router& router, const PlanPart& part,
                   const cql::ValuesView& values, std::uint32_t requests, SteadyTime now) {
    const auto found = router.scopes()->find(part.keyspace, part.table);
    if (!found) return;
    const auto& table = router.scopes()->tables()[*found];
    const auto* column = table.tenant_column ? table.table->column(table.tenant_column->name) : nullptr;
    if (!column || column->kind != cql::ColumnKind::partition_key) return;
    const auto position = static_cast<std::size_t>(column->position);
    if (const auto value = position < part.key.size() ? part.key[position].in(values) : std::nullopt)
        traffic.add(routing::tenant_prefix(*value, table.separator), requests, now);
}

}  // namespace penumbra::proxy
