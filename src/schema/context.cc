#include "schema/context.h"

#include "cql/ddl/effect.h"

namespace penumbra::schema {

cql::ddl::Options Context::ddl_for(routing::Side side) const {
    auto options = ddl[static_cast<std::size_t>(side)];
    options.origin = cluster(routing::other(side)).schema();
    return options;
}

Task<void> publish_pending(std::function<Task<void>()> on_pending_schema) {
    if (on_pending_schema) co_await on_pending_schema();
}

Task<Result<std::vector<std::string>>> admit_role_change(RoleWatch watch, routing::Side to, std::string text) {
    if (watch.admit && to == routing::Side::target) co_return co_await watch.admit(std::move(text));
    co_return std::vector<std::string>(1, text);
}

Task<Result<std::string>> removal_refusal(RemovalCheck check, const cql::Statement* statement, std::string keyspace) {
    // A server drops no type that a table uses.
    const bool is_of_type = statement->schema && statement->schema->object == cql::SchemaStatement::Object::type;
    if (!check || is_of_type || !cql::ddl::removes_data(*statement)) co_return std::string();
    co_return co_await check(subject_of(*statement, keyspace, nullptr));
}

Task<Result<std::string>> objection_to(TargetGuard guard, std::string text, std::string keyspace) {
    if (!guard.objections) co_return std::string();
    const TargetChanges change{{std::move(text)}, std::move(keyspace)};
    AWAIT_VALUE(auto found, guard.objections(change));
    co_return std::move(found.front());
}

Task<void> note_if_created(TargetGuard guard, const cql::Statement* statement, std::string keyspace,
                           cql::SchemaPtr before) {
    if (!guard.note_created || !statement->schema || statement->schema->verb != cql::SchemaStatement::Verb::create)
        co_return;
    const TargetChanges change{{std::string(statement->text)}, std::move(keyspace)};
    co_await guard.note_created(change, std::move(before));
}

}  // namespace penumbra::schema
