#include "schema/owed_schema.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "base/utf8.h"
#include "cql/ddl/effect.h"
#include "cql/language/parser.h"
#include "cql/names/renamed_text.h"
#include "runtime/async.h"
#include "schema/role_change.h"
#include "schema/schema_ledger.h"

namespace penumbra::schema {

using State = OwedSchemaChange::State;

SchemaObject object_of(const cql::Statement& statement, std::string_view keyspace) {
    SchemaObject object;
    // Of an index or a view it is the table that matters: dropped with it, and made after it.
    const auto& name = statement.table ? statement.table : statement.schema ? statement.schema->name : statement.table;
    object.keyspace = name.keyspace.empty() ? keyspace : name.keyspace;
    // CREATE MATERIALIZED VIEW ks.v AS SELECT .. FROM t
    if (name.keyspace.empty() && statement.schema && statement.schema->name.qualified())
        object.keyspace = statement.schema->name.keyspace;
    object.name = name.name;
    return object;
}

SchemaObject subject_of(const cql::Statement& statement, std::string_view keyspace, const cql::Schema* schema) {
    using Object = cql::SchemaStatement::Object;
    auto object = object_of(statement, keyspace);
    const auto kind = statement.schema ? statement.schema->object : Object::table;
    if (kind == Object::table || kind == Object::materialized_view || kind == Object::trigger) return object;
    if (kind == Object::index && statement.table) return object;
    const auto name = std::exchange(object.name, {});
    if (kind != Object::index || schema == nullptr) return object;
    for (const auto* table : schema->tables()) {
        if (table->keyspace == object.keyspace && std::ranges::count(table->indexes, name, &cql::Index::name) > 0)
            object.name = table->name;
    }
    return object;
}

std::optional<routing::ClosedTable> closure_of(const OwedSchemaChange& change) {
    const auto statement = cql::parse(change.statement);
    if (change.state == State::asked || !statement.schema || INJECT("proxy.forget_pending_ddl")) return std::nullopt;
    if (change.state == State::refused && !cql::ddl::removes_data(statement)) return std::nullopt;
    auto subject = subject_of(statement, change.keyspace, nullptr);
    const bool makes_or_drops_keyspace = statement.schema->object == cql::SchemaStatement::Object::keyspace &&
                                         statement.schema->verb != cql::SchemaStatement::Verb::alter;
    if (subject.keyspace.empty() || (subject.name.empty() && !makes_or_drops_keyspace)) return std::nullopt;
    auto why = fmt::format(
        "the {} does not serve {}{}{} until it has applied a pending schema change; see `penumbra schema report`",
        routing::to_string(change.to), subject.keyspace, subject.name.empty() ? "" : ".", subject.name);
    return routing::ClosedTable{std::move(subject.keyspace), std::move(subject.name),
                                routing::ClosedTable::rows_on(change.to), std::move(why)};
}

namespace {

/// The name under which a confirmed removal is noted, stored and handed over like any other. No table's name has a
/// slash.
EmptiedTables::Name confirmed_name(std::string_view keyspace, std::string_view table) {
    return {std::string(keyspace), fmt::format("{}/confirmed", table)};
}

/// The same for OwedSchema::note_reuse().
EmptiedTables::Name reused_name(const SchemaObject& object) {
    return {object.keyspace, object.name + "/reused"};
}

SchemaObject object_behind(const OwedSchemaChange& change) {
    return object_of(cql::parse(change.statement), change.keyspace);
}

bool is_in(const SchemaObject& object, const routing::Scope& scope) {
    if (!object.name.empty() && scope.covers_table(object.keyspace, object.name)) return true;
    // A keyspace or a type: any table in it may be meant.
    routing::Scope all;
    if (auto pattern = routing::TablePattern::parse(object.keyspace + ".*")) all.allow = {pattern.value()};
    return object.name.empty() && scope.overlaps(all);
}

std::string shortened(std::string text) {
    constexpr std::size_t kMost = 160;
    if (text.size() > kMost) text = std::string(whole_characters(text, kMost)) + "…";
    return text;
}

std::string role_problem(const OwedSchemaChange& change) {
    const auto to = routing::to_string(change.to);
    const auto text = shortened(without_password(StoredRoleChange::decode(change.statement).text));
    if (change.state != State::refused)
        return fmt::format("the {} has not applied `{}` yet: Penumbra applies it as soon as possible", to, text);
    // The first cluster has the change, so it would refuse a plain CREATE, DROP or GRANT of a role.
    const auto statement = RoleStatement::parse(StoredRoleChange::decode(change.statement).text);
    std::string remedy = "repeat it through the proxy as a superuser";
    if (statement.verb == RoleStatement::Verb::create) remedy += ", with IF NOT EXISTS";
    if (statement.verb == RoleStatement::Verb::drop) remedy += ", with IF EXISTS";
    if (!statement.affects_logins()) remedy = "settle that change first, and run this one there if it still fails";
    return fmt::format("the {} lacks `{}` ({}): {}", to, text, change.error, remedy);
}

}  // namespace

void OwedSchema::tell(const Status& how) const {
    if (how) return;
    log_.error("cannot store pending schema changes; a restart would lose them", {kv("error", how.error().what)});
}

void OwedSchema::note_change() {
    count_ = changes_.size();
    ++version_;
}

Task<Status> OwedSchema::load() {
    if (ledger_ == nullptr || std::exchange(is_loaded_, true)) co_return ok();
    AWAIT_VALUE(auto changes, ledger_->changes());
    AWAIT_VALUE(const auto removals, ledger_->removals());
    const std::lock_guard lock(mutex_);
    for (const auto& [object, at] : removals) emptied_.note(object.keyspace, object.name, at);
    changes_ = std::move(changes);
    for (const auto& change : changes_) note_removal(cql::parse(change.statement), change.keyspace, change.at);
    note_change();
    if (!changes_.empty()) {
        last_ = changes_.back().id;
        log_.warn("schema changes are pending from before the restart", {kv("changes", changes_.size())});
    }
    co_return ok();
}

Task<OwedSchemaChange> OwedSchema::begin(OwedSchemaChange change) {
    {
        const std::lock_guard lock(mutex_);
        change.id = ++last_;
        change.in_flight = true;
        changes_.push_back(change);
        note_removal(cql::parse(change.statement), change.keyspace, change.at);
        note_change();
    }
    if (ledger_ != nullptr) {
        const auto stored = co_await ledger_->put(change);
        tell(stored);
    }
    co_return change;
}

Task<Status> OwedSchema::adopt(OwedSchemaChange change) {
    if (const std::lock_guard lock(mutex_); inherited_.contains(change.at)) co_return ok();
    if (find_same(change)) co_return ok();
    const auto adopted = co_await begin(std::move(change));
    // begin() only logs a disk error, and the former leader deletes its copy after this call.
    Status stored = ok();
    if (ledger_ != nullptr) stored = co_await ledger_->put(adopted);
    if (!stored) {
        co_await settle(adopted.id);
        co_return stored;
    }
    co_await put_in_order(adopted);
    co_return ok();
}

Task<void> OwedSchema::inherit(std::vector<OwedSchemaChange> changes, std::set<std::int64_t> inherited) {
    for (const auto side : routing::kSides) {
        const auto own = list(side);
        for (const auto& change : own) {
            if (inherited.contains(change.at) && std::ranges::count(changes, change.at, &OwedSchemaChange::at) == 0)
                co_await settle(change.id);
        }
    }
    for (auto& change : changes) {
        if (const auto same = find_same(change)) {
            change.id = same->id;
            co_await update(change);
        } else {
            auto begun = co_await begin(change);
            co_await put_in_order(std::move(begun));
        }
    }
    const std::lock_guard lock(mutex_);
    inherited_ = std::move(inherited);
}

std::optional<OwedSchemaChange> OwedSchema::find_same(const OwedSchemaChange& change) const {
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(
        changes_, [&](const auto& one) { return one.at == change.at && one.statement == change.statement; });
    return found == changes_.end() ? std::nullopt : std::optional(*found);
}

Task<void> OwedSchema::put_in_order(OwedSchemaChange change) {
    const auto present = list(change.to);
    co_await update(change);
    for (const auto& younger : present) {
        if (younger.at <= change.at || younger.in_flight) continue;
        auto moved = co_await begin(younger);
        co_await settle(younger.id);
        co_await update(std::move(moved));
    }
}

Task<void> OwedSchema::update(OwedSchemaChange change) {
    change.in_flight = false;
    if (ledger_ != nullptr) {
        const auto stored = co_await ledger_->put(change);
        tell(stored);
    }
    std::function<void()> listener;
    {
        const std::lock_guard lock(mutex_);
        const auto found = std::ranges::find(changes_, change.id, &OwedSchemaChange::id);
        if (found == changes_.end()) co_return;
        *found = change;
        note_change();
        if (change.state != State::refused) listener = listener_;
    }
    changed_.notify();
    if (listener) listener();
}

void OwedSchema::tell_when_owed(std::function<void()> listener) {
    const std::lock_guard lock(mutex_);
    listener_ = std::move(listener);
}

bool OwedSchema::concerns(routing::Side to, std::string_view keyspace, std::string_view table) const {
    if (count_ == 0) return false;
    const SchemaObject object{std::string(keyspace), std::string(table)};
    return std::ranges::any_of(list(to), [&](const auto& one) { return object_behind(one).meets(object); });
}

bool OwedSchema::awaits_change(routing::Side to, const SchemaObject& table, std::int64_t before) const {
    if (count_ == 0) return false;
    for (const auto& change : list(to)) {
        if (change.is_role_change()) continue;
        // What stands behind an unconfirmed or a refused change may never come.
        if (change.state != State::owed || change.at >= before) return false;
        if (subject_of(cql::parse(change.statement), change.keyspace, nullptr).meets(table)) return true;
    }
    return false;
}

bool OwedSchema::awaits_column_drop(routing::Side to, const SchemaObject& table, std::int64_t since) const {
    if (count_ == 0) return false;
    return std::ranges::any_of(list(to), [&](const OwedSchemaChange& change) {
        const auto statement = cql::parse(change.statement);
        return change.at >= since && cql::ddl::removes_names(statement) && cql::ddl::removes_data(statement) &&
               object_of(statement, change.keyspace).meets(table);
    });
}

bool OwedSchema::has_role_change(routing::Side to) const {
    if (count_ == 0) return false;
    const std::lock_guard lock(mutex_);
    return schema::has_role_change(changes_, to);
}

std::vector<Removal> OwedSchema::removals() const {
    std::vector<Removal> all;
    const std::lock_guard lock(mutex_);
    for (const auto& [name, at] : emptied_.latest()) all.push_back({{name.first, name.second}, at});
    return all;
}

Task<Status> OwedSchema::adopt(Removal removal) {
    if (is_noted({removal.object.keyspace, removal.object.name}, removal.at)) co_return ok();
    if (ledger_ != nullptr) AWAIT_OK(ledger_->put_removal(removal));
    const std::lock_guard lock(mutex_);
    emptied_.note(removal.object.keyspace, removal.object.name, removal.at);
    co_return ok();
}

Task<void> OwedSchema::settle(std::uint64_t id) {
    // First on disk: a crash in between makes it once more, which does no harm.
    if (ledger_ != nullptr) {
        const auto stored = co_await ledger_->remove(id);
        tell(stored);
    }
    const std::lock_guard lock(mutex_);
    std::erase_if(changes_, [id](const auto& one) { return one.id == id; });
    note_change();
    changed_.notify();
}

std::vector<OwedSchemaChange> OwedSchema::list(routing::Side to) const {
    const std::lock_guard lock(mutex_);
    std::vector<OwedSchemaChange> found;
    std::ranges::copy_if(changes_, std::back_inserter(found), [to](const auto& one) { return one.to == to; });
    return found;
}

bool OwedSchema::is_behind(const OwedSchemaChange& change) const {
    const auto object = object_behind(change);
    return std::ranges::any_of(list(change.to), [&](const auto& one) {
        if (one.id >= change.id || one.in_flight) return false;
        if (one.is_role_change()) return change.is_role_change();
        // A refused one holds up what is about the same, any other all: they are made in their order.
        return one.state != State::refused || object_behind(one).meets(object);
    });
}

std::vector<routing::ClosedTable> OwedSchema::closed_tables() const {
    std::vector<routing::ClosedTable> closed;
    for (const auto side : routing::kSides) {
        for (const auto& change : list(side)) {
            auto table = change.in_flight ? std::nullopt : closure_of(change);
            if (table && std::ranges::count(closed, *table) == 0) closed.push_back(std::move(*table));
        }
    }
    return closed;
}

OwedSchema::Announcement::Announcement(OwedSchema& owed, const cql::Statement& statement, std::string_view keyspace,
                                       std::int64_t at)
    : owed_(owed), removes_rows_(!cql::ddl::removes_names(statement)) {
    const std::lock_guard lock(owed_.mutex_);
    subject_ = owed_.announced_.insert(owed_.announced_.end(), subject_of(statement, keyspace, nullptr));
    removal_ = owed_.note_removal(statement, keyspace, at);
}

Task<void> OwedSchema::Announcement::prepare() const {
    if (!removal_) co_return;
    // Replays run on another shard, and end with their request timeout.
    const auto may_begin = [this] { return !owed_.is_delayed(*removal_); };
    co_await owed_.removals_free_.wait_until(Deadline::never(), may_begin);
    if (owed_.ledger_ == nullptr) co_return;
    const auto stored = co_await owed_.ledger_->put_removal(*removal_);
    if (!stored) {
        owed_.log_.error("cannot store the time of a TRUNCATE or DROP; a restart could replay older writes over it",
                         {kv("error", stored.error().what)});
    }
}

Task<void> OwedSchema::Announcement::confirm() const {
    if (!removal_ || !removes_rows_) co_return;
    auto name = confirmed_name(removal_->object.keyspace, removal_->object.name);
    Removal confirmed{{std::move(name.first), std::move(name.second)}, removal_->at};
    const auto stored = co_await owed_.adopt(std::move(confirmed));
    if (!stored) {
        owed_.log_.error("cannot store that a TRUNCATE or DROP succeeded; a failover could apply older writes over it",
                         {kv("error", stored.error().what)});
    }
}

OwedSchema::Announcement::~Announcement() {
    const std::lock_guard lock(owed_.mutex_);
    owed_.announced_.erase(subject_);
    owed_.changed_.notify();
}

bool OwedSchema::is_changing(std::string_view keyspace, std::string_view table) const {
    const SchemaObject object{std::string(keyspace), std::string(table)};
    const std::lock_guard lock(mutex_);
    return std::ranges::any_of(announced_, [&](const auto& one) { return one.meets(object); }) ||
           std::ranges::any_of(changes_,
                               [&](const auto& one) { return one.in_flight && object_behind(one).meets(object); });
}

bool OwedSchema::is_expected(std::string_view keyspace, std::string_view table) const {
    const SchemaObject object{std::string(keyspace), std::string(table)};
    const std::lock_guard lock(mutex_);
    const auto is_about_it = [&](const auto& one) { return !one.is_role_change() && object_behind(one).meets(object); };
    // Later changes wait behind a refused one.
    const auto oldest = std::ranges::find_if(changes_, is_about_it);
    return oldest != changes_.end() && oldest->state != State::refused;
}

std::optional<Removal> OwedSchema::note_removal(const cql::Statement& statement, std::string_view keyspace,
                                                std::int64_t at) {
    // A server drops no type that a table uses.
    const bool is_of_type = statement.schema && statement.schema->object == cql::SchemaStatement::Object::type;
    if (is_of_type || !cql::ddl::removes_data(statement)) return std::nullopt;
    auto object = subject_of(statement, keyspace, nullptr);
    if (object.keyspace.empty()) return std::nullopt;  // The server refuses it.
    emptied_.note(object.keyspace, object.name, at);
    return Removal{std::move(object), at};
}

bool OwedSchema::was_emptied_since(std::string_view keyspace, std::string_view table, std::int64_t wall_micros) const {
    const std::lock_guard lock(mutex_);
    return emptied_.since(keyspace, table, wall_micros);
}

bool OwedSchema::was_cleared_since(std::string_view keyspace, std::string_view table, std::int64_t wall_micros) const {
    return is_noted(confirmed_name(keyspace, table), wall_micros) ||
           is_noted(confirmed_name(keyspace, ""), wall_micros);
}

Task<void> OwedSchema::note_reuse(SchemaObject object, std::int64_t at) {
    auto name = reused_name(object);
    Removal reuse{{std::move(name.first), std::move(name.second)}, at};
    const auto stored = co_await adopt(std::move(reuse));
    if (!stored) {
        log_.error("cannot store that a CREATE uses an existing table; an older DROP could still remove it",
                   {kv("error", stored.error().what)});
    }
}

bool OwedSchema::was_reused_since(const SchemaObject& object, std::int64_t wall_micros) const {
    return is_noted(reused_name(object), wall_micros);
}

bool OwedSchema::is_noted(const EmptiedTables::Name& name, std::int64_t since) const {
    const std::lock_guard lock(mutex_);
    return emptied_.has(name, since);
}

std::shared_ptr<void> OwedSchema::delay_removals(SchemaObject table, std::int64_t written_at) {
    const std::lock_guard lock(mutex_);
    const auto replay = replays_.emplace(replays_.end(), std::move(table), written_at);
    const auto end_replay = [replay](OwedSchema* self) {
        const std::lock_guard ending(self->mutex_);
        self->replays_.erase(replay);
        self->removals_free_.notify();
    };
    return {this, end_replay};
}

bool OwedSchema::is_delayed(const Removal& removal) const {
    const std::lock_guard lock(mutex_);
    return std::ranges::any_of(replays_, [&](const auto& replay) {
        const auto& [table, written_at] = replay;
        return written_at <= removal.at && table.meets(removal.object);
    });
}

std::vector<std::string> OwedSchema::problems_of(const routing::Scope& scope, const cql::KeyspaceMap* map) const {
    std::vector<std::string> problems;
    for (const auto side : {routing::Side::source, routing::Side::target}) {
        for (const auto& change : list(side)) {
            if (change.is_role_change()) problems.push_back(role_problem(change));
            if (change.is_role_change() || change.in_flight || !is_in(object_behind(change), scope)) continue;
            const auto to = routing::to_string(side);
            const auto text = shortened(change.statement);
            switch (change.state) {
                case State::asked:
                    problems.push_back(fmt::format(
                        "it is unknown whether the {} applied `{}`: Penumbra checks when both clusters are reachable",
                        routing::to_string(routing::other(side)), text));
                    break;
                case State::owed:
                    problems.push_back(fmt::format(
                        "the {} has not applied `{}` yet: Penumbra applies it as soon as possible", to, text));
                    break;
                case State::refused:
                    problems.push_back(fmt::format(
                        "the {} refused `{}` ({}): fix the cause on that cluster, or apply the change manually", to,
                        shortened(cql::for_operator(change.statement, side == routing::Side::target ? map : nullptr)),
                        change.error));
                    break;
            }
        }
    }
    return problems;
}

}  // namespace penumbra::schema
