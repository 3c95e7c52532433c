#include "sync/rows/table_shape.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/utf8.h"
#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::sync {

namespace {

std::string quoted(const cql::ColumnDef& column) {
    return cql::quote_identifier(column.name);
}

std::string names_of(const std::vector<cql::ColumnDef>& columns) {
    std::string out;
    for (const auto& column : columns) out += (out.empty() ? "" : ", ") + quoted(column);
    return out;
}

/// WRITETIME() and TTL() of a collection: a list with one bigint or int per element, null where there is none.
Result<std::vector<std::optional<std::int64_t>>> decode_times(cql::CellView cell) {
    std::vector<std::optional<std::int64_t>> times;
    if (cell.is_null()) return times;
    Reader in(cell.bytes());
    TRY(const auto count, in.i32());
    for (std::int32_t i = 0; i < count; ++i) {
        TRY(const auto length, in.i32());
        if (length < 0) {
            times.emplace_back();
        } else if (length == 8) {
            TRY(const auto value, in.i64());
            times.emplace_back(value);
        } else if (length == 4) {
            TRY(const auto value, in.i32());
            times.emplace_back(value);
        } else {
            return fail(Errc::malformed,
                        fmt::format("a collection element has an invalid timestamp or TTL of {} bytes", length));
        }
    }
    return times;
}

void raise_above(std::int64_t tombstone, RowImage& row) {
    for (auto& cell : row.cells) {
        if (cell.written) cell.written = std::max(*cell.written, tombstone + 1);
    }
    for (auto& list : row.wholes) {
        for (auto& element : list.times) element.written = std::max(element.written, tombstone + 1);
    }
}

/// What a row gets room for at once: of hundreds of columns most are null.
constexpr std::size_t kUsualCells = 8;

}  // namespace

Result<ShapePtr> TableShape::make(const cql::Table& table, const cql::Table& other, const routing::Scope& scope,
                                  const routing::TenantColumns& tenant_column, const cql::Table* base) {
    if (!table.unreadable.empty()) return fail(Errc::conflict, table.unreadable);
    for (const auto* one : {&table, &other}) {
        if (auto problem = cql::mask_problem(*one); !problem.empty()) return fail(Errc::conflict, std::move(problem));
    }
    auto shape = std::make_shared<TableShape>();
    shape->table_ = table;
    shape->name_ = table.cql_name();
    for (const auto* column : table.partition_key()) shape->partition_key_.push_back(*column);
    for (const auto* column : table.clustering()) shape->clustering_.push_back(*column);
    for (const auto* keys : {&shape->partition_key_, &shape->clustering_}) {
        for (const auto& key : *keys) {
            const auto* twin = other.column(key.name);
            if (twin == nullptr || twin->kind != key.kind || twin->position != key.position ||
                twin->descending != key.descending || !cql::same_type(*twin->type, *key.type)) {
                return fail(Errc::conflict, fmt::format("{}: the key column {} is not the same on both clusters",
                                                        table.cql_name(), key.name));
            }
        }
    }
    for (const auto& column : table.columns) {
        if (column.kind != cql::ColumnKind::static_ && column.kind != cql::ColumnKind::regular) continue;
        const auto* twin = other.column(column.name);
        if (twin != nullptr && twin->kind == column.kind && cql::same_type(*twin->type, *column.type) &&
            twin->type->is_multi_cell() == column.type->is_multi_cell()) {
            shape->columns_.push_back(column);
        } else {
            shape->left_out_ += (shape->left_out_.empty() ? "" : ", ") + sync::quoted(column);
        }
    }
    shape->tombstone_life_ = other.tombstone_life();
    shape->put_texts_together();

    const auto& owner = base != nullptr ? *base : table;
    auto tenant_key = tenant_column.of(owner);
    if (tenant_key.column != nullptr) tenant_key.column = table.column(tenant_key.column->name);
    const auto* tenant = tenant_key.column;
    shape->separator_ = tenant_key.separator;
    shape->note_cleanups(scope, tenant_key);
    for (const auto& migration : scope.except) {
        if (!scope.all_tenants() || tenant == nullptr || !migration.moves(owner, tenant_column)) continue;
        for (const auto& text : migration.tenants) {
            // Routing also ignores a tenant that is no value of this column.
            if (auto value = cql::from_text(*tenant->type, text)) shape->tenants_.insert(std::move(value).value());
        }
    }
    shape->excludes_tenants_ = !shape->tenants_.empty();
    if (scope.all_tenants() && !shape->excludes_tenants_) return ShapePtr(shape);

    if (tenant == nullptr)
        return fail(Errc::invalid_argument,
                    fmt::format("{} has no tenant column {}", table.cql_name(), tenant_column.name()));
    shape->tenant_name_ = tenant->name;
    for (const auto& text : scope.tenants) {
        // A tenant that is no value of the column has no rows here.
        if (auto value = cql::from_text(*tenant->type, text)) shape->tenants_.insert(std::move(value).value());
    }
    const auto position = [&](const std::vector<cql::ColumnDef>& columns) {
        const auto found = std::ranges::find(columns, tenant->name, &cql::ColumnDef::name);
        return static_cast<std::size_t>(found - columns.begin());
    };
    switch (tenant->kind) {
        case cql::ColumnKind::partition_key:
            shape->tenant_in_ = TenantIn::partition_key;
            shape->tenant_at_ = position(shape->partition_key_);
            shape->tenants_are_partitions_ =
                shape->partition_key_.size() == 1 && !shape->excludes_tenants_ && shape->separator_.empty();
            break;
        case cql::ColumnKind::clustering:
            shape->tenant_in_ = TenantIn::clustering;
            shape->tenant_at_ = shape->partition_key_.size() + position(shape->clustering_);
            break;
        case cql::ColumnKind::static_:
        case cql::ColumnKind::regular:
            if (position(shape->columns_) == shape->columns_.size()) {
                return fail(Errc::invalid_argument, fmt::format("{}: the other cluster has no tenant column {}",
                                                                table.cql_name(), tenant->name));
            }
            shape->tenant_in_ = TenantIn::columns;
            shape->tenant_is_static_ = tenant->kind == cql::ColumnKind::static_;
            break;
    }
    return ShapePtr(shape);
}

void TableShape::note_cleanups(const routing::Scope& scope, const routing::TenantKey& key) {
    for (const auto& cleaned : scope.cleaned) {
        if (!cleaned.covers_table(table_.keyspace, table_.name)) continue;
        if (cleaned.all_tenants() || (key.column && !key.is_in_partition_key())) {
            table_cleaned_at_ = std::max(table_cleaned_at_.value_or(0), cleaned.cleaned_at);
            continue;
        }
        for (std::size_t position = 0; position < partition_key_.size(); ++position) {
            // A table without a tenant column may have had one before a RENAME, at any position.
            const auto& column = partition_key_[position];
            if (key.column && key.column->name != column.name) continue;
            for (const auto& text : cleaned.tenants) {
                const auto value = cql::from_text(*column.type, text);
                if (!value) continue;  // no row has this tenant
                auto& at = tenants_cleaned_at_[position][value.value()];
                at = std::max(at, cleaned.cleaned_at);
            }
        }
    }
}

std::optional<std::int64_t> TableShape::cleaned_at(std::span<const BytesView> partition) const {
    auto last = table_cleaned_at_;
    for (const auto& [position, tenants] : tenants_cleaned_at_) {
        const auto own = tenants.find(copy_of(routing::tenant_prefix(partition[position], separator_)));
        if (own != tenants.end()) last = std::max(last.value_or(0), own->second);
    }
    return last;
}

Result<Bytes> TableShape::partition_of_tenant(std::string_view tenant) const {
    return cql::from_text(*partition_key_[0].type, tenant);
}

std::string TableShape::selected(ElementTimes times) const {
    auto out = key_names_;
    for (const auto& column : columns_) {
        const auto name = sync::quoted(column);
        out += ", " + name;
        if (column.type->is_counter()) continue;
        if (!column.type->is_multi_cell() || times == ElementTimes::shown)
            out += fmt::format(", WRITETIME({0}), TTL({0})", name);
    }
    return out;
}

Status TableShape::check_columns(const cql::Rows& rows, ElementTimes times) const {
    if (rows.empty()) return ok();
    std::size_t wanted = partition_key_.size() + clustering_.size();
    for (const auto& column : columns_) {
        const bool timed = !column.type->is_multi_cell() || times == ElementTimes::shown;
        wanted += !column.type->is_counter() && timed ? 3 : 1;
    }
    const auto& columns = rows.columns();
    if (columns.size() != wanted) {
        return fail(Errc::malformed,
                    fmt::format("{}: the node returned {} columns instead of {}", name_, columns.size(), wanted));
    }
    auto at = columns.begin();
    for (const auto* part : {&partition_key_, &clustering_}) {
        for (const auto& column : *part) {
            if ((at++)->name == column.name) continue;
            return fail(Errc::malformed, fmt::format("{}: the node did not return column {}", name_, column.name));
        }
    }
    for (const auto row : rows) {
        for (std::size_t i = 0; i < partition_key_.size(); ++i) {
            if (!row[i].has_value()) return fail(Errc::malformed, name_ + ": the node returned a row without a key");
        }
    }
    return ok();
}

std::string TableShape::select_range(const TokenRange& range, ElementTimes times, std::string_view suffix) const {
    return "SELECT " + selected(times) + from_range(range) + std::string(suffix);
}

std::string TableShape::tenant_filter(const TokenRange& range) const {
    return (range == TokenRange() ? " WHERE " : " AND ") + sync::quoted(partition_key_[tenant_at_]) + " = ?";
}

std::string TableShape::select_keys(const TokenRange& range, std::string_view suffix) const {
    return "SELECT DISTINCT " + names_of(partition_key_) + from_range(range) + std::string(suffix);
}

std::string TableShape::from_range(const TokenRange& range) const {
    std::string out = " FROM " + name_;
    const auto token = "token(" + names_of(partition_key_) + ")";
    const bool from = range.start != cql::kMinToken, to = range.end != cql::kMaxToken;
    if (from) out += " WHERE " + token + " > ?";
    if (to) out += (from ? " AND " : " WHERE ") + token + " <= ?";
    return out;
}

std::vector<cql::Cell> TableShape::range_values(const TokenRange& range) const {
    std::vector<cql::Cell> values;
    if (range.start != cql::kMinToken) values.emplace_back(cql::encode_bigint(range.start.value()));
    if (range.end != cql::kMaxToken) values.emplace_back(cql::encode_bigint(range.end.value()));
    return values;
}

void TableShape::put_texts_together() {
    for (const auto& column : partition_key_)
        where_partition_ += (where_partition_.empty() ? " WHERE " : " AND ") + sync::quoted(column) + " = ?";
    where_row_ = where_partition_;
    for (const auto& column : clustering_) where_row_ += " AND " + sync::quoted(column) + " = ?";
    key_names_ = names_of(partition_key_) + (clustering_.empty() ? "" : ", " + names_of(clustering_));
    for (const auto& column : columns_) {
        quoted_.push_back(sync::quoted(column));
        has_statics_ |= column.kind == cql::ColumnKind::static_;
    }
}

std::string TableShape::select_partition(ElementTimes times) const {
    return "SELECT " + selected(times) + " FROM " + name_ + where(true);
}

std::string TableShape::select_key(std::string_view more) const {
    return "SELECT " + names_of(partition_key_) + " FROM " + name_ + where(true) + std::string(more) + " LIMIT 1";
}

std::string TableShape::select_row(bool is_static, ElementTimes times) const {
    return "SELECT " + selected(times) + " FROM " + name_ + where(is_static) + (is_static ? " LIMIT 1" : "");
}

std::vector<cql::Cell> TableShape::key_values(BytesView partition, const std::vector<Bytes>& clustering,
                                              std::size_t more) const {
    std::vector<cql::Cell> values;
    values.reserve(partition_key_.size() + clustering.size() + more);
    if (partition_key_.size() == 1) {
        values.emplace_back(copy_of(partition));
    } else if (auto parts = cql::split_partition_key(partition, partition_key_.size())) {
        for (const auto part : parts.value()) values.emplace_back(copy_of(part));
    }
    for (const auto& value : clustering) values.emplace_back(value);
    return values;
}

std::string TableShape::between(const RowKey& first, const RowKey& last, std::size_t differing,
                                std::vector<cql::Cell>& values) const {
    std::string text;
    for (std::size_t i = 0; i < differing; ++i) {
        text += fmt::format(" AND {} = ?", sync::quoted(clustering_[i]));
        values.emplace_back(first.clustering[i]);
    }
    const auto& column = clustering_[differing];
    values.emplace_back((column.descending ? last : first).clustering[differing]);
    values.emplace_back((column.descending ? first : last).clustering[differing]);
    return text + fmt::format(" AND {0} >= ? AND {0} <= ?", sync::quoted(column));
}

bool TableShape::in_scope(const cql::Row& row) const {
    if (tenant_in_ == TenantIn::nothing) return true;
    const auto cell = tenant_in_ == TenantIn::columns ? row[tenant_name_] : row[tenant_at_];
    return (cell.has_value() && tenants_.contains(copy_of(routing::tenant_prefix(cell.bytes(), separator_)))) !=
           excludes_tenants_;
}

Bytes TableShape::tenant_of(BytesView partition) const {
    const auto key = key_values(partition, {});
    if (tenant_at_ >= key.size() || !key[tenant_at_]) return {};
    return copy_of(routing::tenant_prefix(*key[tenant_at_], separator_));
}

bool TableShape::is_foreign(BytesView partition, const std::vector<Bytes>& clustering) const {
    if (partition.empty() || tenant_in_ == TenantIn::nothing || tenant_in_ == TenantIn::columns) return false;
    const auto key = key_values(partition, clustering);
    return tenant_at_ < key.size() && key[tenant_at_] &&
           !selects_tenant(copy_of(routing::tenant_prefix(*key[tenant_at_], separator_)));
}

Status TableShape::decode_column(const cql::Row& row, std::size_t& at, std::size_t column, ElementTimes times,
                                 std::int64_t now_seconds, RowImage& out) const {
    const auto& type = *columns_[column].type;
    const auto cell = row[at++];
    if (type.is_counter()) {
        if (!cell.is_null()) out.wholes.push_back({column, copy_of(cell.bytes()), {}});
        return ok();
    }
    if (!type.is_multi_cell()) {
        const auto written = row[at++];
        const auto ttl = row[at++];
        if (cell.is_null()) return ok();
        CellImage image{column, false, {}, copy_of(cell.bytes()), std::nullopt, 0};
        if (!written.is_null()) {
            TRY(image.written, cql::decode_bigint(written.bytes()));
        }
        if (!ttl.is_null()) {
            TRY(const auto left, cql::decode_int(ttl.bytes()));
            image.expires = now_seconds + left;
        }
        out.cells.push_back(std::move(image));
        return ok();
    }

    std::vector<std::optional<std::int64_t>> written, ttls;
    if (times == ElementTimes::shown) {
        TRY(written, decode_times(row[at++]));
        TRY(ttls, decode_times(row[at++]));
    }
    if (cell.is_null()) return ok();
    const auto expires_of = [&](std::size_t n) { return n < ttls.size() && ttls[n] ? now_seconds + *ttls[n] : 0; };
    if (type.kind == cql::TypeKind::list) {
        WholeImage whole{column, copy_of(cell.bytes()), {}};
        for (std::size_t n = 0; n < written.size() && written[n]; ++n)
            whole.times.push_back({*written[n], expires_of(n)});
        if (whole.times.size() != written.size()) whole.times.clear();
        out.wholes.push_back(std::move(whole));
        return ok();
    }
    const auto first = out.cells.size();
    cql::Elements elements(type, cell.bytes());
    for (cql::Element element;;) {
        TRY(const bool more, elements.next(element));
        if (!more) break;
        const auto n = type.kind == cql::TypeKind::map ? element.index / 2 : element.index;
        if (type.kind == cql::TypeKind::map && element.index % 2 == 1) {
            out.cells.back().value = copy_of(element.value.bytes());
            continue;
        }
        CellImage image{column, true, {}, {}, std::nullopt, expires_of(n)};
        if (n < written.size()) image.written = written[n];
        if (type.kind == cql::TypeKind::udt) {
            if (element.value.is_null()) continue;
            image.element = cql::encode_smallint(static_cast<std::int16_t>(n));
            image.value = copy_of(element.value.bytes());
        } else {
            image.element = copy_of(element.value.bytes());
        }
        out.cells.push_back(std::move(image));
    }
    // Servers send them sorted; merging two images relies on it.
    if (type.kind != cql::TypeKind::udt) {
        std::stable_sort(out.cells.begin() + static_cast<std::ptrdiff_t>(first), out.cells.end(),
                         [&](const CellImage& a, const CellImage& b) {
                             return cql::compare_values(*type.elements[0], a.element, b.element) < 0;
                         });
    }
    return ok();
}

Status TableShape::Decoder::page(const cql::Rows& rows, std::int64_t now_seconds, std::vector<RowItem>& out) {
    const auto& shape = *shape_;
    TRY(shape.check_columns(rows, times_));
    const auto keys = shape.partition_key_.size();
    std::vector<BytesView> components(keys);
    Bytes partition;
    out.reserve(out.size() + rows.size());
    for (const auto row : rows) {
        for (std::size_t i = 0; i < keys; ++i) components[i] = row[i].bytes();
        partition.clear();
        TRY(cql::append_partition_key(components, partition));
        if (!have_partition_ || partition != partition_) {
            std::swap(partition_, partition);
            token_ = cql::murmur3_token(partition_);
            cleaned_at_ = shape.cleaned_at(components);
            have_partition_ = true;
            statics_done_ = false;
        }

        // A partition with nothing but statics is one row whose clustering columns are null.
        const bool only_statics = !shape.clustering_.empty() && row[keys].is_null();
        // Statics belong to the partition, not to a row. Where the tenant is in the rows, those of a partition that has
        // no row belong to nobody and go with everybody.
        const bool nobodys = only_statics && (shape.tenant_in_ == TenantIn::clustering ||
                                              (shape.tenant_in_ == TenantIn::columns && !shape.tenant_is_static_));
        if (which_ == Rows::of_scope && !nobodys && !shape.in_scope(row)) {
            for (std::size_t i = 0; i < rows.columns().size(); ++i)
                foreign_bytes_ += sizeof(std::int32_t) + (row[i].has_value() ? row[i].bytes().size() : 0);
            continue;
        }

        RowItem item;
        item.key.partition = partition_;
        item.key.token = token_;
        RowItem statics;
        if (shape.has_statics_) statics.key = item.key;
        statics.key.is_static = true;
        if (!only_statics) {
            item.key.clustering.reserve(shape.clustering_.size());
            for (std::size_t i = 0; i < shape.clustering_.size(); ++i) {
                const auto value = row[keys + i];
                if (value.is_null()) {
                    return fail(
                        Errc::conflict,
                        fmt::format(
                            "{}: the row {} has no value for {}. COMPACT STORAGE allows that, but no WHERE clause can "
                            "select the row. Write it again with a value in that column. Delete the original with "
                            "`AND {} < LOWEST VALUE`, because a DELETE without that also removes the new row",
                            shape.name_, shape.key_text(item.key), shape.clustering_[i].name,
                            shape.clustering_[i].name));
                }
                item.key.clustering.push_back(copy_of(value.bytes()));
            }
        }
        item.image.cells.reserve(std::min(shape.columns_.size(), kUsualCells));
        auto at = keys + shape.clustering_.size();
        for (std::size_t column = 0; column < shape.columns_.size(); ++column) {
            const bool is_static = shape.columns_[column].kind == cql::ColumnKind::static_;
            TRY(shape.decode_column(row, at, column, times_, now_seconds, is_static ? statics.image : item.image));
        }
        if (cleaned_at_) {
            raise_above(*cleaned_at_, statics.image);
            raise_above(*cleaned_at_, item.image);
        }
        if (!statics_done_ && !(statics.image == RowImage{})) out.push_back(std::move(statics));
        statics_done_ = true;
        if (!only_statics && which_ != Rows::statics) out.push_back(std::move(item));
    }
    return ok();
}

Result<RowKey> TableShape::key_of(const cql::Row& row) const {
    RowKey key;
    const auto keys = partition_key_.size();
    std::vector<BytesView> components(keys);
    for (std::size_t i = 0; i < keys; ++i) components[i] = row[i].bytes();
    TRY(cql::append_partition_key(components, key.partition));
    key.token = cql::murmur3_token(key.partition);
    for (std::size_t i = 0; i < clustering_.size() && row[keys + i].has_value(); ++i)
        key.clustering.push_back(copy_of(row[keys + i].bytes()));
    return key;
}

std::weak_ordering TableShape::compare(const RowKey& a, const RowKey& b) const {
    if (const auto order = a.token <=> b.token; order != 0) return order;
    if (a.partition != b.partition) return a.partition <=> b.partition;
    if (a.is_static != b.is_static) return a.is_static ? std::weak_ordering::less : std::weak_ordering::greater;
    for (std::size_t i = 0; i < std::min(a.clustering.size(), b.clustering.size()); ++i) {
        if (a.clustering[i] == b.clustering[i]) continue;
        const auto order = cql::compare_values(*clustering_[i].type, a.clustering[i], b.clustering[i]);
        if (order != 0) return clustering_[i].descending ? 0 <=> order : order;
    }
    return std::weak_ordering::equivalent;
}

std::string TableShape::key_text(const RowKey& key) const {
    std::string out;
    const auto add = [&](const cql::ColumnDef& column, BytesView value) {
        const auto literal = cql::to_literal(*column.type, value);
        out += fmt::format("{}{}={}", out.empty() ? "" : ", ", column.name,
                           literal ? literal.value() : cql::to_text(*column.type, value));
    };
    if (const auto parts = cql::split_partition_key(key.partition, partition_key_.size())) {
        for (std::size_t i = 0; i < parts.value().size(); ++i) add(partition_key_[i], parts.value()[i]);
    }
    for (std::size_t i = 0; i < key.clustering.size(); ++i) add(clustering_[i], key.clustering[i]);
    return out;
}

const cql::DataType& TableShape::value_type(const CellImage& cell) const {
    const auto& type = *columns_[cell.column].type;
    if (!cell.is_element) return type;
    return type.kind == cql::TypeKind::udt ? *type.elements[cell.field()] : *type.elements.back();
}

std::string TableShape::cell_name(const CellImage& cell) const {
    const auto& column = columns_[cell.column];
    if (!cell.is_element) return column.name;
    const auto& type = *column.type;
    if (type.kind == cql::TypeKind::udt) return column.name + "." + type.field_names[cell.field()];
    return fmt::format("{}[{}]", column.name, cql::to_text(*type.elements[0], BytesView(cell.element)));
}

std::string value_text(const cql::DataType& type, BytesView value) {
    // A megabyte of blob helps nobody.
    constexpr std::size_t kLongest = 200;
    auto literal = cql::to_literal(type, value);
    auto text = literal ? std::move(literal).value() : cql::to_text(type, value);
    std::size_t end = 0;
    while (end < std::min(text.size(), kLongest)) end += code_point_at(text, end).length;
    return end < text.size() ? text.substr(0, end) + "…" : text;
}

std::string TableShape::cell_text(const CellImage& cell) const {
    const bool is_of_set = cell.is_element && columns_[cell.column].type->kind == cql::TypeKind::set;
    auto out = is_of_set ? "present" : value_text(value_type(cell), cell.value);
    if (cell.written) out += fmt::format(" written {}", *cell.written);
    if (cell.expires != 0) out += fmt::format(" expires {}", cell.expires);
    return out;
}

}  // namespace penumbra::sync
