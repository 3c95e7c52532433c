#include "proxy/ddl/authorization.h"

#include <algorithm>
#include <utility>

#include <boost/algorithm/string/case_conv.hpp>
#include <fmt/format.h>

#include "base/inject.h"
#include "cql/ddl/effect.h"
#include "cql/protocol/error_message.h"
#include "cql/types/type.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

namespace {

using Ddl = cql::SchemaStatement;

std::string lacking_on_table(const cluster::Rights& given, std::string_view right, const schema::SchemaObject& table) {
    if (given.cover(right, table.keyspace, table.name)) return {};
    const auto keyspace = cql::quote_identifier(table.keyspace);
    if (table.name.empty()) return fmt::format("{} ON KEYSPACE {}", right, keyspace);
    return fmt::format("{} ON TABLE {}.{}", right, keyspace, cql::quote_identifier(table.name));
}

Task<Result<cluster::OwnRights>> rights_on(ShardServices* shard, routing::Side side, cluster::LoginPtr login) {
    auto& cluster = shard->context().cluster(side);
    if (!cluster.is_connected()) co_return fail(Errc::unavailable, "it is not reachable");
    const auto session = cluster.session(login);
    const auto by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
    co_return co_await cluster::read_own_rights(session.get(), login->user, by);
}

}  // namespace

std::string lacking_permission(const cluster::OwnRights& rights, const cql::Statement& statement,
                               const schema::SchemaObject& subject) {
    if (rights.unlimited) return {};
    const auto& given = rights.given;
    if (!statement.schema) return lacking_on_table(given, "MODIFY", subject);
    const auto& change = *statement.schema;
    const auto right = boost::to_upper_copy(std::string(to_string(change.verb)));
    const bool creates = change.verb == Ddl::Verb::create;
    const auto keyspace = cql::quote_identifier(subject.keyspace);
    switch (change.object) {
        case Ddl::Object::keyspace:
            if (given.cover(right, creates ? "" : subject.keyspace)) return {};
            return right + (creates ? " ON ALL KEYSPACES" : " ON KEYSPACE " + keyspace);
        case Ddl::Object::table:
            return lacking_on_table(given, right, {subject.keyspace, creates ? "" : subject.name});
        case Ddl::Object::type:
            return lacking_on_table(given, right, {subject.keyspace, ""});
        case Ddl::Object::index:
        case Ddl::Object::materialized_view:
            return lacking_on_table(given, "ALTER", subject);
        case Ddl::Object::function:
        case Ddl::Object::aggregate: {
            // A grant on one function does not cover the others of its name.
            const auto covers = [&](std::string_view one) { return given.cover_functions(one, subject.keyspace); };
            const auto lacking = !covers(right) ? right : change.or_replace && !covers("ALTER") ? "ALTER" : "";
            return lacking.empty() ? "" : fmt::format("{} ON ALL FUNCTIONS IN KEYSPACE {}", lacking, keyspace);
        }
        case Ddl::Object::trigger:
        case Ddl::Object::unknown:
            break;
    }
    return "SUPERUSER";
}

bool changes_nothing_of(const cql::Statement& statement, std::string_view keyspace, const schema::SchemaObject& subject,
                        const cql::Schema& schema) {
    if (statement.schema && statement.schema->verb == Ddl::Verb::create) return false;
    const bool has_subject = subject.name.empty() ? schema.has_keyspace(subject.keyspace)
                                                  : schema.table(subject.keyspace, subject.name) != nullptr;
    return !has_subject || cql::ddl::effect_of(statement, keyspace, schema) == cql::ddl::Effect::there;
}

bool changes_foreign_object(const cql::Statement& statement, std::string_view keyspace,
                            const schema::SchemaObject& subject, const cql::Schema& primary, const cql::Schema& other) {
    if (changes_nothing_of(statement, keyspace, subject, primary))
        return !changes_nothing_of(statement, keyspace, subject, other);
    if (!statement.schema || statement.schema->verb != Ddl::Verb::drop) return false;
    const auto is_foreign_table = [&](const cql::Table* table) {
        return table->keyspace == subject.keyspace && primary.table(table->keyspace, table->name) == nullptr;
    };
    const auto is_foreign_function = [&](const cql::Function& function) {
        return function.keyspace == subject.keyspace && std::ranges::count(primary.functions(), function) == 0;
    };
    const auto object = statement.schema->object;
    if (object == Ddl::Object::keyspace && std::ranges::any_of(other.tables(), is_foreign_table)) return true;
    return (object == Ddl::Object::keyspace || object == Ddl::Object::function || object == Ddl::Object::aggregate) &&
           std::ranges::any_of(other.functions(), is_foreign_function);
}

Task<std::optional<Bytes>> refusal_by(ShardServices* shard, ClientPtr client, routing::Side side,
                                      const cql::Statement* statement, schema::SchemaObject subject) {
    const auto login = client->identity().login(side, Role::primary);
    if (!login || INJECT("proxy.ddl_without_permission")) co_return std::nullopt;
    const auto cluster = routing::to_string(side);
    const auto rights = co_await rights_on(shard, side, login);
    if (!rights) {
        auto code = cql::ErrorCode::overloaded;
        if (cql::has_code(rights.error(), cql::ErrorCode::bad_credentials)) {
            const auto given =
                client->identity().login(routing::primary_of(shard->router()->default_phase()), Role::primary);
            bool is_old = false;
            if (given) is_old = co_await is_outdated(shard, given, client->version());
            // The connection turns bad_credentials into an error that drivers retry: see review_login().
            code = is_old ? cql::ErrorCode::bad_credentials : cql::ErrorCode::unauthorized;
        }
        co_return error_frame(client->version(), code,
                              fmt::format("this statement requires a permission of {} on the {} cluster, which cannot "
                                          "be checked: {}. It was not executed",
                                          login->user, cluster, rights.error().what));
    }
    const auto schema = shard->context().cluster(side).schema();
    const auto* table = schema ? schema->table(subject.keyspace, subject.name) : nullptr;
    if (table && table->is_view) subject.name = table->base;
    const auto lacking = lacking_permission(rights.value(), *statement, subject);
    if (lacking.empty()) co_return std::nullopt;
    co_return error_frame(client->version(), cql::ErrorCode::unauthorized,
                          fmt::format("User {} lacks {} on the {} cluster, which this statement changes too",
                                      login->user, lacking, cluster));
}

Task<cluster::LoginPtr> permitted_login(ShardServices* shard, ClientPtr client, routing::Side side,
                                        const cql::Statement* statement, schema::SchemaObject subject) {
    auto login = client->identity().login(side, Role::primary);
    if (!login) co_return nullptr;
    const auto rights = co_await rights_on(shard, side, login);
    if (!rights || !lacking_permission(rights.value(), *statement, subject).empty()) co_return nullptr;
    co_return login;
}

Task<bool> checks_no_permissions(ShardServices* shard, ClientPtr client, routing::Side side) {
    if (!client->identity().has_login()) co_return false;
    const auto login = client->identity().login(side, Role::primary);
    if (!login) co_return true;
    const auto rights = co_await rights_on(shard, side, login);
    co_return !rights || (rights.value().unlimited && !rights.value().is_superuser);
}

}  // namespace penumbra::proxy
