#include "sync/evidence/shadow_values.h"

#include <algorithm>

#include <fmt/format.h>

#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::sync {

namespace {

/// An expiry of 0 is later than every other.
std::int64_t later_expiry(std::optional<std::int64_t> a, std::int64_t b) {
    return a == 0 || b == 0 ? 0 : std::max(a.value_or(b), b);
}

enum class CellChange : std::uint8_t { restore, remove };

Result<std::string> cell_assignment(const TableShape& shape, const CellImage& cell, CellChange change) {
    const auto& type = *shape.column(cell.column).type;
    auto name = shape.quoted(cell.column);
    if (cell.is_element && type.kind == cql::TypeKind::udt) {
        name += "." + cql::quote_identifier(type.field_names[cell.field()]);
    } else if (cell.is_element) {
        TRY(const auto element, cql::to_literal(*type.elements[0], cell.element));
        if (type.kind == cql::TypeKind::set)
            return fmt::format("{0} = {0} {1} {{{2}}}", name, change == CellChange::restore ? '+' : '-', element);
        name += "[" + element + "]";
    }
    if (change == CellChange::remove) return name + " = null";
    TRY(const auto value, cql::to_literal(shape.value_type(cell), cell.value));
    return name + " = " + value;
}

Result<std::string> whole_assignment(const TableShape& shape, const WholeImage& shadow, const WholeImage* primary) {
    const auto& name = shape.quoted(shadow.column);
    if (!shape.table().is_counter) {
        TRY(const auto list, cql::to_literal(*shape.column(shadow.column).type, shadow.value));
        return fmt::format("{} = {}", name, list);
    }
    TRY(const auto before, cql::decode_bigint(shadow.value));
    TRY(const auto after, primary ? cql::decode_bigint(primary->value) : Result<std::int64_t>(0));
    const auto delta =
        static_cast<std::int64_t>(static_cast<std::uint64_t>(before) - static_cast<std::uint64_t>(after));
    return fmt::format("{0} = {0} + {1}", name, delta);
}

/// Nothing if the cluster hides one of the times.
std::optional<std::int64_t> last_written(const RowImage& row) {
    const bool is_hidden = std::ranges::any_of(row.cells, [](const CellImage& one) { return !one.written; }) ||
                           std::ranges::any_of(row.wholes, [](const WholeImage& one) { return one.times.empty(); });
    return is_hidden ? std::nullopt : row.newest();
}

/// Whether the shadow's list may have an element that is older than all of the primary's. The tombstone of an overwrite
/// may hide that element there, and a restore at the time of the newest element would win over that tombstone.
bool may_have_older_element(const WholeImage& shadow, const WholeImage* primary) {
    if (primary == nullptr || shadow.times.empty()) return false;
    constexpr auto kWritten = &WholeImage::Times::written;
    const auto [oldest, newest] = std::ranges::minmax(shadow.times, {}, kWritten);
    const auto of_primary = primary->times.empty() ? newest : std::ranges::min(primary->times, {}, kWritten);
    return oldest.written < of_primary.written;
}

UndoEntry common_part(const TableShape& shape, const RowKey& key, routing::Side cluster) {
    const auto& table = shape.table();
    return {.cluster = cluster,
            .keyspace = table.keyspace,
            .table = table.name,
            .partition = key.partition,
            .is_counter = table.is_counter,
            .table_id = to_string(table.id)};
}

/// Collects the entries of one row.
struct UndoRow {
    const TableShape& shape;
    UndoEntry common;
    std::optional<std::int64_t> guessed_until = {};
    std::vector<std::string> literals = {};
    std::vector<std::string> relations = {};
    std::vector<UndoEntry> entries = {};

    Status set_key(const RowKey& key) {
        const auto& partition = shape.partition_key();
        for (const auto& value : shape.key_values(key.partition, key.clustering)) {
            const auto at = literals.size();
            const auto& column = at < partition.size() ? partition[at] : shape.clustering()[at - partition.size()];
            TRY(auto literal, cql::to_literal(*column.type, cql::view_of(value)));
            relations.push_back(cql::quote_identifier(column.name) + " = " + literal);
            literals.push_back(std::move(literal));
        }
        return ok();
    }

    Status add(const Result<std::string>& assignment, std::optional<std::int64_t> timestamp, std::int64_t expires) {
        if (!assignment) return fail(assignment.error());
        auto& entry = entries.emplace_back(common);
        entry.before_using = "UPDATE " + shape.cql_name();
        entry.after_using = fmt::format(" SET {} WHERE {}", assignment.value(), fmt::join(relations, " AND "));
        entry.timestamp = timestamp;
        entry.expires = expires;
        return ok();
    }

    Status add(const CellImage& cell) {
        const bool is_guess = cell.is_element && cell.written <= guessed_until;
        return add(cell_assignment(shape, cell, CellChange::restore), is_guess ? std::nullopt : cell.written,
                   cell.expires);
    }

    Status add(const WholeImage& whole, const WholeImage* primary) {
        std::optional<std::int64_t> written, expires;
        for (const auto& times : whole.times) {
            written = std::max(written, std::optional(times.written));
            expires = later_expiry(expires, times.expires);
        }
        if (written <= guessed_until || may_have_older_element(whole, primary)) written.reset();
        return add(whole_assignment(shape, whole, primary), written, expires.value_or(0));
    }

    Status add(const RowImage& row) {
        for (const auto& cell : row.cells) {
            TRY(add(cell));
        }
        for (const auto& whole : row.wholes) {
            TRY(add(whole, nullptr));
        }
        if (entries.empty())
            entries.emplace_back(common).before_using = fmt::format("INSERT INTO {} ({}) VALUES ({})", shape.cql_name(),
                                                                    shape.key_names(), fmt::join(literals, ", "));
        return ok();
    }

    Status remove(const CellImage& cell) {
        return add(cell_assignment(shape, cell, CellChange::remove), cell.written, 0);
    }

    /// A deleted counter would ignore later updates.
    Status remove(const WholeImage& whole) {
        if (!shape.table().is_counter)
            return add(shape.quoted(whole.column) + " = null", last_written({{}, {whole}}), 0);
        return add(whole_assignment(shape, {whole.column, cql::encode_bigint(0), {}}, &whole), std::nullopt, 0);
    }

    Status remove(const RowKey& key, const RowImage& row) {
        if (!key.is_static && !shape.table().is_counter) {
            auto& entry = entries.emplace_back(common);
            entry.before_using = "DELETE FROM " + shape.cql_name();
            entry.after_using = fmt::format(" WHERE {}", fmt::join(relations, " AND "));
            entry.timestamp = last_written(row);
            return ok();
        }
        for (const auto& cell : row.cells) {
            TRY(remove(cell));
        }
        for (const auto& whole : row.wholes) {
            TRY(remove(whole));
        }
        return ok();
    }
};

}  // namespace

bool is_newer_on_shadow(const CellDifference& difference, const RowImage& shadow, std::int64_t since,
                        routing::Side cluster) {
    const auto hidden = cluster == routing::Side::source ? since : INT64_MIN;
    if (difference.kind == DifferenceKind::extra) return shadow.newest().value_or(hidden) >= since;
    if (difference.kind != DifferenceKind::unexpected)
        return difference.kind == DifferenceKind::value && difference.is_conflict();
    if (difference.shadow) return difference.shadow->written.value_or(hidden) >= since;
    return RowImage{{}, {*difference.shadow_whole}}.newest().value_or(hidden) >= since;
}

Result<std::vector<UndoEntry>> undo_entries(const TableShape& shape, const RowKey& key, const RowImage& shadow,
                                            const std::vector<CellDifference>& differences, routing::Side cluster,
                                            std::optional<std::int64_t> guessed_until) {
    UndoRow row{shape, common_part(shape, key, cluster), guessed_until};
    TRY(row.set_key(key));
    for (const auto& difference : differences) {
        if (difference.kind == DifferenceKind::extra) {
            TRY(row.add(shadow));
        } else if (difference.shadow_whole) {
            TRY(row.add(*difference.shadow_whole, difference.primary_whole));
        } else if (difference.shadow && difference.kind != DifferenceKind::write_time) {
            TRY(row.add(*difference.shadow));
        }
    }
    return std::move(row.entries);
}

Result<std::vector<UndoEntry>> absence_entries(const TableShape& shape, const RowKey& key, const RowImage& primary,
                                               const std::vector<CellDifference>& differences, routing::Side cluster) {
    UndoRow row{shape, common_part(shape, key, cluster)};
    row.common.is_absence = row.common.includes_pending = true;
    TRY(row.set_key(key));
    for (const auto& difference : differences) {
        if (difference.kind == DifferenceKind::missing) {
            TRY(row.remove(key, primary));
        } else if (difference.kind == DifferenceKind::absent) {
            TRY(difference.primary ? row.remove(*difference.primary) : row.remove(*difference.primary_whole));
        }
    }
    return std::move(row.entries);
}

}  // namespace penumbra::sync
