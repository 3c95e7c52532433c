#include "sync/rows/row_writes.h"

#include <algorithm>
#include <array>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/types/elements.h"
#include "cql/types/scalars.h"

namespace penumbra::sync {

namespace {

/// Servers take markers by the thousand, but not without end; also what one statement loses when it is refused.
constexpr std::size_t kMaxDeletionsPerStatement = 50;
/// Seconds by which clocks may differ.
constexpr std::int64_t kClocksApart = 5;
/// Of InsertTexts: to look through more costs as much as a new text.
constexpr std::size_t kMostKnown = 8;
/// Characters that a statement gets room for at once.
constexpr std::size_t kUsualText = 256;

std::string field_name(const cql::DataType& udt, const CellImage& cell) {
    return cql::quote_identifier(udt.field_names[cell.field()]);
}

void add_ttl(Write& write, std::int64_t expires, std::int64_t now_seconds) {
    write.expires = expires;
    write.ttl_at = write.values.size();
    write.values.emplace_back(cql::encode_int(expires == 0 ? 0 : static_cast<std::int32_t>(expires - now_seconds)));
}

void append_key(const TableShape& shape, const RowKey& key, std::vector<cql::Cell>& values) {
    for (auto& value : shape.key_values(key.partition, key.clustering)) values.push_back(std::move(value));
}

/// (write time, expiry): what one statement can carry.
using Life = std::pair<std::int64_t, std::int64_t>;
using Group = std::vector<const CellImage*>;

// These are made for many rows of a copy: no format strings, and names as the shape has them quoted.

std::string insert_text(const TableShape& shape, std::size_t key, const Group& cells) {
    std::string text;
    text.reserve(kUsualText);
    text.append("INSERT INTO ").append(shape.cql_name()).append(" (").append(shape.key_names());
    for (const auto* cell : cells) text.append(", ").append(shape.quoted(cell->column));
    text.append(") VALUES (?");
    for (std::size_t i = 1; i < key + cells.size(); ++i) text.append(", ?");
    text.append(") USING TTL ?");
    return text;
}

Write insert_of(const TableShape& shape, const RowKey& key, const Life& life, const Group& cells,
                std::int64_t now_seconds) {
    Write write;
    write.timestamp = life.first;
    write.values = shape.key_values(key.partition, key.clustering, cells.size() + 1);
    write.text = insert_text(shape, write.values.size(), cells);
    for (const auto* cell : cells) write.values.emplace_back(cell->value);
    add_ttl(write, life.second, now_seconds);
    return write;
}

Write update_of(const TableShape& shape, const RowKey& key, const Life& life, const Group& cells,
                std::int64_t now_seconds) {
    Write write;
    write.timestamp = life.first;
    add_ttl(write, life.second, now_seconds);
    auto& text = write.text;
    text.reserve(kUsualText);
    text.append("UPDATE ").append(shape.cql_name()).append(" USING TTL ? SET ");
    for (std::size_t i = 0; i < cells.size();) {
        const auto& type = *shape.column(cells[i]->column).type;
        const auto& name = shape.quoted(cells[i]->column);
        if (i > 0) text.append(", ");
        if (!cells[i]->is_element) {
            text.append(name).append(" = ?");
            write.values.emplace_back(cells[i++]->value);
        } else if (type.kind == cql::TypeKind::udt) {
            text.append(name).append(".").append(field_name(type, *cells[i])).append(" = ?");
            write.values.emplace_back(cells[i++]->value);
        } else {
            cql::ElementsBuilder elements(type);
            for (const auto of = cells[i]->column; i < cells.size() && cells[i]->column == of; ++i) {
                elements.add(BytesView(cells[i]->element));
                if (type.kind == cql::TypeKind::map) elements.add(BytesView(cells[i]->value));
            }
            text.append(name).append(" = ").append(name).append(" + ?");
            write.values.emplace_back(std::move(elements).finish());
        }
    }
    append_key(shape, key, write.values);
    text.append(shape.where(key.is_static));
    return write;
}

/// `values` are those of the markers in `what`.
Write deletion_of(const TableShape& shape, const RowKey& key, const std::vector<std::string>& what,
                  std::vector<cql::Cell> values, std::int64_t timestamp) {
    append_key(shape, key, values);
    return {fmt::format("DELETE {} FROM {}{}", fmt::join(what, ", "), shape.cql_name(), shape.where(key.is_static)),
            std::move(values), timestamp};
}

struct LivingCell {
    Life life;
    const CellImage* cell;
};

/// By their lives, the earliest first. Mostly a row has one; a collection may have as many as elements.
std::vector<std::pair<Life, Group>> grouped(std::vector<LivingCell> cells) {
    std::vector<std::pair<Life, Group>> groups;
    if (!std::ranges::is_sorted(cells, {}, &LivingCell::life)) std::ranges::stable_sort(cells, {}, &LivingCell::life);
    for (auto next = cells.begin(); next != cells.end();) {
        const auto end = std::ranges::upper_bound(next, cells.end(), next->life, {}, &LivingCell::life);
        auto& group = groups.emplace_back(next->life, Group()).second;
        group.reserve(static_cast<std::size_t>(end - next));
        for (; next != end; ++next) group.push_back(next->cell);
    }
    return groups;
}

/// The time of elements whose own is hidden. Clients that count milliseconds, or seconds, delete them by that measure:
/// the cells beside them tell.
std::int64_t guessed_time(const std::vector<const CellImage*>& cells, std::int64_t unknown) {
    std::optional<std::int64_t> newest;
    for (const auto* cell : cells) newest = std::max(newest, cell->written);
    constexpr std::int64_t kUnit = 1000, kApart = 100;
    for (int unit = 0; unit < 2 && newest && *newest < unknown / kApart; ++unit) unknown /= kUnit;
    return unknown;
}

}  // namespace

std::optional<std::int32_t> shortened_ttl(const Write& write, std::int64_t now_seconds) {
    if (write.expires == 0) return std::nullopt;
    const auto left = std::max<std::int64_t>(write.expires - now_seconds, 1);
    if (left >= cql::decode_int(*write.values[*write.ttl_at]).value()) return std::nullopt;
    return static_cast<std::int32_t>(left);
}

WritePlan plan_writes(const TableShape& shape, const RowKey& key, const std::vector<const CellImage*>& cells,
                      Marker marker, WriteTimes times) {
    // There a row is its cells, and an INSERT without them is refused.
    if (shape.table().compact != cql::Compact::no && !shape.columns().empty()) marker = Marker::none;
    WritePlan plan;
    std::vector<LivingCell> living;
    living.reserve(cells.size());
    const auto hidden = guessed_time(cells, times.unknown);
    for (const auto* cell : cells) {
        if (cell->expires != 0 && cell->expires <= times.now_seconds) {
            ++plan.expired;
            continue;
        }
        ++plan.cells;
        living.push_back({{times.all.value_or(cell->written.value_or(hidden)), cell->expires}, cell});
    }
    auto groups = grouped(std::move(living));
    if (marker != Marker::none && !key.is_static) {
        if (const auto known = times.marker_expires) {
            auto at = groups.empty() ? times.all.value_or(times.unknown) : groups.front().first.first;
            if (times.replaces_marker && !groups.empty()) ++at;
            if (marker == Marker::as_before) at = std::min(at, times.unknown);
            if (*known == 0 || *known > times.now_seconds)
                plan.writes.push_back(insert_of(shape, key, {at, *known}, {}, times.now_seconds));
        } else if (groups.empty()) {
            // Everything had run out: then so has the row. A row that is its key alone had nothing to run out.
            const auto overdue = times.now_seconds - times.key_only_expires;
            const bool ends_now = times.key_only_expires != 0 && overdue >= 0 && overdue < kClocksApart;
            if (plan.expired == 0 && !ends_now) {
                // It is there: what should have ended long ago is not what it lives by.
                const auto expires = overdue < 0 ? times.key_only_expires : 0;
                plan.writes.push_back(
                    insert_of(shape, key, {times.all.value_or(times.unknown), expires}, {}, times.now_seconds));
            }
        } else {
            // A time that we guess says nothing about when the row began, unless there is no other.
            auto first = std::ranges::find_if(
                groups, [](const auto& group) { return group.second.front()->written.has_value(); });
            if (first == groups.end()) first = groups.begin();
            const auto& life = first->first;
            if (marker == Marker::as_before && life.first > times.unknown) {
                plan.writes.push_back(insert_of(shape, key, {times.unknown, life.second}, {}, times.now_seconds));
            } else {
                // An INSERT would overwrite collections: their elements stay for an UPDATE.
                auto& group = first->second;
                Group elements;
                std::erase_if(group, [&](const CellImage* cell) {
                    if (cell->is_element) elements.push_back(cell);
                    return cell->is_element;
                });
                plan.writes.push_back(insert_of(shape, key, life, group, times.now_seconds));
                group = std::move(elements);
                if (group.empty()) groups.erase(first);
            }
        }
    }
    for (const auto& [life, group] : groups)
        plan.writes.push_back(update_of(shape, key, life, group, times.now_seconds));
    return plan;
}

const std::string& InsertTexts::of(const TableShape& shape, std::size_t key, const std::vector<CellImage>& cells) {
    for (const auto& known : known_) {
        if (std::ranges::equal(known.columns, cells, {}, {}, &CellImage::column)) return known.text;
    }
    Known fresh;
    Group group;
    for (const auto& cell : cells) {
        fresh.columns.push_back(cell.column);
        group.push_back(&cell);
    }
    fresh.text = insert_text(shape, key, group);
    // Rows that differ in what is null: there may be as many kinds as rows.
    if (known_.size() == kMostKnown) known_.clear();
    return known_.emplace_back(std::move(fresh)).text;
}

std::optional<Write> plan_one_insert(const TableShape& shape, const RowKey& key, std::vector<CellImage>& cells,
                                     WriteTimes times, InsertTexts& texts) {
    if (cells.empty() || key.is_static || times.all || times.marker_expires) return std::nullopt;
    if (shape.table().compact != cql::Compact::no) return std::nullopt;
    const auto written = cells.front().written;
    const auto expires = cells.front().expires;
    if (!written || *written > times.unknown || (expires != 0 && expires <= times.now_seconds)) return std::nullopt;
    for (const auto& cell : cells) {
        if (cell.is_element || cell.written != written || cell.expires != expires) return std::nullopt;
    }
    Write write;
    write.timestamp = written;
    write.values = shape.key_values(key.partition, key.clustering, cells.size() + 1);
    write.text = texts.of(shape, write.values.size(), cells);
    for (auto& cell : cells) write.values.emplace_back(std::move(cell.value));
    add_ttl(write, expires, times.now_seconds);
    return write;
}

std::vector<Write> plan_deletes(const TableShape& shape, const RowKey& key, const std::vector<const CellImage*>& cells,
                                WriteTimes times) {
    std::map<std::int64_t, Group> groups;
    for (const auto* cell : cells) groups[times.all.value_or(cell->written.value_or(times.unknown))].push_back(cell);
    std::vector<Write> writes;
    for (const auto& [timestamp, group] : groups) {
        for (std::size_t begin = 0; begin < group.size(); begin += kMaxDeletionsPerStatement) {
            const auto end = std::min(group.size(), begin + kMaxDeletionsPerStatement);
            std::vector<std::string> what;
            std::vector<cql::Cell> values;
            for (std::size_t i = begin; i < end; ++i) {
                const auto& type = *shape.column(group[i]->column).type;
                auto& name = what.emplace_back(shape.quoted(group[i]->column));
                if (!group[i]->is_element) continue;
                if (type.kind == cql::TypeKind::udt) {
                    name += "." + field_name(type, *group[i]);
                } else {
                    name += "[?]";
                    values.emplace_back(group[i]->element);
                }
            }
            writes.push_back(deletion_of(shape, key, what, std::move(values), timestamp));
        }
    }
    return writes;
}

Write plan_row_delete(const TableShape& shape, const RowKey& key, std::int64_t timestamp) {
    Write write;
    write.text = fmt::format("DELETE FROM {}{}", shape.cql_name(), shape.where(false));
    append_key(shape, key, write.values);
    write.timestamp = timestamp;
    write.deletes_row = true;
    return write;
}

Result<std::vector<ListRun>> list_runs(const TableShape& shape, const WholeImage& list, std::int64_t unknown) {
    const auto& type = *shape.column(list.column).type;
    std::vector<ListRun> runs;
    if (list.times.empty()) {
        runs.push_back({list.value, unknown, 0});
        return runs;
    }
    cql::Elements elements(type, list.value);
    std::optional<cql::ElementsBuilder> builder;
    const auto finish = [&] {
        if (builder) runs.back().value = std::move(*builder).finish();
    };
    for (cql::Element element;;) {
        TRY(const bool more, elements.next(element));
        if (!more) break;
        if (element.index >= list.times.size())
            return fail(Errc::malformed, "a list has fewer timestamps than elements");
        const auto& life = list.times[element.index];
        if (runs.empty() || runs.back().written != life.written || runs.back().expires != life.expires) {
            finish();
            runs.push_back({{}, life.written, life.expires});
            builder.emplace(type);
        }
        builder->add(element.value);
    }
    finish();
    return runs;
}

Write plan_list_write(const TableShape& shape, const RowKey& key, std::size_t column, const ListRun& run, ListWrite how,
                      WriteTimes times) {
    Write write;
    const auto& name = shape.quoted(column);
    const auto set = how == ListWrite::append    ? fmt::format("{0} = {0} + ?", name)
                     : how == ListWrite::prepend ? fmt::format("{0} = ? + {0}", name)
                                                 : name + " = ?";
    write.text = fmt::format("UPDATE {} USING TTL ? SET {}{}", shape.cql_name(), set, shape.where(key.is_static));
    add_ttl(write, run.expires, times.now_seconds);
    write.values.emplace_back(run.value);
    append_key(shape, key, write.values);
    write.timestamp = times.all.value_or(run.written);
    return write;
}

std::vector<Write> plan_list_deletes(const TableShape& shape, const RowKey& key, std::size_t column, std::size_t first,
                                     std::size_t count, std::int64_t timestamp) {
    std::vector<Write> writes;
    // From the back, so that the places of those that remain to be deleted stay what they are.
    for (auto end = first + count; end > first;) {
        const auto begin = std::max(first, end - std::min(end, kMaxDeletionsPerStatement));
        std::vector<cql::Cell> places;
        // Within a statement too: Cassandra counts places as they are after the deletions before.
        for (auto place = end; place-- > begin;) places.emplace_back(cql::encode_int(static_cast<std::int32_t>(place)));
        const std::vector what(places.size(), shape.quoted(column) + "[?]");
        writes.push_back(deletion_of(shape, key, what, std::move(places), timestamp));
        end = begin;
    }
    return writes;
}

Write plan_column_delete(const TableShape& shape, const RowKey& key, std::size_t column, std::int64_t timestamp) {
    return deletion_of(shape, key, {shape.quoted(column)}, {}, timestamp);
}

Write plan_counter_shards(const TableShape& shape, const RowKey& key, const std::vector<CounterChange>& changes,
                          const cql::Uuid& shard) {
    // A global shard: neither a node's own, nor one of the form before Cassandra 2.1.
    constexpr std::int32_t kGlobal = 'g';
    constexpr std::int64_t kClock = 1;
    Write write;
    std::string set;
    for (const auto& change : changes) {
        set += fmt::format("{}{} = SCYLLA_COUNTER_SHARD_LIST(?)", set.empty() ? "" : ", ", shape.quoted(change.column));
        // list<tuple<int, uuid, bigint, bigint>>: type of the shard, its id, its clock, its value
        Bytes value;
        Writer out(value);
        out.u32(1);
        const std::array<Bytes, 4> fields{cql::encode_int(kGlobal), Bytes(shard.view().begin(), shard.view().end()),
                                          cql::encode_bigint(kClock), cql::encode_bigint(change.delta)};
        std::uint32_t size = 0;
        for (const auto& field : fields) size += 4 + static_cast<std::uint32_t>(field.size());
        out.u32(size);
        for (const auto& field : fields) {
            out.u32(static_cast<std::uint32_t>(field.size()));
            out.raw(field);
        }
        write.values.emplace_back(std::move(value));
    }
    append_key(shape, key, write.values);
    write.text = fmt::format("UPDATE {} SET {}{}", shape.cql_name(), set, shape.where(key.is_static));
    return write;
}

Write plan_counter_change(const TableShape& shape, const RowKey& key, const std::vector<CounterChange>& changes) {
    Write write;
    std::string set;
    for (const auto& change : changes) {
        set += fmt::format("{0}{1} = {1} + ?", set.empty() ? "" : ", ", shape.quoted(change.column));
        write.values.emplace_back(cql::encode_bigint(change.delta));
    }
    append_key(shape, key, write.values);
    write.text = fmt::format("UPDATE {} SET {}{}", shape.cql_name(), set, shape.where(key.is_static));
    return write;
}

}  // namespace penumbra::sync
