#include "control/checks/target_ownership.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "control/checks/others_rows.h"
#include "control/model/target_objects.h"
#include "cql/ddl/effect.h"
#include "cql/language/parser.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

using DdlObject = cql::SchemaStatement::Object;
using DdlVerb = cql::SchemaStatement::Verb;

constexpr std::size_t kTablesReadAtOnce = 16;

/// The table that has the index or view of this name. A table holds its own name. Empty if the name is free.
std::string holder_of(const cql::Schema& schema, DdlObject kind, const std::string& keyspace, std::string_view name) {
    if (kind == DdlObject::materialized_view) {
        const auto* view = schema.table(keyspace, name);
        return view == nullptr ? std::string() : view->is_view ? view->base : view->name;
    }
    for (const auto* table : schema.tables()) {
        if (table->keyspace == keyspace && std::ranges::contains(table->indexes, name, &cql::Index::name))
            return table->name;
    }
    return {};
}

bool contains_udt(const cql::DataType& type, std::string_view name) {
    return (type.kind == cql::TypeKind::udt && type.name == name) ||
           std::ranges::any_of(type.elements, [name](const auto& element) { return contains_udt(*element, name); });
}

std::string with_way_out(const cql::Table& table, std::string_view finding) {
    return fmt::format(
        "{0} on the target {1}, and Penumbra did not create it. If it is somebody else's, give your keyspace another "
        "name there with --map-keyspace {2}=NEW_NAME. If it is yours, run `penumbra schema copy --table {2}.{3}`",
        table.cql_name(), finding, table.keyspace, table.name);
}

}  // namespace

/// One call of objections(). It reads each table at most once.
class TargetOwnership::Inquiry {
  public:
    Inquiry(TargetOwnership& owner, std::set<TableName> stated)
        : owner_(owner),
          book_(owner.book_),
          source_(owner.surroundings_.source.schema()),
          target_(owner.surroundings_.target.schema()),
          stated_(std::move(stated)) {}

    Task<Result<std::string>> about(const cql::Statement* statement, std::string keyspace);
    Task<Result<std::set<TableName>>> with_others_rows();

  private:
    /// A change that only adds does no harm to the tenants that others have moved into a table of Penumbra.
    enum class Harm : std::uint8_t { adds, alters };
    /// Sources may be merged into a table with tenants, so such rows do not keep new objects out of a keyspace.
    enum class Tenants : std::uint8_t { ignored, counted };

    Task<Result<std::string>> about_table(const cql::Table* table, Harm harm);
    Task<Result<std::string>> about_tables(std::vector<const cql::Table*> tables, Harm harm);
    /// For a type that no table uses, or a function.
    Task<Result<std::string>> about_object(std::string key, std::string keyspace);
    Task<Result<std::string>> about_keyspace(std::string keyspace, DdlVerb verb);
    Task<Result<std::string>> about_creation(std::string keyspace);
    /// The first sign that the keyspace holds another installation of the application.
    Task<Result<std::string>> other_installation(std::string keyspace, Tenants tenants);
    /// Why the table's own definition or rows keep it from being adopted.
    Task<Result<std::string>> obstacle_in(const cql::Table* table, Tenants tenants);
    Task<Result<bool>> has_rows_from_elsewhere(const cql::Table* table);

    std::vector<const cql::Table*> tables_in_keyspace(const std::string& keyspace) const;
    /// The keys of the keyspace's types and functions.
    std::vector<std::string> objects_in_keyspace(const std::string& keyspace) const;
    /// A pending change is judged after the source has changed, maybe by another process.
    void store_alike(const std::string& keyspace);
    /// Nothing follows from the statements of a dry run.
    void adopt(const cql::Table& table) {
        if (stated_.empty()) book_.service.target_objects[object_key(table)] = ServiceRecord::Claim::own;
    }
    const TableRecord* record_for(const cql::Table& table) const;
    bool is_claimed(const cql::Table& table) const {
        return stated_.contains({table.keyspace, table.name}) || is_own_object(book_.service, object_key(table));
    }
    bool was_alike(const std::string& key) const { return book_.service.target_objects.contains(key); }
    /// Whether the source has a table of this name, or has had it.
    bool is_twin(const cql::Table& table) const;
    /// Whether every row of the table is a migration's, or follows the setting `phase` to the target.
    bool is_taken_whole(const cql::Table& table) const;
    bool is_taken(const cql::Table& table) const;
    bool has_tenants(const cql::Table& table) const {
        return owner_.options_.tenant_column.of(table).is_in_partition_key();
    }

    TargetOwnership& owner_;
    Book& book_;
    const cql::SchemaPtr source_, target_;  ///< null while unknown
    const std::set<TableName> stated_;
    std::set<std::string> stored_;  ///< by store_alike()
    std::map<const cql::Table*, bool> has_rows_from_elsewhere_;
    std::map<std::pair<std::string, Tenants>, std::string> installations_;
};

Task<Result<std::string>> TargetOwnership::Inquiry::about(const cql::Statement* statement, std::string keyspace) {
    if (!statement->schema) co_return std::string();
    if (!target_) co_return fail(Errc::unavailable, "the schema of the target is not known yet");
    const auto& ddl = *statement->schema;
    const auto object = schema::object_of(*statement, keyspace);
    if (!target_->has_keyspace(object.keyspace)) co_return std::string();
    store_alike(object.keyspace);
    const bool creates = ddl.verb == DdlVerb::create;

    auto table_name = object.name;
    if (ddl.object == DdlObject::index || ddl.object == DdlObject::materialized_view) {
        const auto there = holder_of(*target_, ddl.object, object.keyspace, ddl.name.name);
        auto meant = source_ ? holder_of(*source_, ddl.object, object.keyspace, ddl.name.name) : std::string();
        if (meant.empty() && creates) meant = object.name;
        if (!there.empty() && !meant.empty() && there != meant) {
            co_return fmt::format(
                "on the target, the name {0}.{1} belongs to the table {2} and not to {3}. Give yours another name, or "
                "give your keyspace another name there with --map-keyspace {0}=NEW_NAME",
                object.keyspace, ddl.name.name, there, meant);
        }
        if (!creates) table_name = there;
    }
    // The target refuses or ignores what it has already.
    if (cql::ddl::effect_of(*statement, keyspace, *target_) == cql::ddl::Effect::there) co_return std::string();

    // removes_others_rows() has looked for other people's tenants before a statement that removes data.
    const bool is_harmless = creates || cql::ddl::removes_data(*statement) ||
                             !cql::ddl::altered_columns(*statement).empty() ||
                             (ddl.object == DdlObject::type && !cql::ddl::removes_names(*statement));
    const auto harm = is_harmless ? Harm::adds : Harm::alters;
    if (ddl.object == DdlObject::keyspace) co_return co_await about_keyspace(object.keyspace, ddl.verb);
    if (ddl.object == DdlObject::type || ddl.object == DdlObject::function || ddl.object == DdlObject::aggregate) {
        const auto key = find_object(*target_, ddl.object, object.keyspace, object.name);
        if (creates && !(key && ddl.or_replace)) co_return co_await about_creation(object.keyspace);
        if (!key) co_return std::string();
        auto users = tables_in_keyspace(object.keyspace);
        std::erase_if(users, [&](const cql::Table* table) {
            return ddl.object != DdlObject::type || std::ranges::none_of(table->columns, [&](const auto& column) {
                       return contains_udt(*column.type, object.name);
                   });
        });
        if (users.empty()) co_return co_await about_object(*key, object.keyspace);
        co_return co_await about_tables(std::move(users), harm);
    }
    const auto* table = target_->table(object.keyspace, table_name);
    if (table != nullptr && table->is_view) table = target_->table(object.keyspace, table->base);
    if (table == nullptr && creates) co_return co_await about_creation(object.keyspace);
    if (table == nullptr || routing::belongs_to_server(*target_, *table)) co_return std::string();
    co_return co_await about_table(table, harm);
}

Task<Result<std::set<TableName>>> TargetOwnership::Inquiry::with_others_rows() {
    auto tables = target_ ? target_->tables() : std::vector<const cql::Table*>();
    std::erase_if(tables, [this](const cql::Table* table) {
        return !routing::is_application_table(*target_, *table) || is_claimed(*table) || !is_twin(*table) ||
               is_taken(*table);
    });
    if (!tables.empty() && !owner_.surroundings_.target.is_up())
        co_return fail(Errc::unavailable, "the target is not reachable");
    std::set<TableName> names;
    for (const auto part : tables | std::views::chunk(kTablesReadAtOnce)) {
        std::vector<Task<Result<bool>>> looks;
        for (const auto* table : part) looks.push_back(has_rows_from_elsewhere(table));
        const auto answers = co_await when_all(std::move(looks));
        // Rows that cannot be read may be anybody's.
        for (const auto [table, answer] : std::views::zip(part, answers)) {
            if (answer.value_or(true)) names.emplace(table->keyspace, table->name);
        }
    }
    co_return names;
}

Task<Result<std::string>> TargetOwnership::Inquiry::about_table(const cql::Table* table, Harm harm) {
    const auto* record = record_for(*table);
    if ((record != nullptr && record->origin != TableRecord::Origin::own) || !(is_claimed(*table) || is_twin(*table))) {
        co_return fmt::format(
            "{} on the target came neither from the source nor through the proxy. If it is yours, change it there "
            "directly. Otherwise give your table another name",
            table->cql_name());
    }
    if (is_taken_whole(*table) || stated_.contains({table->keyspace, table->name})) co_return std::string();
    if (is_claimed(*table)) {
        if (harm == Harm::adds || !has_tenants(*table)) co_return std::string();
        AWAIT_VALUE(const bool is_shared, has_rows_from_elsewhere(table));
        if (!is_shared) co_return std::string();
        co_return fmt::format(
            "{} on the target has tenants that did not come from this source, and the statement would affect them. If "
            "their owners agree, run it there directly",
            table->cql_name());
    }
    AWAIT_VALUE(auto why, obstacle_in(table, Tenants::counted));
    if (why.empty() && !is_taken(*table)) {
        AWAIT_VALUE(why, other_installation(table->keyspace, Tenants::counted));
    }
    if (why.empty()) adopt(*table);
    co_return why;
}

Task<Result<std::string>> TargetOwnership::Inquiry::about_tables(std::vector<const cql::Table*> tables, Harm harm) {
    for (const auto* table : tables) {
        AWAIT_VALUE(auto why, about_table(table, harm));
        if (!why.empty()) co_return why;
    }
    co_return std::string();
}

Task<Result<std::string>> TargetOwnership::Inquiry::about_object(std::string key, std::string keyspace) {
    if (is_own_object(book_.service, key)) co_return std::string();
    if (was_alike(key)) co_return co_await other_installation(std::move(keyspace), Tenants::counted);
    co_return fmt::format(
        "the {} on the target is not the source's, and Penumbra did not create it. If it is somebody else's, give your "
        "keyspace another name there with --map-keyspace {}=NEW_NAME. If it is yours, change it there directly",
        key, keyspace);
}

Task<Result<std::string>> TargetOwnership::Inquiry::about_keyspace(std::string keyspace, DdlVerb verb) {
    // A keyspace whose replication is wrong may answer no read, so Penumbra's own tables are not read.
    AWAIT_VALUE(auto why, about_tables(tables_in_keyspace(keyspace), Harm::adds));
    if (!why.empty() || verb != DdlVerb::drop) co_return why;
    const auto keys = objects_in_keyspace(keyspace);
    for (const auto& key : keys) {
        AWAIT_VALUE(why, about_object(key, keyspace));
        if (!why.empty()) break;
    }
    co_return why;
}

Task<Result<std::string>> TargetOwnership::Inquiry::about_creation(std::string keyspace) {
    const auto is_ours = [this](const cql::Table* table) { return is_claimed(*table) || is_taken(*table); };
    if (is_own_object(book_.service, object_key(DdlObject::keyspace, keyspace)) ||
        std::ranges::contains(stated_, keyspace, &TableName::first) ||
        std::ranges::any_of(tables_in_keyspace(keyspace), is_ours))
        co_return std::string();
    co_return co_await other_installation(std::move(keyspace), Tenants::ignored);
}

Task<Result<std::string>> TargetOwnership::Inquiry::other_installation(std::string keyspace, Tenants tenants) {
    const std::pair question(keyspace, tenants);
    if (const auto known = installations_.find(question); known != installations_.end()) co_return known->second;
    auto tables = tables_in_keyspace(keyspace);
    std::erase_if(tables, [this](const cql::Table* table) {
        return is_claimed(*table) || !is_twin(*table) || is_taken_whole(*table);
    });
    std::string why;
    for (std::size_t begin = 0; begin < tables.size() && why.empty(); begin += kTablesReadAtOnce) {
        std::vector<Task<Result<std::string>>> looks;
        for (auto at = begin; at < std::min(tables.size(), begin + kTablesReadAtOnce); ++at)
            looks.push_back(obstacle_in(tables[at], tenants));
        const auto answers = co_await when_all(std::move(looks));
        for (const auto& answer : answers) {
            if (why.empty() && !answer) co_return answer;
            if (why.empty()) why = answer.value();
        }
    }
    for (const auto* table : tables) {
        if (why.empty() && (tenants == Tenants::counted || !has_tenants(*table))) adopt(*table);
    }
    installations_.emplace(question, why);
    co_return why;
}

Task<Result<std::string>> TargetOwnership::Inquiry::obstacle_in(const cql::Table* table, Tenants tenants) {
    // The gates have compared a table that a migration has taken.
    if (!was_alike(object_key(*table)) && !is_taken(*table))
        co_return with_way_out(*table, "differs from the source's");
    if (tenants == Tenants::ignored && has_tenants(*table)) co_return std::string();
    AWAIT_VALUE(const bool has_such_rows, has_rows_from_elsewhere(table));
    co_return has_such_rows ? with_way_out(*table, "has rows that did not come from this source") : std::string();
}

Task<Result<bool>> TargetOwnership::Inquiry::has_rows_from_elsewhere(const cql::Table* table) {
    if (const auto known = has_rows_from_elsewhere_.find(table); known != has_rows_from_elsewhere_.end())
        co_return known->second;
    const auto& with = owner_.surroundings_;
    if (!with.target.is_up()) co_return fail(Errc::unavailable, "the target is not reachable");
    AWAIT_VALUE(bool has_some, has_other_tenants(with.sessions, &book_, owner_.options_.tenant_column, table));
    // The target may keep rows of Penumbra's tenants that the source has changed or deleted since.
    const auto& service = book_.service;
    const bool may_be_stale = has_tenants(*table) && (is_claimed(*table) || is_taken(*table) || service.was_restored ||
                                                      !service.former_tenants.empty());
    if (!has_some && !may_be_stale) {
        const TableName name(table->keyspace, table->name);
        AWAIT_VALUE(const bool is_copy, is_copy_of_source(with.sessions, name));
        has_some = !is_copy;
    }
    has_rows_from_elsewhere_.emplace(table, has_some);
    co_return has_some;
}

std::vector<const cql::Table*> TargetOwnership::Inquiry::tables_in_keyspace(const std::string& keyspace) const {
    auto tables = target_->tables();
    std::erase_if(tables, [&](const cql::Table* table) {
        return table->keyspace != keyspace || !routing::is_application_table(*target_, *table);
    });
    return tables;
}

std::vector<std::string> TargetOwnership::Inquiry::objects_in_keyspace(const std::string& keyspace) const {
    std::vector<std::string> keys;
    for (const auto& type : target_->udts(keyspace)) keys.push_back(object_key(DdlObject::type, keyspace, type->name));
    for (const auto& function : target_->functions()) {
        if (function.keyspace == keyspace) keys.push_back(object_key(function));
    }
    return keys;
}

void TargetOwnership::Inquiry::store_alike(const std::string& keyspace) {
    if (!stored_.insert(keyspace).second) return;
    auto keys = objects_in_keyspace(keyspace);
    for (const auto* table : tables_in_keyspace(keyspace)) keys.push_back(object_key(*table));
    for (auto& key : keys) {
        if (owner_.alike_.contains(key))
            book_.service.target_objects.try_emplace(std::move(key), ServiceRecord::Claim::alike);
    }
}

const TableRecord* TargetOwnership::Inquiry::record_for(const cql::Table& table) const {
    const auto found = book_.tables().find({table.keyspace, table.name});
    const bool is_of_it =
        found != book_.tables().end() && knows_target_table(found->second, found->first, {source_, target_});
    return is_of_it ? &found->second : nullptr;
}

bool TargetOwnership::Inquiry::is_twin(const cql::Table& table) const {
    if (const auto* record = record_for(table)) return record->origin == TableRecord::Origin::own;
    // A pending DROP of the keyspace says nothing about its tables.
    const auto names_it = [&table](const schema::OwedSchemaChange& change) { return change.other_table == table.id; };
    return (source_ && source_->table(table.keyspace, table.name) != nullptr) || was_alike(object_key(table)) ||
           std::ranges::any_of(owner_.surroundings_.pending_ddl->list(routing::Side::target), names_it);
}

bool TargetOwnership::Inquiry::is_taken_whole(const cql::Table& table) const {
    return is_twin(table) &&
           (owner_.options_.default_phase != routing::Phase::source_only || has_had_every_tenant(book_, table));
}

bool TargetOwnership::Inquiry::is_taken(const cql::Table& table) const {
    const auto has_moved_it = [&](const auto& one) {
        return has_ever_begun(one.second) && one.second.scope.moves(table, owner_.options_.tenant_column);
    };
    return is_taken_whole(table) || (is_twin(table) && std::ranges::any_of(book_.all(), has_moved_it));
}

void TargetOwnership::observe() {
    const auto schemas = surroundings_.schemas();
    if (!schemas[1] || std::exchange(observed_, schemas) == schemas) return;
    const auto present = object_keys(*schemas[1]);
    std::erase_if(alike_, [&](const std::string& key) { return !present.contains(key); });
    std::erase_if(book_.service.target_objects, [&](const auto& one) { return !present.contains(one.first); });
    if (schemas[0]) alike_.merge(alike_objects(*schemas[0], *schemas[1]));
}

Task<Result<std::vector<std::string>>> TargetOwnership::objections(schema::TargetChanges changes) {
    observe();
    Inquiry inquiry(*this, std::move(changes.stated));
    std::vector<std::string> found;
    for (const auto& text : changes.statements) {
        const cql::OwnedStatement statement(text);
        auto why = co_await inquiry.about(&*statement, changes.keyspace);
        if (!why) co_return fail(std::move(why).error().in("Penumbra cannot tell whose the target's schema is"));
        found.push_back(std::move(why).value());
    }
    co_return found;
}

Task<Result<std::set<TableName>>> TargetOwnership::tables_with_others_rows() {
    observe();
    Inquiry inquiry(*this, {});
    co_return co_await inquiry.with_others_rows();
}

void TargetOwnership::note_created(const schema::TargetChanges& changes, const cql::SchemaPtr& before) {
    const auto now = surroundings_.target.schema();
    if (!before || !now) return;
    for (const auto& text : changes.statements) {
        const auto statement = cql::parse(text);
        if (!statement.schema || statement.schema->verb != DdlVerb::create) continue;
        const auto object = schema::object_of(statement, changes.keyspace);
        const auto key = find_object(*now, statement.schema->object, object.keyspace, object.name);
        if (key && !find_object(*before, statement.schema->object, object.keyspace, object.name))
            book_.service.target_objects[*key] = ServiceRecord::Claim::own;
    }
}

Result<std::set<TableName>> TargetOwnership::tables_matching(const std::vector<std::string>& patterns) const {
    std::set<TableName> names;
    for (const auto& text : patterns) {
        TRY(const auto pattern, routing::TablePattern::parse(text));
        for (const auto& name : user_tables({surroundings_.source.schema(), nullptr})) {
            if (pattern.matches(name.first, name.second)) names.insert(name);
        }
    }
    return names;
}

std::set<TableName> TargetOwnership::alike_tables_of(const std::vector<Migration>& migrations) {
    observe();
    std::set<TableName> names;
    if (!observed_[1]) return names;
    for (const auto* table : observed_[1]->tables()) {
        const auto moves_it = [table](const Migration& one) {
            return one.scope.all_tenants() && one.scope.names(*table);
        };
        if (alike_.contains(object_key(*table)) && std::ranges::any_of(migrations, moves_it))
            names.emplace(table->keyspace, table->name);
    }
    return names;
}

Task<Status> TargetOwnership::claim(std::set<TableName> tables) {
    if (tables.empty()) co_return ok();
    const auto target = surroundings_.target.schema();
    if (!target) co_return fail(Errc::unavailable, "the schema of the target is not known yet; try again");
    for (const auto& [keyspace, name] : tables) {
        for (const auto kind : {DdlObject::keyspace, DdlObject::table}) {
            if (const auto key = find_object(*target, kind, keyspace, name))
                book_.service.target_objects[*key] = ServiceRecord::Claim::own;
        }
    }
    co_return co_await book_.flush();
}

}  // namespace penumbra::control
