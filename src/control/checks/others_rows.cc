#include "control/checks/others_rows.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/inject.h"
#include "control/checks/find_row.h"
#include "control/model/listing.h"
#include "control/model/target_objects.h"
#include "control/model/unmeasured.h"
#include "control/tenants/key_listing.h"
#include "control/tenants/key_pager.h"
#include "cql/protocol/error_message.h"
#include "cql/types/value.h"
#include "routing/own_tables.h"
#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

using PartitionKeys = std::vector<ListedKeys::Key>;

/// A tenant with under a thousandth of a table's partitions may be missed.
constexpr std::int32_t kListedKeys = 5000;
constexpr std::size_t kKeysOfTenant = 3;
constexpr std::size_t kTablesAtOnce = 16;

Deadline probe_deadline() {
    return Deadline::in(Shard::here().clock(), Seconds(4));
}

std::vector<cql::TypeKind> key_types(const cql::Table& table) {
    std::vector<cql::TypeKind> types;
    for (const auto* column : table.partition_key()) types.push_back(column->type->kind);
    return types;
}

Task<Result<bool>> has_any_partition(cluster::Session* session, TableName name, PartitionKeys keys) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "the schema of the source is not known yet");
    const auto* table = schema->table(name.first, name.second);
    if (!table) co_return false;
    const auto text =
        fmt::format("SELECT {} FROM {} WHERE {} LIMIT 1", cql::quote_identifier(table->columns.front().name),
                    table->cql_name(), partition_key_condition(*table));
    for (const auto& key : keys) {
        cluster::QueryOptions options;
        options.by = probe_deadline();
        const std::vector<cql::Cell> values(key.begin(), key.end());
        AWAIT_VALUE(const auto rows, session->execute(text, values, options));
        if (!rows.empty()) co_return true;
    }
    co_return false;
}

/// Tombstones or a guardrail may keep a server from listing them in one page.
Task<Result<PartitionKeys>> first_keys(cluster::Session* session, const cql::Table* table) {
    KeyQuestion question{table->keyspace, table->name, kListedKeys};
    PartitionKeys keys;
    for (const auto by = probe_deadline();;) {
        auto page = co_await list_partition_keys(session, question, probe_deadline());
        if (!page && question.limit >= 10 &&
            (sync::replicas_fail(page.error()) || cql::has_code(page.error(), cql::ErrorCode::invalid))) {
            question.limit /= 10;
            continue;
        }
        CO_TRY(auto listed, std::move(page));
        std::ranges::move(listed.keys, std::back_inserter(keys));
        question.paging_state = std::move(listed.paging_state);
        if (question.paging_state.empty() || std::ssize(keys) >= kListedKeys || by.passed(Shard::here().now()))
            co_return keys;
    }
}

/// Whether a table of the keyspace has the tenant. Nothing if one is too large to tell. It leaves out the tables that
/// it may not read or has no time for, which can only make the tenant count as somebody else's.
Task<Result<std::optional<bool>>> has_tenant(cluster::Session* session, routing::TenantColumns columns,
                                             std::string keyspace, std::string tenant) {
    const auto schema = session->schema();
    std::optional<bool> answer = false;
    const auto by = probe_deadline();
    for (const auto* table : schema->tables()) {
        if (by.passed(Shard::here().now())) break;
        const auto key = columns.of(*table);
        if (table->keyspace != keyspace || !routing::is_application_table(*schema, *table) ||
            !key.is_in_partition_key())
            continue;
        const RowQuestion question{keyspace, table->name,   key.column->name, {tenant},
                                   false,    key.separator, kListedKeys};
        const auto found = co_await find_row(session, question, probe_deadline());
        if (found && found.value()) co_return std::optional(true);
        if (!found && cql::has_code(found.error(), cql::ErrorCode::unauthorized)) continue;
        if (!found && found.error().code != Errc::timeout) co_return fail(found.error());
        if (!found) answer.reset();
    }
    co_return answer;
}

/// The tenants that a migration has brought to the target, or will.
std::set<Bytes> own_tenants(const Book& book, const cql::DataType& type) {
    std::set<Bytes> tenants;
    const auto add = [&](const std::string& text) {
        if (auto value = cql::from_text(type, text)) tenants.insert(std::move(value).value());
    };
    std::ranges::for_each(book.service.former_tenants, add);
    for (const auto& [id, migration] : book.all()) std::ranges::for_each(migration.scope.tenants, add);
    return tenants;
}

/// A tenant in the target's table that the source lacks and that no migration names.
Task<Result<std::optional<std::string>>> other_tenant_in(Sessions sessions, const Book* book,
                                                         routing::TenantColumns columns, const cql::Table* table) {
    constexpr std::size_t kTenantsChecked = 256;
    using Answer = std::optional<std::string>;
    const auto tenant = columns.of(*table);
    if (!tenant.is_in_partition_key() || has_had_every_tenant(*book, *table)) co_return Answer();
    const auto listed = co_await first_keys(sessions[1], table);
    // Penumbra's user needs no rights on a table that does not move.
    if (!listed && cql::has_code(listed.error(), cql::ErrorCode::unauthorized)) co_return Answer();
    CO_TRY(listed);
    const auto own = own_tenants(*book, *tenant.column->type);
    std::map<Bytes, PartitionKeys> unknown;
    for (const auto& key : listed.value()) {
        const auto value = copy_of(tenant.tenant_in(key.at(static_cast<std::size_t>(tenant.column->position))));
        if (own.contains(value) || (unknown.size() == kTenantsChecked && !unknown.contains(value))) continue;
        if (auto& keys = unknown[value]; keys.size() < kKeysOfTenant) keys.push_back(key);
    }
    std::vector<Task<Result<bool>>> lookups;
    lookups.reserve(unknown.size());
    for (const auto& [value, keys] : unknown)
        lookups.push_back(has_any_partition(sessions[0], {table->keyspace, table->name}, keys));
    const auto found = co_await when_all(std::move(lookups));
    auto is_on_source = found.begin();
    for (const auto& one : unknown) {
        CO_TRY(const bool has_partition, *is_on_source++);
        if (has_partition) continue;
        // The source may have deleted these partitions since a snapshot.
        const auto text = cql::to_text(*tenant.column->type, one.first);
        AWAIT_VALUE(const auto is_known, has_tenant(sessions[0], columns, table->keyspace, text));
        if (!is_known.value_or(one.second.size() < kKeysOfTenant)) co_return Answer(text);
    }
    co_return Answer();
}

struct OthersRows {
    std::string table;
    std::optional<std::string> tenant = std::nullopt;  ///< nothing if they have the whole table
};

/// The first table of the target that passes the test and has other people's rows.
Task<Result<std::optional<OthersRows>>> find_others_rows(Sessions sessions, const Book* book,
                                                         routing::TenantColumns columns,
                                                         std::function<bool(const cql::Table&)> is_wanted) {
    using Answer = std::optional<OthersRows>;
    if (!sessions[1] || INJECT("control.take_others_rows")) co_return Answer();
    const auto schema = sessions[1]->schema();
    if (!schema) co_return fail(Errc::unavailable, "the schema of the target is not known yet");
    auto tables = schema->tables();
    std::erase_if(tables, [&](const auto* table) {
        return !routing::is_application_table(*schema, *table) || !is_wanted(*table);
    });
    for (const auto* table : tables) {
        const auto record = book->tables().find({table->keyspace, table->name});
        if (record != book->tables().end() && record->second.origin != TableRecord::Origin::own)
            co_return Answer(OthersRows{table->cql_name()});
    }
    for (std::size_t begin = 0; begin < tables.size(); begin += kTablesAtOnce) {
        std::vector<Task<Result<std::optional<std::string>>>> looks;
        for (auto at = begin; at < std::min(tables.size(), begin + kTablesAtOnce); ++at)
            looks.push_back(other_tenant_in(sessions, book, columns, tables[at]));
        const auto answers = co_await when_all(std::move(looks));
        for (std::size_t at = 0; at < answers.size(); ++at) {
            CO_TRY(const auto tenant, answers[at]);
            if (tenant) co_return Answer(OthersRows{tables[begin + at]->cql_name(), tenant});
        }
    }
    co_return Answer();
}

Task<Result<bool>> has_others_rows(Sessions sessions, const Book* book, routing::TenantColumns columns,
                                   const cql::Table* table) {
    const TableName name{table->keyspace, table->name};
    if (columns.of(*table).is_in_partition_key()) co_return co_await has_other_tenants(sessions, book, columns, table);
    const auto is_ours = co_await has_only_source_rows(sessions, name);
    if (!is_ours && cql::has_code(is_ours.error(), cql::ErrorCode::unauthorized)) co_return false;
    CO_TRY(is_ours);
    co_return !is_ours.value();
}

Task<Result<bool>> is_of_others(Sessions sessions, const Book* book, routing::TenantColumns columns,
                                const cql::Table* table, Deadline by) {
    const TableName name{table->keyspace, table->name};
    const auto record = book->tables().find(name);
    if (record != book->tables().end() && record->second.origin != TableRecord::Origin::own) co_return true;
    const auto source = sessions[0] ? sessions[0]->schema() : nullptr;
    if (!source) co_return false;
    // Tables have no records before the first migration.
    if (!source->table(name.first, name.second)) co_return record == book->tables().end();
    if (has_had_every_tenant(*book, *table) || by.passed(Shard::here().clock().now())) co_return false;
    if (key_types(*table) != key_types(*source->table(name.first, name.second))) co_return true;
    co_return co_await has_others_rows(sessions, book, columns, table);
}

/// As find_others_rows(), in a keyspace that no migration reaches. Its tables may have no records.
Task<Result<std::optional<OthersRows>>> find_outside_migrations(const Surroundings* with, const Book* book,
                                                                const CoordinatorOptions* options,
                                                                std::function<bool(const cql::Table&)> is_wanted) {
    using Answer = std::optional<OthersRows>;
    // With target_only, the operator has given the applications the whole target.
    if (!with->sessions[1] || options->default_phase == routing::Phase::target_only) co_return Answer();
    const auto source = with->source.schema();
    const auto target = with->target.schema();
    if (!source || !target) co_return fail(Errc::unavailable, "the schema of a cluster is not known yet");
    // Any other phase owns every row of the source's tables.
    const bool owns_rows = options->default_phase != routing::Phase::source_only;
    for (const auto* table : target->tables()) {
        if (!routing::is_application_table(*target, *table) || !is_wanted(*table)) continue;
        const TableName name(table->keyspace, table->name);
        const auto is_pending = [&](auto side) { return with->pending_ddl->concerns(side, name.first, name.second); };
        const auto record = book->tables().find(name);
        const bool is_own = record != book->tables().end() ? record->second.origin == TableRecord::Origin::own
                                                           : source->table(name.first, name.second) != nullptr ||
                                                                 std::ranges::any_of(routing::kSides, is_pending);
        if (!is_own) co_return Answer(OthersRows{table->cql_name()});
        if (owns_rows || has_had_every_tenant(*book, *table)) continue;
        AWAIT_VALUE(const bool is_shared, has_others_rows(with->sessions, book, options->tenant_column, table));
        if (is_shared) co_return Answer(OthersRows{table->cql_name()});
    }
    co_return Answer();
}

/// The first partitions that the target has of this table.
Task<Result<PartitionKeys>> sampled_keys(Sessions sessions, TableName name) {
    constexpr std::int32_t kCompared = 16;
    if (!sessions[1]) co_return PartitionKeys();
    const KeyQuestion question{name.first, name.second, kCompared};
    AWAIT_VALUE(auto listed, list_partition_keys(sessions[1], question, probe_deadline()));
    co_return std::move(listed.keys);
}

Task<Result<bool>> has_all_partitions(cluster::Session* session, TableName name, PartitionKeys keys) {
    std::vector<Task<Result<bool>>> lookups;
    lookups.reserve(keys.size());
    for (const auto& key : keys) lookups.push_back(has_any_partition(session, name, {key}));
    const auto found = co_await when_all(std::move(lookups));
    for (const auto& one : found) {
        if (!one || !one.value()) co_return one;
    }
    co_return true;
}

/// Compares the columns that both clusters have.
Task<Result<bool>> begins_with_same_row(Sessions sessions, TableName name, ListedKeys::Key key) {
    const std::vector<cql::Cell> values(key.begin(), key.end());
    std::vector<cql::Rows> firsts;
    for (auto* session : sessions) {
        const auto schema = session->schema();
        const auto* table = schema ? schema->table(name.first, name.second) : nullptr;
        if (!table) co_return false;
        const auto text =
            fmt::format("SELECT * FROM {} WHERE {} LIMIT 1", table->cql_name(), partition_key_condition(*table));
        cluster::QueryOptions options;
        options.by = probe_deadline();
        AWAIT_VALUE(auto rows, session->execute(text, values, options));
        if (rows.empty()) co_return false;
        firsts.push_back(std::move(rows));
    }
    co_return std::ranges::all_of(firsts[0].columns(), [&firsts](const auto& column) {
        const std::string_view named = column.name;
        return !firsts[1].column(named) || firsts[0][0][named] == firsts[1][0][named];
    });
}

Task<Result<bool>> has_sampled_rows(Sessions sessions, TableName name) {
    AWAIT_VALUE(const auto keys, sampled_keys(sessions, name));
    AWAIT_VALUE(const bool has_all, has_all_partitions(sessions[0], name, keys));
    if (keys.empty() || !has_all) co_return has_all;
    for (const auto& key : keys) {
        AWAIT_VALUE(const bool is_same, begins_with_same_row(sessions, name, key));
        if (is_same) co_return true;
    }
    co_return false;
}

/// The names of those tables of the target whose rows did not come from the source.
Task<Result<std::vector<std::string>>> tables_from_elsewhere(Sessions sessions, std::vector<TableName> names) {
    std::vector<std::string> found;
    for (std::size_t begin = 0; begin < names.size(); begin += kTablesAtOnce) {
        std::vector<Task<Result<bool>>> looks;
        for (auto at = begin; at < std::min(names.size(), begin + kTablesAtOnce); ++at)
            looks.push_back(has_sampled_rows(sessions, names[at]));
        const auto answers = co_await when_all(std::move(looks));
        for (std::size_t at = 0; at < answers.size(); ++at) {
            CO_TRY(const bool is_copy, answers[at]);
            if (!is_copy) found.push_back(names[begin + at].first + "." + names[begin + at].second);
        }
    }
    co_return found;
}

}  // namespace

bool has_had_every_tenant(const Book& book, const cql::Table& table) {
    const auto record = book.tables().find({table.keyspace, table.name});
    return (record != book.tables().end() && record->second.had_every_tenant) ||
           std::ranges::any_of(book.all(), [&table](const auto& one) {
               return one.second.scope.all_tenants() && has_ever_begun(one.second) && one.second.scope.names(table);
           });
}

Task<Result<bool>> has_other_tenants(Sessions sessions, const Book* book, routing::TenantColumns columns,
                                     const cql::Table* table) {
    if (!sessions[1]) co_return false;
    AWAIT_VALUE(const auto tenant, other_tenant_in(sessions, book, columns, table));
    co_return tenant.has_value();
}

Task<Result<std::vector<const cql::Table*>>> others_tables(Sessions sessions, const Book* book,
                                                           routing::TenantColumns columns, cql::SchemaPtr target,
                                                           Deadline by) {
    auto tables = target->tables();
    std::erase_if(tables, [&](const auto* table) { return !routing::is_application_table(*target, *table); });
    std::vector<const cql::Table*> found;
    for (std::size_t begin = 0; begin < tables.size(); begin += kTablesAtOnce) {
        std::vector<Task<Result<bool>>> looks;
        for (auto at = begin; at < std::min(tables.size(), begin + kTablesAtOnce); ++at)
            looks.push_back(is_of_others(sessions, book, columns, tables[at], by));
        const auto answers = co_await when_all(std::move(looks));
        for (std::size_t at = 0; at < answers.size(); ++at) {
            CO_TRY(const bool is_others, answers[at]);
            if (is_others) found.push_back(tables[begin + at]);
        }
    }
    co_return found;
}

Task<std::string> takes_others_rows(const Surroundings* with, const Book* book, routing::TenantColumns columns,
                                    Migration migration, std::set<TableName> stated) {
    constexpr std::size_t kNamedTables = 8;
    const auto source = with->source.schema();
    const auto target = with->target.schema();
    if (!migration.scope.all_tenants() || has_ever_begun(migration) || !source || !target) co_return std::string();
    // A table with another partition key closes the gate anyway, and its keys mean nothing to the source.
    const std::function<bool(const cql::Table&)> is_moved = [&](const cql::Table& table) {
        const auto* twin = source->table(table.keyspace, table.name);
        return twin != nullptr && migration.scope.names(table) && key_types(table) == key_types(*twin);
    };
    const auto found = co_await find_others_rows(with->sessions, book, columns, is_moved);
    if (!found) co_return without_answer("other people's tenants on the target", found.error());
    std::vector<std::string> findings;
    if (const auto& rows = found.value()) {
        findings.push_back(fmt::format(
            "{} on the target has {} that the source lacks, and a migration of whole tables would delete such rows. "
            "Move the table with migrations of named tenants, or leave it out with --exclude-table",
            rows->table, rows->tenant ? fmt::format("a tenant ('{}')", *rows->tenant) : "rows"));
    }
    std::vector<TableName> unclaimed;
    for (const auto* table : target->tables()) {
        TableName name(table->keyspace, table->name);
        if (routing::is_application_table(*target, *table) && is_moved(*table) && !stated.contains(name) &&
            !columns.of(*table).is_in_partition_key() && !has_had_every_tenant(*book, *table) &&
            !is_own_object(book->service, object_key(*table)))
            unclaimed.push_back(std::move(name));
    }
    const auto others = co_await tables_from_elsewhere(with->sessions, std::move(unclaimed));
    if (!others) co_return without_answer("other people's rows on the target", others.error());
    if (!others.value().empty()) {
        findings.push_back(fmt::format(
            "the target has rows in {} that did not come from this source, and a migration would delete them. If they "
            "are somebody else's, give your keyspace another name there with --map-keyspace KEYSPACE=NEW_NAME, or use "
            "--exclude-table. If you have loaded them, give `penumbra run` the flag --preloaded",
            first_names(others.value(), kNamedTables)));
    }
    if (findings.empty()) co_return std::string();
    co_return fmt::format("{}. If an earlier attempt of yours has left them, start the migration with --force",
                          fmt::join(findings, ". Also, "));
}

Task<Result<std::string>> removes_others_rows(const Surroundings* with, const Book* book,
                                              const CoordinatorOptions* options, TableName subject) {
    const auto reaches = [&subject](const auto& one) { return one.second.scope.reaches_keyspace(subject.first); };
    const std::function<bool(const cql::Table&)> is_removed = [&subject](const cql::Table& table) {
        return table.keyspace == subject.first && (subject.second.empty() || table.name == subject.second);
    };
    auto looking = std::ranges::any_of(book->all(), reaches)
                       ? find_others_rows(with->sessions, book, options->tenant_column, is_removed)
                       : find_outside_migrations(with, book, options, is_removed);
    AWAIT_VALUE(const auto found, std::move(looking));
    if (!found) co_return std::string();
    // The client may have no right to see the tenant.
    co_return fmt::format(
        "{} on the target has rows that did not come from this source, and the statement would "
        "remove them. Delete your own rows instead, or run it on each cluster directly",
        found->table);
}

Task<Result<bool>> has_only_source_rows(Sessions sessions, TableName name) {
    AWAIT_VALUE(const auto keys, sampled_keys(sessions, name));
    co_return co_await has_all_partitions(sessions[0], name, keys);
}

Task<Result<bool>> is_copy_of_source(Sessions sessions, TableName name) {
    const auto is_copy = co_await has_sampled_rows(sessions, name);
    if (!is_copy && cql::has_code(is_copy.error(), cql::ErrorCode::unauthorized)) co_return false;
    co_return is_copy;
}

}  // namespace penumbra::control
