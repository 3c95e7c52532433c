#include "sync/pending/item.h"

#include <algorithm>
#include <array>
#include <utility>

#include "cql/types/token.h"
#include "runtime/shard.h"
#include "sync/pending/owed_frame.h"

namespace penumbra::sync {

namespace {

void describe_statement(Statement statement, Item& item) {
    using enum Item::Kind;
    item.kind = statement.adds_to_lists ? list_write : statement.for_both ? unconfirmed : mutation;
    if (!statement.source_frame.empty()) item.kind = batch;
    item.is_accepted = statement.acceptance.has_value();
    item.has_list_elements = !statement.list_writes.empty();
    const bool may_be_on_one_replica = is_scattered(statement);
    item.rows = std::move(statement.rows);
    for (auto& rows : item.rows) {
        if (may_be_on_one_replica) rows.first_read = cql::Consistency::all;
    }
}

void describe_follow_up(const FollowUpTerms& terms, const Clock& clock, Item& item) {
    item.kind = Item::Kind::follow_up;
    item.terms = terms;
    // A clock that is behind must not make the wait longer than it was at first.
    item.due = clock.now() + Micros(terms.not_before - std::max(clock.wall_micros(), item.entry.appended_at));
    if (item.rows.front().table.empty()) item.rows.clear();
}

/// False for a clustering column whose equal values may have different bytes.
bool has_one_encoding(const cql::ColumnDef& column) {
    using enum cql::TypeKind;
    constexpr std::array kExact{ascii, bigint, blob,      date,     inet,    int_, smallint,
                                text,  time,   timestamp, timeuuid, tinyint, uuid};
    return column.kind != cql::ColumnKind::clustering || std::ranges::count(kExact, column.type->kind) > 0;
}

}  // namespace

TokenRange tokens_of(const Rows& rows) {
    if (rows.partition_key.empty()) return rows.range.value_or(TokenRange{});
    return TokenRange::of(cql::murmur3_token(rows.partition_key));
}

PlacePtr place_of(std::span<const Rows> rows, const cql::Table* table) {
    const auto& first = rows.front();
    const bool names_rows = table != nullptr && std::ranges::all_of(table->columns, has_one_encoding);
    std::vector<Place::Part> parts;
    for (const auto& one : rows) {
        if (one.partition_key.empty()) return std::make_shared<const Place>(first.keyspace, first.table);
        parts.push_back({cql::murmur3_token(one.partition_key), names_rows ? one.clustering : std::vector<Bytes>()});
    }
    return std::make_shared<const Place>(first.keyspace, first.table, std::move(parts));
}

bool have_common_rows(const Rows& one, const Rows& other) {
    if (one.table != other.table || one.keyspace != other.keyspace) return false;
    if (!one.partition_key.empty() && !other.partition_key.empty()) return one.partition_key == other.partition_key;
    return tokens_of(one).meets(tokens_of(other));
}

Result<Item> decode_item(const journal::EntryInfo& entry, BytesView payload, const Clock& clock) {
    TRY(auto write, decode_owed(payload));
    TRY(const auto effect, decode_effect(payload));
    TRY(const auto terms, FollowUpTerms::decode(payload));
    Item item{.entry = entry, .bytes = payload.size(), .is_unacknowledged = is_unacknowledged(write, effect)};
    TRY(item.footprint, Footprint::decode(payload));
    if (effect) {
        item.effect = effect->state;
        item.sequence = effect->sequence;
        item.has_list_or_counter_change = std::ranges::any_of(
            effect->writes, [](const EffectWrite& one) { return one.kind != EffectWrite::Kind::idempotent; });
    }
    if (auto* statement = std::get_if<Statement>(&write)) {
        describe_statement(std::move(*statement), item);
        return item;
    }
    item.kind = Item::Kind::resync;
    item.rows.push_back(std::get<Rows>(std::move(write)));
    if (terms) describe_follow_up(*terms, clock, item);
    return item;
}

Result<Statement> read_statement(const journal::Journal& journal, const Item& item, journal::ReadAhead* ahead) {
    TRY(const auto payload, journal.read(item.id(), ahead));
    TRY(auto write, decode_owed(payload));
    return std::get<Statement>(std::move(write));
}

std::vector<Rows> rows_of_entry(const journal::Journal& journal, const journal::EntryInfo& entry) {
    const auto payload = journal.read(entry.id);
    if (!payload) return {};
    auto item = decode_item(entry, payload.value(), Shard::here().clock());
    if (!item) return {};
    return std::move(item.value().rows);
}

}  // namespace penumbra::sync
