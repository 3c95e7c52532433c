#include "schema/schema_keeper.h"

#include <algorithm>
#include <array>
#include <vector>

#include <boost/algorithm/string/predicate.hpp>
#include <fmt/format.h>

#include "cql/ddl/effect.h"
#include "cql/language/parser.h"
#include "routing/own_tables.h"
#include "schema/column_drop.h"
#include "schema/schema_agreement.h"
#include "schema/schema_ledger.h"
#include "schema/schema_there.h"

namespace penumbra::schema {

using cql::ddl::Effect;
using Outcome = SchemaChangeRecord::Outcome;
using State = OwedSchemaChange::State;

namespace {

constexpr int kMostTries = 8;  ///< of a change that a connected cluster does not take

/// The part before the blank is the table's id: another one is another table. A dropped column counts only once it is
/// back, because no read shows its values until then.
std::string identity_of(const cql::Table& table) {
    auto identity = to_string(table.id);
    for (const auto& [column, at] : table.dropped) {
        if (table.column(column) != nullptr) identity += fmt::format(" {}@{}", column, at);
    }
    return identity;
}

std::string_view id_in(std::string_view identity) {
    return identity.substr(0, identity.find(' '));
}

/// Whether a column has come back since the table had that identity.
bool has_renewed_column(const cql::Table& table, const std::string& identity) {
    return std::ranges::any_of(table.dropped, [&](const auto& drop) {
        const auto& [column, at] = drop;
        return table.column(column) != nullptr && identity.find(fmt::format(" {}@{}", column, at)) == std::string::npos;
    });
}

/// Whether a cluster needs a change although the primary no longer has all that it added. The primary may have kept
/// some of its columns, or a later pending change may use its type.
bool is_still_needed(const OwedSchemaChange& change, const OwedSchema& owed, const cql::Schema& primary,
                     const cql::Schema& there) {
    const auto statement = cql::parse(change.statement);
    const auto object = object_of(statement, change.keyspace);
    if (statement.schema && statement.schema->object == cql::SchemaStatement::Object::type) {
        const auto may_use_it = [&](const OwedSchemaChange& later) {
            const auto other = object_of(cql::parse(later.statement), later.keyspace);
            return later.id > change.id && other.keyspace == object.keyspace && other.name != object.name &&
                   boost::icontains(later.statement, object.name);
        };
        return there.has_keyspace(object.keyspace) && std::ranges::any_of(owed.list(change.to), may_use_it);
    }
    const auto columns = cql::ddl::altered_columns(statement);
    const auto has_some = [&](const cql::Schema& schema) {
        const auto* table = schema.table(object.keyspace, object.name);
        return table != nullptr &&
               std::ranges::any_of(columns, [&](const auto& name) { return table->column(name) != nullptr; });
    };
    return has_some(primary) && !has_some(there);
}

}  // namespace

SchemaKeeper::SchemaKeeper(Context context, Options options)
    : context_(std::move(context)), options_(std::move(options)) {
    for (const auto side : {Side::source, Side::target})
        sessions_[static_cast<std::size_t>(side)] = context_.cluster(side).session();
}

SchemaKeeper::~SchemaKeeper() = default;

Task<Status> SchemaKeeper::start() {
    auto& owed = *context_.owed_schema;
    AWAIT_OK(owed.load());
    if (auto* ledger = owed.ledger(); ledger && options_.continues) {
        AWAIT_VALUE(const auto seen, ledger->tables());
        for (const auto& one : seen) seen_[static_cast<std::size_t>(one.side)][{one.keyspace, one.name}] = one.identity;
    }
    // Before applications are served: what changes from now on is told from what was so before.
    co_await watch();  // After a failure, the look below tries again.
    auto* const home = &Shard::here();
    owed.tell_when_owed([this, home] { home->post([this] { look(); }); });
    gate_.spawn(run(this));
    look();
    co_return ok();
}

Task<void> SchemaKeeper::stop() {
    context_.owed_schema->tell_when_owed({});
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> SchemaKeeper::look_now() {
    co_await watch();  // After a failure, run() still finds the change.
}

Task<void> SchemaKeeper::forget(Side side) {
    const auto changes = context_.owed_schema->list(side);
    for (const auto& change : changes) co_await context_.owed_schema->settle(change.id);
    seen_[static_cast<std::size_t>(side)].clear();
}

Task<void> SchemaKeeper::run(SchemaKeeper* self) {
    const std::array<const Notifier*, 3> notifiers{&self->wake_, &self->context_.cluster(Side::source).changed(),
                                                   &self->context_.cluster(Side::target).changed()};
    Nanos pause{0};
    Deadline rest_end{Shard::here().now()};
    const auto is_owing = [self] { return self->has_work(Side::source) || self->has_work(Side::target); };
    for (std::uint64_t seen = 0; !self->stop_.requested();) {
        const auto by = pause > Nanos(0) ? Deadline::in(Shard::here().clock(), pause) : Deadline::never();
        co_await Notifier::wait_for_any(notifiers, seen, by, &self->stop_);
        // Another team may keep changing its tables. Only a pending change ends the rest of a slow cluster.
        const bool owes = co_await self->wake_.wait_until(rest_end, is_owing, &self->stop_);
        seen = Notifier::version_of(notifiers);
        if (self->stop_.requested()) break;
        if (!owes && !self->has_changed(Side::source) && !self->has_changed(Side::target)) {
            const auto has_roles = [self](Side side) { return self->context_.owed_schema->has_role_change(side); };
            pause = std::ranges::any_of(routing::kSides, has_roles) ? self->options_.longest_pause : Nanos(0);
            continue;
        }
        // Applications make many tables in a row: they are looked at together, and do not wait for us in between.
        if (!owes) co_await sleep(self->options_.gather, &self->stop_);
        const auto turn = co_await self->context_.schema_turns->take(Deadline::in(Shard::here().clock(), Seconds(60)));
        if (!turn) {
            pause = self->options_.first_pause;
            continue;
        }
        const auto asked_at = Shard::here().now();
        co_await self->see_schemas();
        if (const auto took = Shard::here().now() - asked_at; took > self->options_.gather)
            rest_end = Deadline::in(Shard::here().clock(), std::min<Nanos>(3 * took, Seconds(15)));
        bool takes = true;
        // A cluster that was down at the start must be seen once before its pending changes alter it.
        if (!self->options_.continues && (self->seen_[0].empty() || self->seen_[1].empty()))
            takes = co_await self->watch();
        for (const auto side : {Side::source, Side::target}) {
            if (!self->has_work(side)) continue;
            const bool paid = co_await self->pay_all(side);
            takes = takes && paid;
        }
        if (owes) co_await publish_pending(self->context_.on_pending_schema);
        const bool watched = co_await self->watch();
        takes = takes && watched;
        pause = takes ? self->options_.gather
                      : std::clamp(pause * 2, self->options_.first_pause, self->options_.longest_pause);
    }
}

/// What is being loaded has reached the router when this returns.
Task<void> SchemaKeeper::see_schemas() {
    for (const auto side : {Side::source, Side::target}) {
        if (!context_.cluster(side).is_connected()) continue;
        const auto now = Shard::here().clock().now();
        const auto seen = co_await session(side).schema_as_of(now, Deadline{now + context_.request_timeout});
        if (!seen) log_.warn("cannot load a schema", {kv("cluster", side), kv("error", seen.error().what)});
    }
}

bool SchemaKeeper::has_work(Side to) const {
    if (!context_.cluster(to).is_connected()) return false;
    return std::ranges::any_of(context_.owed_schema->list(to), [&](const auto& change) {
        if (change.in_flight) return false;
        if (change.is_role_change() && change.state == State::refused)
            return Shard::here().now() >= roles_due_at_[static_cast<std::size_t>(to)];
        const auto refused = refused_under_.find(change.id);
        return refused == refused_under_.end() || refused->second != schema(to);
    });
}

Task<bool> SchemaKeeper::pay_all(Side to) {
    auto& owed = *context_.owed_schema;
    std::vector<std::uint64_t> paid;
    std::vector<SchemaObject> refused;
    bool takes = true;
    roles_due_at_[static_cast<std::size_t>(to)] = Shard::here().now() + options_.longest_pause;
    // Clients' changes wait for the turn, so a long backlog takes several. Each turn gets past the refused changes.
    const auto turn_end = Deadline::in(Shard::here().clock(), context_.request_timeout / 4);
    bool has_advanced = false;
    for (auto& change : owed.list(to)) {
        if (change.in_flight || stop_.requested()) continue;
        if (takes && has_advanced && turn_end.passed(Shard::here().now())) break;
        if (change.is_role_change()) {
            // A later schema change does not wait for it, because that one closes its table.
            has_advanced |= change.state != State::refused;
            if (takes) takes = co_await roles_.apply(std::move(change));
            continue;
        }
        const auto id = change.id;
        const auto object = object_of(cql::parse(change.statement), change.keyspace);
        // Others about the same have to wait for it.
        if (std::ranges::any_of(refused, [&](const auto& one) { return one.meets(object); })) continue;
        const auto how = co_await pay(std::move(change));
        if (how == Paid::not_now || how == Paid::awaits_writes) {
            takes = takes && how == Paid::awaits_writes;
            break;
        }
        if (how == Paid::refused) {
            refused.push_back(object);
            refused_under_[id] = schema(to);
        } else {
            paid.push_back(id);
            has_advanced = true;
        }
    }
    if (paid.empty()) co_return takes;
    // Gates are closed until what it did to the rows is known, and ordered to be made good.
    const auto now = Shard::here().clock().now();
    const auto seen = co_await session(to).schema_as_of(now, Deadline{now + context_.request_timeout});
    const bool watched = co_await watch();
    if (!seen || !watched) co_return false;
    for (const auto id : paid) {
        refused_under_.erase(id);
        tries_.erase(id);
        co_await owed.settle(id);
    }
    co_return takes;
}

std::set<std::string> SchemaKeeper::columns_added_later(const OwedSchemaChange& drop) const {
    const auto object = object_of(cql::parse(drop.statement), drop.keyspace);
    std::set<std::string> columns;
    for (const auto& later : context_.owed_schema->list(drop.to)) {
        const auto statement = cql::parse(later.statement);
        if (later.id <= drop.id || cql::ddl::removes_data(statement) ||
            !object_of(statement, later.keyspace).meets(object))
            continue;
        for (auto& name : cql::ddl::altered_columns(statement)) columns.insert(std::move(name));
    }
    return columns;
}

Task<SchemaKeeper::Paid> SchemaKeeper::pay(OwedSchemaChange change) {
    const auto to = change.to;
    const auto from = routing::other(to);
    const cql::OwnedStatement statement(change.statement);
    const auto object = object_of(*statement, change.keyspace);
    if (statement->kind == cql::StatementKind::truncate) {
        TableName table(object.keyspace, object.name);
        const bool ordered = co_await resync(std::move(table));
        co_return ordered ? Paid::yes : Paid::not_now;
    }
    const bool alters = statement->schema && statement->schema->verb == cql::SchemaStatement::Verb::alter;
    const bool drops_columns = alters && cql::ddl::removes_data(*statement);
    // The cluster would refuse the older writes afterwards, and a failover cannot resync them.
    if (cql::ddl::removes_names(*statement) && options_.await_writes) {
        const bool are_applied =
            co_await options_.await_writes(to, subject_of(*statement, change.keyspace, nullptr), change.at);
        if (!are_applied) co_return Paid::awaits_writes;
    }
    const auto now = Shard::here().clock().now();
    const Deadline by{now + context_.request_timeout};
    // A cluster that is down cannot say what has become of a change. Those that it confirmed are applied in order.
    const bool is_alone = !context_.cluster(from).is_connected();
    if (is_alone && change.state == State::asked) co_return Paid::not_now;
    const auto there = co_await session(to).schema_as_of(now, by);
    auto primary = there;
    if (!is_alone) primary = co_await session(from).schema_as_of(now, by);
    if (is_alone && schema(from)) primary = schema(from);
    if (!primary || !there) co_return Paid::not_now;
    const bool knows_primary = primary.value() != there.value();
    const auto is_other = [&](const cql::Schema& schema, const cql::Uuid& before) {
        const auto* table = schema.table(object.keyspace, object.name);
        return table != nullptr && !before.is_nil() && table->id != before;
    };
    const bool drops = statement->schema && statement->schema->verb == cql::SchemaStatement::Verb::drop;
    auto on_primary =
        knows_primary ? cql::ddl::effect_of(*statement, change.keyspace, *primary.value()) : Effect::there;
    if (drops && is_other(*primary.value(), change.primary_table)) on_primary = Effect::there;  // and was made again

    auto text = change.statement;
    if (drops_columns && knows_primary) {
        // A resync cannot remove the old values of rows whose authority is this cluster.
        const bool is_authority = options_.router()->has_rows_on(to, object.keyspace, object.name);
        const auto added_later = is_authority ? columns_added_later(change) : std::set<std::string>();
        auto drop = plan_column_drop(change, *primary.value(), *there.value(), added_later);
        text = std::move(drop.text);
        if (drop.is_dated) on_primary = Effect::there;
    }

    MadeThere made;
    made.record.statement = change.statement;
    made.record.outcome = Outcome::nothing;
    if (alters && statement->table && primary.value()->table(object.keyspace, object.name) == nullptr) {
        made.record.changes.push_back({"not applied", "the table no longer exists on the primary"});
    } else if (alters && statement->table && there.value()->table(object.keyspace, object.name) == nullptr) {
        made.record.changes.push_back(
            {"not applied", "the cluster lacks the table; `penumbra schema copy` creates it"});
    } else if (change.state == State::asked && on_primary == Effect::cannot_tell) {
        made.record.outcome = Outcome::unknown;
        made.record.error =
            "the primary did not confirm the change, and its schema does not show whether it was applied";
    } else if (change.state == State::asked && on_primary == Effect::missing) {
        made.record.changes.push_back({"not applied", "the primary did not apply it either"});
    } else if (drops && cql::ddl::removes_data(*statement) &&
               context_.owed_schema->was_reused_since(object, change.at)) {
        made.record.changes.push_back({"not sent", "a later CREATE uses what the cluster has"});
    } else if (text.empty()) {
        made.record.changes.push_back(
            {"not sent", "no column needs to be dropped on this cluster; a resync removes the old values"});
    } else if (!drops && !drops_columns && on_primary == Effect::missing &&
               !is_still_needed(change, *context_.owed_schema, *primary.value(), *there.value())) {
        made.record.changes.push_back({"not applied", "a later change on the primary replaced it"});
    } else if ((!drops_columns && cql::ddl::effect_of(*statement, change.keyspace, *there.value()) == Effect::there) ||
               (drops && is_other(*there.value(), change.other_table))) {
        made.record.changes.push_back({"not sent", "the cluster already has this change"});
    } else {
        made = co_await make_unless_shared(&change, std::move(text));
        made.record.statement = change.statement;
        if (made.not_taken && !context_.cluster(to).is_connected()) co_return Paid::not_now;
        if (made.not_taken && ++tries_[change.id] < kMostTries) {
            log_.warn("a cluster cannot apply a schema change now; retrying",
                      {kv("cluster", to), kv("error", made.record.error)});
            co_return Paid::not_now;
        }
    }
    auto record = made.record;
    record.id = change.id;
    record.at = Shard::here().clock().wall_micros();
    record.cluster = routing::to_string(to);
    context_.schema_changes->add(std::move(record));
    if (made.is_made()) {
        late_.emplace(object.keyspace, object.name);
        log_.info("a pending schema change was applied",
                  {kv("cluster", to), kv("keyspace", object.keyspace), kv("name", object.name)});
        co_return Paid::yes;
    }
    if (!made.not_taken && !cql::ddl::is_kept(*statement)) co_return Paid::yes;  // reported, and compared
    if (change.state != State::refused) {
        log_.error("a cluster rejected a pending schema change; see `penumbra schema report`",
                   {kv("cluster", to), kv("error", made.record.error)});
    }
    change.state = State::refused;
    change.error = made.record.error;
    co_await context_.owed_schema->update(std::move(change));
    co_return Paid::refused;
}

Task<std::optional<MadeThere>> SchemaKeeper::create_as_client(const OwedSchemaChange* change, std::string text) {
    if (!change->sent || tries_[change->id] >= kMostTries / 2) co_return std::nullopt;
    const auto client = context_.cluster(change->to).session(change->sent->login);
    std::optional<Endpoint> node;
    auto made = co_await make_there(client.get(), context_.ddl_for(change->to), std::move(text), change->keyspace,
                                    context_.schema_timeout, &node);
    if (made.is_made() || (made.not_taken && !made.is_login_refused)) co_return made;
    co_return std::nullopt;
}

Task<void> SchemaKeeper::grant_to_creator(const OwedSchemaChange* change) {
    if (change->sent || change->creator.empty()) co_return;
    const auto object = object_of(cql::parse(change->statement), change->keyspace);
    const auto granted = co_await roles_.grant_created(change, object);
    if (granted) co_return;
    log_.error("the creator of a keyspace or table lacks its permissions on it; run `penumbra roles copy`",
               {kv("cluster", change->to), kv("keyspace", object.keyspace), kv("name", object.name),
                kv("error", granted.error().what)});
}

Task<MadeThere> SchemaKeeper::make_unless_shared(const OwedSchemaChange* change, std::string text) {
    const auto to = change->to;
    const auto& keyspace = change->keyspace;
    const cql::OwnedStatement statement(text);
    Result<std::string> why = std::string();
    if (to == Side::target) why = co_await removal_refusal(context_.check_removal, &*statement, keyspace);
    if (to == Side::target && why && why.value().empty())
        why = co_await objection_to(context_.target_guard, text, keyspace);
    const auto before = schema(to);
    MadeThere made;
    if (why && why.value().empty()) {
        auto created = co_await create_as_client(change, text);
        if (created) {
            made = std::move(*created);
        } else {
            std::optional<Endpoint> node;
            made = co_await make_there(&session(to), context_.ddl_for(to), std::move(text), keyspace,
                                       context_.schema_timeout, &node);
        }
        // The next pending change depends on this one: a CREATE is not sent while the schema shows the dropped table.
        // So do writes: a node that lacks the change would apply the former default TTL.
        if (made.is_made()) co_await await_agreement(&session(to), context_.cluster(to).topology());
        if (!made.is_made() || made.was_there) co_return made;
        if (statement->schema && statement->schema->verb == cql::SchemaStatement::Verb::create) {
            co_await see_schemas();
            if (to == Side::target) co_await note_if_created(context_.target_guard, &*statement, keyspace, before);
            const bool is_altered = co_await replace_defaults(&session(to), context_.ddl_for(to), &*statement, keyspace,
                                                              context_.schema_timeout, &made.record);
            if (is_altered) co_await await_agreement(&session(to), context_.cluster(to).topology());
        }
        co_await grant_to_creator(change);
        co_return made;
    }
    made.not_taken = !why;
    made.record.outcome = why ? Outcome::refused : Outcome::owed;
    made.record.error = why ? why.value() : why.error().what;
    co_return made;
}

SchemaKeeper::Identities SchemaKeeper::identities(const cql::Schema& schema) {
    Identities found;
    for (const auto* table : schema.tables()) {
        if (!routing::is_application_table(schema, *table)) continue;
        found[{table->keyspace, table->name}] = identity_of(*table);
    }
    return found;
}

bool SchemaKeeper::has_changed(Side side) const {
    const auto known = schema(side);
    return known != nullptr && identities(*known) != seen_[static_cast<std::size_t>(side)];
}

Task<bool> SchemaKeeper::watch() {
    std::optional<Identities> now[2];  // none: of a cluster that has not told yet
    std::vector<SeenTable> changed;
    std::map<TableName, int> remade, renewed;  // on how many clusters
    for (const auto side : {Side::source, Side::target}) {
        const auto known = schema(side);
        if (!known) continue;
        const auto& seen = seen_[static_cast<std::size_t>(side)];
        const auto& present = now[static_cast<std::size_t>(side)].emplace(identities(*known));
        const bool first_sight = seen.empty();
        for (const auto& [table, identity] : present) {
            const auto before = seen.find(table);
            if (before != seen.end() && before->second == identity) continue;
            changed.push_back({side, table.first, table.second, identity});
            if (first_sight) continue;
            const bool same_table = before != seen.end() && id_in(before->second) == id_in(identity);
            if (!same_table) {
                ++remade[table];
            } else if (has_renewed_column(*known->table(table.first, table.second), before->second)) {
                ++renewed[table];
            }
        }
        for (const auto& [table, identity] : seen) {
            if (!present.contains(table)) changed.push_back({side, table.first, table.second, {}});
        }
    }
    if (changed.empty()) {
        late_.clear();
        co_return true;
    }
    bool ordered = true;
    for (const auto& [table, clusters] : remade) {
        // Also if both made it in one turn: older entries of the journal could still differ.
        const bool done = co_await resync(table);
        ordered = ordered && done;
    }
    for (const auto& [table, clusters] : renewed) {
        if ((clusters == 2 && !was_late(table)) || remade.contains(table)) continue;
        const bool done = co_await resync(table);
        ordered = ordered && done;
    }
    // Only now: should we end before, the next process orders them again.
    if (!ordered) co_return false;
    late_.clear();
    for (std::size_t side = 0; side < 2; ++side) {
        if (now[side]) seen_[side] = std::move(*now[side]);
    }
    auto* ledger = context_.owed_schema->ledger();
    if (ledger == nullptr) co_return true;
    const auto stored = co_await ledger->put_tables(std::move(changed));
    if (!stored) log_.error("cannot store the table ids", {kv("error", stored.error().what)});
    co_return true;
}

Task<bool> SchemaKeeper::resync(TableName table) {
    for (const auto side : {Side::source, Side::target}) {
        const auto known = schema(side);
        // Where one has no such table there is nothing to compare yet; when it gets it, we come here again. Of a
        // cluster that has been away since the start nobody knows: the order waits for it.
        if (known && known->table(table.first, table.second) == nullptr) co_return true;
    }
    const auto by = Deadline::in(Shard::here().clock(), context_.request_timeout);
    std::vector<TableName> tables{table};
    const auto ordered = co_await order_tables(context_.range_orders, options_.router(), std::move(tables), by);
    if (!ordered) {
        log_.error("the resync request for a table is not on disk yet",
                   {kv("table", table.first + "." + table.second), kv("error", ordered.error().what)});
        co_return false;
    }
    co_return true;
}

}  // namespace penumbra::schema
