#include "proxy/plan/login_limit.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cql/language/lexer.h"
#include "cql/schema/schema.h"
#include "proxy/plan/schema_select.h"
#include "proxy/topology/virtual_tables.h"

namespace penumbra::proxy {

namespace {

using OwnedKind = routing::Ownership::Kind;
using OwnedBy = routing::Ownership::Owner;

/// The tables of system_schema that only some servers have, and whose rows each belong to a table.
constexpr auto kFurtherSchemaTables =
    std::to_array<std::string_view>({"column_masks", "computed_columns", "scylla_tables", "view_virtual_columns"});

std::optional<ListedObject> rows_of_system_table(std::string_view keyspace, std::string_view table) {
    if (keyspace == "system" && (table == "size_estimates" || table == "table_estimates"))
        return ListedObject{OwnedKind::table, "table_name"};
    if (keyspace != "system_schema") return std::nullopt;
    if (table == "keyspaces" || table == "scylla_keyspaces") return ListedObject{};
    if (std::ranges::contains(kFurtherSchemaTables, table)) return ListedObject{OwnedKind::table, "table_name"};
    return object_column_of(table).transform([table](std::string_view column) {
        if (table == "functions" || table == "aggregates") return ListedObject{OwnedKind::function, column};
        return ListedObject{table == "types" ? OwnedKind::type : OwnedKind::table, column};
    });
}

/// Drivers, cqlsh and readers of CDC logs require these tables, which name no object of an application.
bool is_open_system_table(std::string_view keyspace, std::string_view table) {
    return VirtualTables::is_virtual(keyspace, table) || keyspace == "system_virtual_schema" ||
           (keyspace == "system" && table == "versions") ||
           (keyspace == "system_distributed" &&
            (table.starts_with("cdc_streams") || table == "cdc_generation_timestamps"));
}

bool is_nested(const cql::Selector& one) {
    return std::ranges::any_of(one.expression.elements, [](const cql::Term& term) { return !term.elements.empty(); });
}

/// Applications ask this way whether an object exists. The result has no name, and a range could search for one.
bool only_counts(const cql::Statement& select) {
    const auto is_count = [](const cql::Selector& one) {
        return one.expression.is(cql::TermKind::function) && one.expression.text == "count" &&
               one.expression.qualifier.empty() && !is_nested(one);
    };
    const auto is_equality = [](const cql::Restriction& one) { return one.op == cql::Operator::eq; };
    return select.group_by.empty() && std::ranges::all_of(select.selectors, is_count) &&
           std::ranges::all_of(select.where, is_equality);
}

bool calls_user_function(const cql::Statement& statement) {
    return std::ranges::contains(statement.volatiles, cql::VolatileKind::user_function, &cql::Volatile::kind);
}

std::optional<LoginLimit> forbidden(std::string why) {
    return LoginLimit{cql::ErrorCode::unauthorized, std::move(why)};
}

std::optional<LoginLimit> not_owned(std::string_view keyspace, std::string_view name = {}) {
    return forbidden(fmt::format("{}{}{} is not Penumbra's", keyspace, name.empty() ? "" : ".", name));
}

/// Judges one statement.
class ReachCheck {
  public:
    ReachCheck(const cql::Statement& statement, std::string_view keyspace, const routing::Ownership* ownership)
        : statement_(statement), session_keyspace_(keyspace), ownership_(ownership) {}

    std::optional<LoginLimit> run() const {
        using enum cql::StatementKind;
        // USE reaches no cluster, and the rows of a DESCRIBE are filtered.
        if (statement_.kind == use || statement_.kind == describe) return std::nullopt;
        if (!statement_.complete || statement_.kind == unknown)
            return forbidden(
                "Penumbra cannot parse this statement, so it cannot tell what it touches; check the syntax");
        if (statement_.schema) return check_schema_change(*statement_.schema);
        if (statement_.kind != select && statement_.kind != truncate && statement_.kind != batch &&
            !statement_.is_dml())
            return forbidden("this statement is about roles, permissions or the server");
        for (const auto& part : statement_.parts()) {
            if (auto limit = check_table(keyspace_of(part.table), part.table.name)) return limit;
        }
        const auto has_operands = [](const cql::Selector& one) { return !one.expression.elements.empty(); };
        const bool may_name_code =
            calls_user_function(statement_) || std::ranges::any_of(statement_.selectors, has_operands);
        return may_name_code ? check_types_and_functions() : std::nullopt;
    }

  private:
    OwnedBy owner(OwnedKind kind, std::string_view keyspace, std::string_view name = {}) const {
        return ownership_ ? ownership_->of(kind, keyspace, name) : OwnedBy::penumbra;
    }

    /// An index or a view is in the keyspace of its table, whichever of the two names it.
    std::string_view keyspace_of(const cql::ObjectName& name) const {
        if (name.qualified()) return name.keyspace;
        if (statement_.schema && statement_.schema->name.qualified()) return statement_.schema->name.keyspace;
        return statement_.table.qualified() ? statement_.table.keyspace : session_keyspace_;
    }

    std::optional<LoginLimit> check_table(std::string_view keyspace, std::string_view table) const {
        if (keyspace.empty()) return std::nullopt;  // The server asks for a keyspace.
        if (!cql::is_system_keyspace(keyspace)) {
            if (owner(OwnedKind::table, keyspace, table) == OwnedBy::penumbra) return std::nullopt;
            // Applications match the servers' two wordings.
            return LoginLimit{cql::ErrorCode::invalid,
                              fmt::format("unconfigured table {0}: table {0} does not exist in Penumbra's part of the "
                                          "keyspace {1}",
                                          table, keyspace)};
        }
        if (statement_.kind != cql::StatementKind::select) return not_owned(keyspace, table);
        if (is_open_system_table(keyspace, table)) return std::nullopt;
        if (!rows_of_system_table(keyspace, table)) return not_owned(keyspace, table);
        if (listed_object_of(statement_, session_keyspace_) || only_counts(statement_)) return std::nullopt;
        return forbidden(fmt::format("this SELECT of {}.{} could show other people's objects; select plain columns",
                                     keyspace, table));
    }

    std::optional<LoginLimit> check_schema_change(const cql::SchemaStatement& change) const {
        using Object = cql::SchemaStatement::Object;
        if (change.object == Object::trigger) return forbidden("a trigger can write to any table");
        if (std::ranges::contains(change.properties, std::string_view("id"), &cql::Property::name))
            return forbidden("the option ID can name any table's files");
        const auto kind = change.object == Object::keyspace ? OwnedKind::keyspace
                          : change.object == Object::index  ? OwnedKind::index
                          : change.object == Object::type   ? OwnedKind::type
                          : change.object == Object::function || change.object == Object::aggregate
                              ? OwnedKind::function
                              : OwnedKind::table;
        const auto keyspace = keyspace_of(change.name);
        if (auto limit = check_object(kind, keyspace, change.name.name)) return limit;
        if (statement_.table) {
            if (auto limit = check_object(OwnedKind::table, keyspace_of(statement_.table), statement_.table.name))
                return limit;
        }
        if (const auto& like = change.like) {
            const auto like_keyspace = like.qualified() ? like.keyspace : session_keyspace_;
            if (auto limit = check_object(OwnedKind::table, like_keyspace, like.name)) return limit;
        }
        const bool creates = change.verb == cql::SchemaStatement::Verb::create;
        if (!creates && owner(kind, keyspace, change.name.name) == OwnedBy::shared) {
            return forbidden(fmt::format("other people's objects depend on {}{}{}", keyspace,
                                         kind == OwnedKind::keyspace ? "" : ".", change.name.name));
        }
        return check_types_and_functions();
    }

    /// An object that does not exist passes, so that a client can create it or get the server's error.
    std::optional<LoginLimit> check_object(OwnedKind kind, std::string_view keyspace, std::string_view name) const {
        if (cql::is_system_keyspace(keyspace) || owner(OwnedKind::keyspace, keyspace) == OwnedBy::others)
            return not_owned(keyspace);
        return owner(kind, keyspace, name) == OwnedBy::others ? not_owned(keyspace, name) : std::nullopt;
    }

    /// The parser skips the definitions in a schema change and the types of casts, so this reads the words.
    std::optional<LoginLimit> check_types_and_functions() const {
        if (!ownership_) return std::nullopt;
        using enum cql::TokenKind;
        const auto* change = statement_.schema.get();
        const bool is_aggregate = change && change->object == cql::SchemaStatement::Object::aggregate;
        const auto parts = statement_.parts();
        auto part = parts.begin();
        cql::Lexer lexer(statement_.text);
        cql::Decoder decoder(statement_.text);
        std::string_view last_name;
        int angles = 0;
        cql::Lexeme before, next;
        for (auto token = lexer.next(); token.kind != end; before = std::exchange(token, next)) {
            next = lexer.next();
            angles += static_cast<int>(token.kind == lt) - static_cast<int>(token.kind == gt);
            if (token.kind != word && token.kind != quoted) continue;
            while (part + 1 != parts.end() && part->range.end <= token.range.begin) ++part;
            const auto name = decoder.decode(token);
            const auto qualifier = std::exchange(last_name, name);
            const bool is_subject =
                token.range.end == part->table.range.end || (change && token.range.end == change->name.range.end);
            if (is_subject || next.kind == dot) continue;
            const auto keyspace = before.kind == dot ? qualifier : keyspace_of(part->table);
            const bool is_column = before.kind == open_paren || (before.kind == comma && angles == 0);
            const bool may_be_type = before.kind == dot || (change && !is_column);
            const bool may_be_function = next.kind == open_paren || is_aggregate;
            if ((may_be_type && owner(OwnedKind::type, keyspace, name) == OwnedBy::others) ||
                (may_be_function && owner(OwnedKind::function, keyspace, name) == OwnedBy::others))
                return not_owned(keyspace, name);
        }
        return std::nullopt;
    }

    const cql::Statement& statement_;
    const std::string_view session_keyspace_;
    const routing::Ownership* const ownership_;
};

}  // namespace

std::shared_ptr<const LoginLimit> login_limit_of(const cql::Statement& statement, std::string_view keyspace,
                                                 const routing::Ownership* ownership) {
    auto limit = ReachCheck(statement, keyspace, ownership).run();
    return limit ? std::make_shared<const LoginLimit>(std::move(*limit)) : nullptr;
}

std::optional<ListedObject> listed_object_of(const cql::Statement& statement, std::string_view keyspace) {
    const auto& table = statement.table;
    const auto listed = rows_of_system_table(table.qualified() ? table.keyspace : keyspace, table.name);
    // A user's function may be an aggregate, and a nested call may hide one.
    if (!listed || statement.kind != cql::StatementKind::select || !statement.complete || statement.select_json ||
        statement.aggregates || statement.mutation_fragments || !statement.group_by.empty() ||
        statement.selectors.empty() || calls_user_function(statement) ||
        std::ranges::any_of(statement.selectors, is_nested))
        return std::nullopt;
    return statement.distinct ? ListedObject{} : listed;
}

bool is_listed(const routing::Ownership* ownership, OwnedKind kind, std::string_view keyspace, std::string_view name) {
    if (!ownership || cql::is_system_keyspace(keyspace)) return true;
    const auto owner = ownership->of(kind, keyspace, name);
    return owner == OwnedBy::penumbra || owner == OwnedBy::shared;
}

}  // namespace penumbra::proxy
