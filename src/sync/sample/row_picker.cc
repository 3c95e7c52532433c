#include "sync/sample/row_picker.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

#include <fmt/format.h>

#include "cql/types/token.h"

namespace penumbra::sync {

namespace {

/// In points. An empty table is read too.
constexpr std::size_t kListingCost = 1;
constexpr std::size_t kKeysPerRequest = LoadedRows::kLeast;
/// A regular sample runs at any load and has no deadline. The server holds a whole row for each key.
constexpr std::size_t kKeysPerPacedRequest = 4;
/// A cluster that loads fewer rows at a time could not list several keys at each point before the sample's deadline.
constexpr std::size_t kRowsForSeveralKeys = 64;

/// The ring, cut at evenly spaced tokens. The first is at `offset` times their distance.
std::vector<TokenRange> spread(std::size_t points, double offset) {
    const auto strata = cut(TokenRange(), points);
    std::vector<TokenRange> ranges(1);
    for (const auto& stratum : strata) {
        const auto point = prefix_of(stratum, offset / static_cast<double>(points)).end;
        if (point == cql::kMaxToken) break;
        ranges.back().end = point;
        ranges.push_back({point, cql::kMaxToken});
    }
    return ranges;
}

bool is_in_partition_key(const cql::ColumnDef* column) {
    return column != nullptr && column->kind == cql::ColumnKind::partition_key;
}

std::int64_t first_write(const RowOutline& outline) {
    std::int64_t first = INT64_MAX;
    for (const auto written : outline.written) first = std::min(first, written.value_or(INT64_MAX));
    return first;
}

/// A replica that has lost its rows gets those cells back that clients keep writing. The partition's other end may be
/// older.
Task<void> prefer_older_end(SampleReader* reader, ShapePtr shape, const OutlineQueries* queries, PickedRow* row) {
    if (shape->clustering().empty()) co_return;
    const auto partition = row->outline.key.partition;
    const auto rows =
        co_await reader->seek(row->side, Seek::greatest, queries->select_end(OutlineQueries::End::greatest),
                              shape->key_values(partition, {}));
    if (!rows) co_return;  // The row that was picked is a sample too.
    const auto decoded = queries->decode(rows.value(), partition);
    if (!decoded) co_return;
    const auto& last = decoded.value();
    if (last && last->has_times() && !last->expires_soon && last->tenant == row->outline.tenant &&
        first_write(*last) < first_write(row->outline))
        row->outline = *last;
}

}  // namespace

double TableMemory::partitions() const {
    double most = 0;
    for (const auto& [keys, share] : densities) most = std::max(most, share > 0 ? keys / share : 0);
    return most;
}

RowPicker::RowPicker(const WatchedClusters& clusters, SamplePass& pass, SampleReader& reader, ShapePtr shape)
    : clusters_(clusters),
      pass_(pass),
      reader_(reader),
      shape_(std::move(shape)),
      name_(shape_->table().keyspace, shape_->table().name),
      routes_(pass.router->table(name_.first, name_.second)),
      tenant_(routes_.depends_on_tenant() ? routes_.tenant_column() : nullptr),
      queries_(shape_, is_in_partition_key(tenant_) ? nullptr : tenant_) {}

bool RowPicker::is_sampled(const routing::Route& route, cql::Token token) const {
    const auto scope = pass_.scopes.find(route.scope);
    return scope != pass_.scopes.end() && scope->second.primary == routing::primary_of(route.phase) &&
           is_proven(scope->second, name_, token);
}

const routing::Route* RowPicker::route_of(const Bytes& partition) const {
    if (tenant_ == nullptr) return &routes_.others();
    if (!is_in_partition_key(tenant_)) return nullptr;
    const auto key = shape_->key_values(partition, {});
    const auto at = static_cast<std::size_t>(tenant_->position);
    return at < key.size() ? &routes_.of_tenant(cql::view_of(key[at]).bytes()) : nullptr;
}

bool RowPicker::may_be_sampled(const PartitionKey& partition) const {
    const auto* route = route_of(partition.key);
    return route == nullptr || is_sampled(*route, partition.token);
}

std::optional<RowPicker::Partitions> RowPicker::named_partitions() {
    if (!is_in_partition_key(tenant_) || shape_->partition_key().size() > 1 || pass_.tenants.empty() ||
        pass_.scopes.contains(routes_.others().scope) ||
        !pass_.router->tenant_column().of(shape_->table()).separator.empty())
        return std::nullopt;
    Partitions partitions;
    const std::size_t first = pass_.random();
    for (std::size_t i = 0; i < pass_.tenants.size() && partitions.size() < pass_.points; ++i) {
        auto key = shape_->partition_of_tenant(*pass_.tenants[(first + i) % pass_.tenants.size()]);
        if (!key) continue;  // no row has this tenant
        const PartitionKey partition{cql::murmur3_token(key.value()), key.value()};
        if (may_be_sampled(partition)) partitions[partition] = {true, true};
    }
    return partitions;
}

Task<Result<std::vector<PartitionKey>>> RowPicker::list(routing::Side side, TokenRange range, std::size_t limit,
                                                        TableMemory* memory) {
    KeyPage page{range, {}};
    while (page.keys.size() < limit && page.range.start < page.range.end) {
        const auto listed = page.keys.size();
        const auto asked = std::min(limit - listed, pass_.reads.is_paced ? kKeysPerPacedRequest : kKeysPerRequest);
        auto text = shape_->select_keys(page.range, fmt::format(" LIMIT {}{}", asked, scan_suffix(clusters_.of(side))));
        auto values = shape_->range_values(page.range);
        AWAIT_VALUE(const auto rows, reader_.seek(side, Seek::keys, std::move(text), std::move(values), asked));
        CO_TRY(append_keys(*shape_, rows, page));
        if (page.keys.size() < listed + asked) break;
        page.range.start = page.keys.back().token;
    }
    if (memory != nullptr) {
        constexpr double kDecay = 0.99;
        if (page.keys.size() >= limit) range.end = page.keys.back().token;
        auto& density = memory->densities[static_cast<std::size_t>(side)];
        density = {kDecay * density.keys + static_cast<double>(page.keys.size()),
                   kDecay * density.share + ring_share(range)};
    }
    co_return std::move(page.keys);
}

Task<std::size_t> RowPicker::keys_per_point(routing::Side side) {
    if (tenant_ == nullptr || pass_.keys_per_point == 1) co_return 1;
    if (clusters_.of(side).is_scylla()) co_return pass_.keys_per_point;
    const auto& loaded = reader_.loaded(side);
    const TokenRange ring;
    for (int listings = 0; listings < 2 && loaded.limit() < kRowsForSeveralKeys; ++listings) {
        const auto keys = co_await list(side, ring, loaded.needs_one_row() ? 1 : kKeysPerRequest);
        if (!keys) break;  // The points meet the same failure, and report it.
    }
    co_return loaded.limit() < kRowsForSeveralKeys ? 1 : pass_.keys_per_point;
}

Task<Status> RowPicker::list_ring(routing::Side side, std::vector<TokenRange> ranges, TableMemory* memory,
                                  Partitions* into) {
    const auto at = static_cast<std::size_t>(side);
    const auto may_take = [this](const PartitionKey& key) { return may_be_sampled(key); };
    auto& min_partitions = memory->min_partitions[at];
    const auto before_points = ranges.front();
    if (ranges.size() > 1) ranges.erase(ranges.begin());
    // The primary's keys show what the shadow lacks. A few of the shadow's show a primary that has lost its table.
    constexpr std::size_t kShadowStride = 8;
    const bool is_thinned = tenant_ == nullptr && side != routing::primary_of(routes_.others().phase);
    if (is_thinned) {
        const auto stride = std::clamp<std::size_t>(ranges.size() / 3, 1, kShadowStride);
        const auto all = std::exchange(ranges, {});
        for (std::size_t i = 0; i < all.size(); i += stride) ranges.push_back(all[i]);
    }
    const auto points = ranges.size();
    if (is_thinned || memory->listed[at] <= points) memory->listed[at] = is_thinned ? 0 : SIZE_MAX;
    if (pass_.lost_token) ranges.insert(ranges.begin(), {TokenRange::of(*pass_.lost_token).start, cql::kMaxToken});
    // One listing covers a small table. It fails if any range is unavailable, and the others are then read singly.
    if (min_partitions <= points) {
        const TokenRange ring;
        const auto keys = co_await list(side, ring, points + 1, memory);
        if (keys) min_partitions = keys.value().size();
        if (keys && min_partitions <= points) {
            if (!is_thinned) memory->listed[at] = std::max(min_partitions, kListingCost);
            for (const auto& key : keys.value()) {
                if (may_take(key)) (*into)[key][at] = true;
            }
            co_return ok();
        }
    }
    std::vector<Task<Result<std::vector<PartitionKey>>>> reads;
    reads.reserve(ranges.size());
    const auto limit = co_await keys_per_point(side);
    for (const auto& range : ranges) reads.push_back(list(side, range, limit, memory));
    auto pages = co_await when_all(std::move(reads));
    // The ring goes on at its start.
    if (pages.back() && pages.back().value().empty() && before_points.start < before_points.end) {
        auto page = co_await list(side, before_points, limit, memory);
        pages.back() = std::move(page);
    }
    std::size_t failed = 0, filled = 0;
    for (const auto& page : pages) {
        failed += page || replicas_fail(page.error()) ? 0 : 1;
        if (!page || page.value().empty()) continue;
        ++filled;
        const auto key = std::ranges::find_if(page.value(), may_take);
        if (key != page.value().end()) (*into)[*key][at] = true;
    }
    if (2 * filled < pages.size()) min_partitions = filled;
    if (failed == pages.size()) co_return fail(pages.front().error().in(std::string(routing::to_string(side))));
    co_return ok();
}

Task<Result<std::vector<PickedRow>>> RowPicker::pick(TableMemory* memory) {
    reader_.continue_history(&memory->seeks);
    auto partitions = named_partitions();
    if (partitions) memory->densities.fill({static_cast<double>(pass_.tenants.size()), 1});
    if (!partitions) {
        partitions.emplace();
        // Steps of the golden ratio put the points of each sample into the widest gaps of those before.
        auto offset = std::uniform_real_distribution(0.0, 1.0)(pass_.random);
        if (pass_.reads.is_paced) {
            offset = std::fmod(memory->offset.value_or(offset) + std::numbers::phi, 1.0);
            memory->offset = offset;
        }
        const auto ranges = spread(pass_.points, offset);
        std::vector<Task<Status>> listings;
        listings.reserve(routing::kSides.size());
        for (const auto side : routing::kSides) listings.push_back(list_ring(side, ranges, memory, &*partitions));
        AWAIT_OK(all_succeed(std::move(listings)));
        // Only a sample of all scopes replaces them.
        auto rare = pass_.reads.is_paced ? std::exchange(memory->rare, {}) : memory->rare;
        for (const auto& [key, is_listed] : *partitions) {
            if (pass_.reads.is_paced && tenant_ != nullptr &&
                !is_listed[static_cast<std::size_t>(routing::Side::source)])
                memory->rare.push_back(key);
        }
        std::erase_if(rare, [this](const PartitionKey& key) { return !may_be_sampled(key); });
        std::ranges::shuffle(rare, pass_.random);
        for (const auto& key : std::span(rare).first(std::min(rare.size(), pass_.points)))
            (*partitions)[key] = {true, true};
    }
    const auto points_of_each = pass_.points / std::max<std::size_t>(partitions->size(), 1);
    const auto rows_of_each = std::clamp<std::size_t>(points_of_each, 1, pass_.rows_per_partition);
    co_return co_await rows_of(std::move(*partitions), rows_of_each);
}

Task<std::vector<PickedRow>> RowPicker::neighbours_of(const PickedRow* row) {
    constexpr std::size_t kNeighbours = 4;
    const auto limit = kNeighbours * (tenant_ ? pass_.keys_per_point : 1);
    const auto token = row->outline.key.token;
    const TokenRange ahead{token, cql::kMaxToken};
    const auto after = co_await list(row->side, ahead, limit);
    auto keys = after ? after.value() : std::vector<PartitionKey>();
    // A listing only goes forward, so the keys after the row tell how far back to begin.
    const auto width = ring_share({token, keys.size() < limit ? cql::kMaxToken : keys.back().token});
    const TokenRange below{cql::kMinToken, token};
    const auto skipped = ring_share(below) - 2 * width;
    const TokenRange behind{skipped > 0 ? prefix_of(below, skipped).end : cql::kMinToken, token};
    if (behind.start < behind.end) {
        const auto before = co_await list(row->side, behind, 4 * limit);
        if (before) keys.insert(keys.end(), before.value().begin(), before.value().end());
    }
    Partitions partitions;
    for (const auto& key : keys) {
        if (key.token != token && may_be_sampled(key)) partitions[key][static_cast<std::size_t>(row->side)] = true;
    }
    co_return co_await rows_of(std::move(partitions), 1);
}

Task<std::vector<PickedRow>> RowPicker::rows_of(Partitions partitions, std::size_t rows_of_each) {
    std::vector<PickedRow> rows;
    std::vector<Task<Status>> reads;
    reads.reserve(partitions.size());
    for (const auto& partition : partitions) reads.push_back(add_rows(&partition, rows_of_each, &rows));
    // A partition that cannot be read is left out. SampleReader::health() tells if many reads were late.
    co_await when_all(std::move(reads));
    co_return rows;
}

Task<Status> RowPicker::add_rows(const Partitions::value_type* partition, std::size_t count,
                                 std::vector<PickedRow>* into) {
    const auto* known = route_of(partition->first.key);
    const auto first = known ? routing::primary_of(known->phase) : routing::Side::source;
    const std::array sides{first, routing::other(first)};
    for (const auto side : sides) {
        // The primary is asked even if only the shadow has listed the partition. Its row shows what the shadow lacks.
        if (side != first && !partition->second[static_cast<std::size_t>(side)]) continue;
        AWAIT_VALUE(auto outline, read_end(side, &partition->first.key));
        if (!outline) continue;
        const auto& route = known ? *known : routes_.of_tenant(outline->tenant);
        if (!is_sampled(route, outline->key.token)) continue;
        if (outline->expires_soon) break;
        const PickedRow end{std::move(*outline), side, route};
        auto row = end;
        if (row.outline.has_times() && first_write(row.outline) > pass_.scopes.at(route.scope).shadow_since)
            co_await prefer_older_end(&reader_, shape_, &queries_, &row);
        into->push_back(std::move(row));
        AWAIT_OK(add_rows_after(end, count - 1, into));
        break;
    }
    co_return ok();
}

/// The server loads the values of each row, so a read asks for only one.
Task<Status> RowPicker::add_rows_after(PickedRow row, std::size_t count, std::vector<PickedRow>* into) {
    const auto first = row.outline;
    for (; count > 0 && !row.outline.key.clustering.empty(); --count) {
        const std::vector<Bytes> after(1, row.outline.key.clustering.front());
        auto values = shape_->key_values(first.key.partition, after);
        AWAIT_VALUE(const auto rows, reader_.seek(row.side, Seek::next, queries_.select_next(), std::move(values)));
        CO_TRY(auto next, queries_.decode(rows, first.key.partition));
        if (!next) break;
        row.outline = std::move(*next);
        if (!row.outline.expires_soon && row.outline.tenant == first.tenant) into->push_back(row);
    }
    co_return ok();
}

Task<Result<std::optional<RowOutline>>> RowPicker::read_end(routing::Side side, const Bytes* partition) {
    const auto values = shape_->key_values(*partition, {});
    const auto least =
        co_await reader_.seek(side, Seek::least, queries_.select_end(OutlineQueries::End::least), values);
    if (least) {
        CO_TRY(auto outline, queries_.decode(least.value(), *partition));
        if (!outline || !outline->expires_soon || shape_->clustering().empty()) co_return outline;
    } else if (!replicas_fail(least.error()) || shape_->clustering().empty()) {
        co_return fail(least.error());
    }
    AWAIT_VALUE(const auto greatest,
                reader_.seek(side, Seek::greatest, queries_.select_end(OutlineQueries::End::greatest), values));
    co_return queries_.decode(greatest, *partition);
}

}  // namespace penumbra::sync
