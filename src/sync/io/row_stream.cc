#include "sync/io/row_stream.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/capacities.h"
#include "cql/types/elements.h"
#include "cql/types/token.h"
#include "sync/io/partition_sizes.h"

namespace penumbra::sync {

namespace {

/// Times that one row is not answered in time while others are, before it is looked for in smaller pieces.
constexpr int kPatience = 3;
/// Texts can be divided for ever: a run of tombstones under one value of several clustering columns, say.
constexpr int kDeepest = 64;

const Error kStaticsBehindTombstones(
    Errc::unsupported,
    "its static columns, if any, cannot be read: the partition has no live row and too many tombstones");

}  // namespace

/// All replicas agree on a partition key, so a stale one cannot hide a row from this filter.
bool can_filter(const GuardedSession& session, const TableShape& shape) {
    if (!shape.has_tenant_filter() || session.is_scylla() || major_release(session) < 4) return false;
    // The server would read an index in place of the table, and an index can lack rows.
    const auto schema = session.schema();
    const auto* table = schema ? schema->table(shape.table().keyspace, shape.table().name) : nullptr;
    return table != nullptr && table->indexes.empty();
}

bool may_have_large_pages(const GuardedSession& session, const TableShape& shape) {
    const auto has_any_size = [](const cql::ColumnDef& column) {
        return !column.type->is_counter() && cql::fixed_size(*column.type) == 0;
    };
    return std::ranges::any_of(shape.columns(), has_any_size) && !session.is_scylla();
}

std::string_view scan_suffix(const GuardedSession& session) {
    return session.is_scylla() ? " BYPASS CACHE" : "";
}

// ---- what is asked

RowStream::Piece RowStream::piece(const Piece* parent, TokenRange tokens, Bytes partition,
                                  ClusteringSlice slice) const {
    Piece piece;
    piece.tokens = tokens;
    piece.partition = std::move(partition);
    piece.slice = std::move(slice);
    piece.decoder = parent ? parent->decoder : std::make_shared<TableShape::Decoder>(shape_, from_->times());
    piece.statics_came = parent && parent->statics_came;
    if (!piece.partition.empty()) {
        piece.text = shape_->select_partition(from_->times()) + piece.slice.conditions(*shape_);
        piece.values = shape_->key_values(piece.partition, {});
    } else {
        const bool filters = filters_on_server_ && piece.slice.is_whole();
        auto suffix = filters ? shape_->tenant_filter(tokens) : piece.slice.conditions(*shape_);
        if (filters || !piece.slice.is_whole()) suffix += " ALLOW FILTERING";
        piece.text = shape_->select_range(tokens, from_->times(), suffix + std::string(scan_suffix(from_->session())));
        piece.values = shape_->range_values(tokens);
        if (filters) piece.values.emplace_back(shape_->only_tenant());
    }
    piece.slice.append_values(piece.values);
    return piece;
}

/// A ScyllaDB ends each page at a megabyte by itself. On Cassandra, PER PARTITION LIMIT is no way out: with it the
/// coordinator asks each replica again for the end of each partition (ShortReadRowsProtection).
bool RowStream::may_meet_large_rows(const Piece& piece) const {
    return piece.partition.empty() && piece.slice.is_whole() && !shape_->clustering().empty() &&
           !has_small_partitions_.value_or(false) && may_have_large_pages(from_->session(), *shape_);
}

RowStream RowStream::over_range(ShapePtr shape, Requester& from, const TokenRange& range, std::int32_t page_size,
                                Filter filter) {
    RowStream stream(std::move(shape), from, page_size);
    stream.range_ = range;
    stream.filters_on_server_ = filter == Filter::on_server && can_filter(from.session(), *stream.shape_);
    stream.pieces_.push_back(stream.piece(nullptr, range, {}, {}));
    return stream;
}

RowStream RowStream::over_partition(ShapePtr shape, Requester& from, Bytes partition, std::int32_t page_size) {
    RowStream stream(std::move(shape), from, page_size);
    const auto tokens = TokenRange::of(cql::murmur3_token(partition));
    stream.pieces_.push_back(stream.piece(nullptr, tokens, std::move(partition), {}));
    return stream;
}

RowStream RowStream::behind_row(ShapePtr shape, Requester& from, const RowKey& last, std::int32_t page_size) {
    RowStream stream(std::move(shape), from, page_size);
    for (auto& slice : ClusteringSlice().behind(*stream.shape_, last.clustering)) {
        stream.pieces_.push_back(stream.piece(nullptr, TokenRange::of(last.token), last.partition, std::move(slice)));
        stream.pieces_.back().statics_came = true;
    }
    return stream;
}

RowStream RowStream::over_row(ShapePtr shape, Requester& from, const RowKey& key) {
    using enum TableShape::Decoder::Rows;
    RowStream stream(shape, from, 0);
    stream.is_one_row_ = true;
    Piece piece;
    piece.tokens = TokenRange::of(key.token);
    piece.partition = key.partition;
    piece.text = shape->select_row(key.is_static, from.times());
    piece.values = shape->key_values(key.partition, key.clustering);
    piece.decoder = std::make_shared<TableShape::Decoder>(shape, from.times(), key.is_static ? statics : of_scope);
    stream.pieces_.push_back(std::move(piece));
    return stream;
}

// ---- what came

Task<Result<bool>> RowStream::fill() {
    while (needs_page()) {
        AWAIT_OK(read_page(size_.rows()));
    }
    co_return has_row();
}

bool RowStream::needs_page() {
    while (!has_row()) {
        rows_.clear();
        next_ = 0;
        if (pieces_.empty()) return false;
        const auto& piece = pieces_.front();
        if (piece.only_statics) {
            const bool came = seen_ && seen_->token == piece.tokens.end;
            if (!came) holes_.push_back({piece.tokens, piece.partition, {}, kStaticsBehindTombstones});
            pieces_.pop_front();
            continue;
        }
        return true;
    }
    return false;
}

Task<Status> RowStream::read_page(std::int32_t max_rows) {
    // A short range is not worth the question, and Cassandra 3 has no answer.
    const auto is_long = std::cmp_greater(std::min(size_.rows(), max_rows), capacities().scan_rows_per_partition);
    if (!has_small_partitions_ && is_long && may_meet_large_rows(pieces_.front()) &&
        major_release(from_->session()) >= 4)
        has_small_partitions_ = co_await has_small_partitions(from_, shape_, range_);
    const auto is_careful = may_meet_large_rows(pieces_.front());
    const auto at_once = is_careful ? static_cast<std::int32_t>(capacities().scan_rows_per_partition) : max_rows;
    page_bytes_ = 0;
    for (auto left = std::min(size_.rows(), max_rows);;) {
        const auto& piece = pieces_.front();
        const auto rows = std::min({left, at_once, size_.rows()});
        auto page = is_one_row_ ? from_->read(piece.text, piece.values, {}, 0)
                                : from_->read_page(piece.text, piece.values, piece.paging_state, rows);
        const auto began = Shard::here().clock().now();
        auto read = co_await std::move(page);
        from_->report().read_time += Shard::here().clock().now() - began;
        if (!read) co_return ask_for_less(std::move(read.error()));
        CO_TRY(const auto rest, take_rows(read.value()));
        if (rest == Rest::in_long_partition) co_await single_out_partition();
        left -= rows;
        if (rest != Rest::more || !is_careful || left <= 0 || page_bytes_ >= PageSize::kWantedBytes / 2) co_return ok();
    }
}

Result<RowStream::Rest> RowStream::take_rows(const cql::Rows& rows) {
    auto& piece = pieces_.front();
    TRY(piece.decoder->page(rows, wall_seconds(), rows_));
    from_->report().foreign_bytes += piece.decoder->take_foreign_bytes();
    page_bytes_ += rows.byte_count();
    if (piece.statics_came) std::erase_if(rows_, [](const RowItem& item) { return item.key.is_static; });
    size_.came(rows.size(), rows.byte_count());
    from_->page_rows(shape_->cql_name()) = size_.rows();
    piece.paging_state = rows.paging_state().value_or(Bytes{});
    bool is_long_partition = false;
    if (!rows.empty()) {
        TRY(seen_, shape_->key_of(rows[rows.size() - 1]));
        is_long_partition = piece.last && piece.last->partition == seen_->partition &&
                            rows.size() >= capacities().scan_rows_per_partition && may_meet_large_rows(piece);
        piece.last = seen_;
        for (auto& hole : holes_) {
            if (hole.partition.empty() && hole.tokens.contains(seen_->token)) hole.partition = seen_->partition;
        }
    }
    if (!piece.paging_state.empty()) return is_long_partition ? Rest::in_long_partition : Rest::more;
    pieces_.pop_front();
    return Rest::none;
}

Task<void> RowStream::single_out_partition() {
    const auto tokens = TokenRange::of(pieces_.front().last->token);
    // The rest of the range begins behind the token, which another partition may share.
    const auto keys = co_await from_->read_page(shape_->select_keys(tokens, {}), shape_->range_values(tokens), {}, 0);
    // The range can go on as it is, and its next request meets any lasting failure.
    if (!keys || keys.value().size() != 1) co_return;
    const auto rest = divide(pieces_.front());
    pieces_.pop_front();
    pieces_.insert(pieces_.begin(), rest.begin(), rest.end());
}

// ---- what does not come

Status RowStream::ask_for_less(Error why) {
    // A guardrail can forbid ALLOW FILTERING.
    if (classify(why) == Failure::refused && std::exchange(filters_on_server_, false)) {
        ++from_->report().filters_refused;
        const auto whole = std::move(pieces_.front());
        pieces_.pop_front();
        const auto rest =
            whole.last ? divide(whole) : std::vector{piece(&whole, whole.tokens, whole.partition, whole.slice)};
        pieces_.insert(pieces_.begin(), rest.begin(), rest.end());
        return ok();
    }
    if (is_one_row_ || (!replicas_fail(why) && !is_late(why)))
        return fail(std::move(why).in("reading " + shape_->cql_name()));
    if (size_.shrink()) return ok();
    filters_on_server_ = false;  // for the smaller pieces
    if (is_late(why) && ++pieces_.front().late < kPatience) return ok();
    const auto whole = std::move(pieces_.front());
    pieces_.pop_front();
    auto parts = divide(whole);
    if (parts.empty() && !whole.last) holes_.push_back({whole.tokens, whole.partition, whole.slice, std::move(why)});
    pieces_.insert(pieces_.begin(), std::make_move_iterator(parts.begin()), std::make_move_iterator(parts.end()));
    return ok();
}

std::vector<RowStream::Piece> RowStream::divide(const Piece& whole) const {
    std::vector<Piece> parts;
    if (whole.last) {
        // What is behind the last row that came, first of its own partition.
        const auto& last = *whole.last;
        for (auto& slice : whole.slice.behind(*shape_, last.clustering))
            parts.push_back(piece(&whole, TokenRange::of(last.token), last.partition, std::move(slice)));
        if (whole.partition.empty() && last.token < whole.tokens.end)
            parts.push_back(piece(&whole, {last.token, whole.tokens.end}, {}, {}));
        return parts;
    }
    if (whole.depth == kDeepest) return parts;
    if (whole.tokens != TokenRange::of(whole.tokens.end)) {
        for (const auto& tokens : cut(whole.tokens, kPieces)) parts.push_back(piece(&whole, tokens, {}, {}));
    } else {
        for (auto& slice : whole.slice.divide(*shape_, kPieces))
            parts.push_back(piece(&whole, whole.tokens, whole.partition, std::move(slice)));
        // A SELECT by clustering columns shows them with a row only.
        if (whole.slice.is_whole() && shape_->has_statics() && !parts.empty()) {
            parts.push_back(piece(&whole, whole.tokens, whole.partition, {}));
            parts.back().only_statics = true;
        }
    }
    for (auto& part : parts) part.depth = whole.depth + 1;
    return parts;
}

bool RowStream::has_hole_at(cql::Token token) const {
    return std::ranges::any_of(holes_, [&](const Hole& hole) { return hole.tokens.contains(token); });
}

Task<Status> read_row(ShapePtr shape, Requester* from, const RowKey* key, std::optional<RowImage>* into,
                      std::optional<cql::Consistency> level) {
    auto text = shape->select_row(key->is_static, from->times());
    auto values = shape->key_values(key->partition, key->clustering);
    auto read = co_await from->read(std::move(text), std::move(values), {}, 0, level);
    if (!read) co_return fail(std::move(read.error()).in("reading a row of " + shape->cql_name()));
    std::vector<RowItem> items;
    TableShape::Decoder decoder(shape, from->times(), TableShape::Decoder::Rows::all);
    CO_TRY(decoder.page(read.value(), wall_seconds(), items));
    into->reset();
    for (auto& item : items) {
        if (item.key.is_static == key->is_static) *into = std::move(item.image);
    }
    co_return ok();
}

}  // namespace penumbra::sync
