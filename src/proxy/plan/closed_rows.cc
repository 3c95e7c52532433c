#include "proxy/plan/closed_rows.h"

#include <algorithm>

#include "base/inject.h"
#include "cql/schema/record_table.h"
#include "schema/owed_schema.h"

namespace penumbra::proxy {

void note_restricted_columns(const cql::Statement& select, PlanPart& part) {
    for (const auto& restriction : select.where) {
        if (!restriction.column.empty()) part.restricted.emplace_back(restriction.column);
        if (restriction.subject == cql::Restriction::Subject::tuple)
            part.restricted.insert(part.restricted.end(), restriction.columns.begin(), restriction.columns.end());
    }
    for (const auto& ordering : select.order_by) {
        if (ordering.direction == cql::Ordering::Direction::nearest) part.restricted.emplace_back(ordering.column);
    }
}

bool may_be_closed(const Plan& plan) {
    const auto& closures = plan.router->closures();
    const auto names_part = [&](const routing::ClosedTable& closed) {
        return std::ranges::any_of(plan.parts, [&](const PlanPart& part) {
            const auto* table = plan.table_of(part);
            return (closed.keyspace.empty() || closed.keyspace == part.keyspace) &&
                   (closed.table.empty() || closed.table == part.table || (table && closed.table == table->base));
        });
    };
    return !closures.unconfirmed.empty() || std::ranges::any_of(closures.tables, names_part);
}

std::string_view closure_of(const Plan& plan, const cql::ValuesView& values) {
    const auto& closures = plan.router->closures();
    if (closures.empty() || INJECT("proxy.forget_closures")) return {};
    for (const auto& part : plan.parts) {
        const auto* table = plan.table_of(part);
        for (const auto& route : routes_of(part, values)) {
            auto why = closures.refusal(part.keyspace, part.table, route, part.restricted);
            if (why.empty() && table && table->is_view) why = closures.refusal(part.keyspace, table->base, route);
            if (!why.empty()) return why;
        }
    }
    return {};
}

std::string_view record_refusal(const cql::Statement& statement, std::string_view keyspace,
                                std::string_view record_keyspace) {
    const auto object = schema::object_of(statement, keyspace);
    const auto* change = statement.schema.get();
    const bool drops_keyspace = change != nullptr && change->object == cql::SchemaStatement::Object::keyspace &&
                                change->verb == cql::SchemaStatement::Verb::drop && object.keyspace == record_keyspace;
    if (!drops_keyspace && object.name != cql::kRecordTable) return {};
    return "this would change the record that Penumbra keeps in each cluster; run it on a cluster directly";
}

std::string_view foreign_change_refusal(const cql::Statement& statement, std::string_view keyspace,
                                        const routing::Router& router) {
    const auto* change = statement.schema.get();
    if (change == nullptr ||
        (change->object == cql::SchemaStatement::Object::table && change->verb != cql::SchemaStatement::Verb::alter))
        return {};
    const auto subject = schema::subject_of(statement, keyspace, router.schema().get());
    for (const auto& closed : router.closures().tables) {
        if (closed.is_from_record && closed.keyspace == subject.keyspace && closed.table == subject.name)
            return closed.why;
    }
    return {};
}

}  // namespace penumbra::proxy
