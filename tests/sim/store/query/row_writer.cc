#include "sim/store/query/row_writer.h"

#include <algorithm>
#include <utility>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/store/data/elements.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::TypeKind;
using Kind = Operation::Kind;

/// Cassandra orders a list by the server's clock and ignores the write's timestamp. So a repeated write adds its
/// elements again. A sequence number stands for that clock here.
Bytes list_path(std::int64_t sequence, std::size_t element) {
    Bytes path;
    Writer out(path);
    out.u64(static_cast<std::uint64_t>(sequence) ^ (1ULL << 63U));
    out.u32(static_cast<std::uint32_t>(element));
    return path;
}

}  // namespace

StoredCell RowWriter::cell(cql::Cell value) const {
    const auto seconds = scope_.context.options.seconds();
    if (!value) return {timestamp_, std::nullopt, seconds, 0};
    return {timestamp_, std::move(value), ttl_ > 0 ? seconds + ttl_ : StoredCell::kForever, ttl_};
}

Status RowWriter::apply(const Operation& operation, const Clustering& clustering, Partition& update) const {
    const auto& definition = table_.columns[operation.column];
    const auto& type = *definition.type;
    if (scope_.is_unset(operation.value)) return ok();
    TRY(const auto value, scope_.evaluate(operation.value));
    auto& row = definition.kind == cql::ColumnKind::static_ ? update.statics : update.rows[clustering];
    auto& column = row.columns[definition.name];

    if (type.is_counter() && operation.kind != Kind::remove) {
        if (!value || value->empty()) return invalid("Invalid null value for counter increment");
        const auto amount = load_be<std::uint64_t>(value->data());
        count(column, operation.kind == Kind::add ? amount : 0 - amount);
    } else if (!type.is_multi_cell()) {
        put(column, {}, value);
    } else if (operation.kind == Kind::put_element) {
        return put_element(column, operation, clustering, value);
    } else if (operation.kind == Kind::subtract) {
        if (value) return subtract(column, operation, clustering, *value);
    } else {
        // An overwrite deletes just before its own timestamp, so that its own elements survive.
        auto deletion = tombstone();
        if (operation.kind == Kind::set) --deletion.timestamp;
        if (operation.kind == Kind::set || operation.kind == Kind::remove)
            column.tombstone = std::max(column.tombstone, deletion);
        if (value) add_elements(column, type, *value, operation.kind);
    }
    return ok();
}

void RowWriter::put(StoredColumn& column, const Bytes& path, cql::Cell value) const {
    merge(column, path, cell(std::move(value)), table_.is_counter);
}

void RowWriter::add_elements(StoredColumn& column, const cql::DataType& type, BytesView value, Kind kind) const {
    const auto elements = split(type, value);
    const auto sequence = scope_.context.ids.sequence();
    for (std::size_t i = 0; i < elements.size(); ++i) {
        if (type.kind == TypeKind::list) {
            put(column, list_path(kind == Kind::prepend ? -sequence : sequence, i), elements[i]);
        } else if (type.kind == TypeKind::set) {
            put(column, *elements[i], Bytes());
        } else if (type.kind == TypeKind::map) {
            if (i % 2 == 1) put(column, *elements[i - 1], elements[i]);
        } else if (elements[i]) {
            put(column, field_path(i), elements[i]);
        }
    }
}

/// A batch may increment one counter several times.
void RowWriter::count(StoredColumn& column, std::uint64_t increment) const {
    auto& stored = column.cells.try_emplace(Bytes(), cell(cql::encode_bigint(0))).first->second;
    if (stored.value) store_be(stored.value->data(), load_be<std::uint64_t>(stored.value->data()) + increment);
}

Status RowWriter::put_element(StoredColumn& column, const Operation& operation, const Clustering& clustering,
                              const cql::Cell& value) const {
    const bool is_list = table_.columns[operation.column].type->kind == TypeKind::list;
    const bool is_deletion = !operation.value.type;
    if (is_list && is_deletion && scope_.is_unset(operation.key)) return ok();
    TRY(const auto key, scope_.require(operation.key));
    if (!is_list) {
        put(column, key, value);
        return ok();
    }
    TRY(const auto list, read_list(operation.column, clustering));
    if (key.empty() || load_be<std::uint32_t>(key.data()) >= list.size())
        return invalid("List index out of bound, list has size {}", list.size());
    put(column, list[load_be<std::uint32_t>(key.data())].first, value);
    return ok();
}

Status RowWriter::subtract(StoredColumn& column, const Operation& operation, const Clustering& clustering,
                           BytesView value) const {
    const auto& type = *operation.value.type;
    const auto elements = split(type, value);
    if (type.kind != TypeKind::list) {
        for (const auto& element : elements) put(column, *element, std::nullopt);
        return ok();
    }
    TRY(const auto list, read_list(operation.column, clustering));
    for (const auto& [path, element] : list) {
        if (std::ranges::count(elements, cql::Cell(element)) > 0) put(column, path, std::nullopt);
    }
    return ok();
}

Result<std::vector<std::pair<Bytes, Bytes>>> RowWriter::read_list(std::size_t column,
                                                                  const Clustering& clustering) const {
    const RowFilter wanted = [&](const Clustering& one) { return one == clustering; };
    TRY(auto partition, scope_.context.storage.read(table_, key_, wanted));
    const LiveRows live(table_, key_, std::move(partition), scope_.context.options.seconds());
    const auto rows = live.rows(wanted);
    std::vector<std::pair<Bytes, Bytes>> list;
    for (const auto* element : (rows.empty() ? live.static_row() : rows.front()).cells[column])
        list.emplace_back(element->first, *element->second.value);
    return list;
}

}  // namespace penumbra::sim
