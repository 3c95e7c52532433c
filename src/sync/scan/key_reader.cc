#include "sync/scan/key_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cql/types/token.h"
#include "sync/io/row_stream.h"

namespace penumbra::sync {

Status append_keys(const TableShape& shape, const cql::Rows& rows, KeyPage& page) {
    const auto& columns = shape.partition_key();
    const auto malformed = [&] {
        return fail(Errc::malformed, shape.cql_name() + ": the node returned invalid partition keys");
    };
    if (!rows.empty() && rows.columns().size() < columns.size()) return malformed();
    std::vector<BytesView> components(columns.size());
    for (const auto row : rows) {
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (!row[i].has_value()) return malformed();
            components[i] = row[i].bytes();
        }
        auto& partition = page.keys.emplace_back();
        TRY(cql::append_partition_key(components, partition.key));
        partition.token = cql::murmur3_token(partition.key);
        if (!page.range.contains(partition.token)) return malformed();
    }
    return ok();
}

namespace {

Task<Result<KeyPage>> read_keys_of(Requester* cluster, LoadedRows* loaded, ShapePtr shape, TokenRange range,
                                   std::int32_t limit) {
    // ScyllaDB answers a run of tombstones with empty pages. A row scan reads on through them, within the budget.
    constexpr int kMaxPages = 16;
    const auto text = shape->select_keys(range, scan_suffix(cluster->session()));
    const auto values = shape->range_values(range);
    const bool may_be_large = may_have_large_pages(cluster->session(), *shape);
    KeyPage page;
    page.range = range;
    Bytes paging_state;
    for (int pages = 1; pages <= kMaxPages; ++pages) {
        const auto left = std::max(limit - static_cast<std::int32_t>(page.keys.size()), 1);
        const auto asked = may_be_large ? std::min(left, static_cast<std::int32_t>(loaded->next_page())) : limit;
        const auto began = Shard::here().now();
        AWAIT_VALUE(const auto rows, cluster->read_page(text, values, paging_state, asked));
        loaded->measure(rows.size(), Shard::here().now() - began);
        CO_TRY(append_keys(*shape, rows, page));
        paging_state = rows.paging_state().value_or(Bytes());
        if (paging_state.empty()) co_return page;
        if (page.keys.empty() || page.keys.front().token >= page.keys.back().token) continue;
        if (asked < left && pages < kMaxPages) continue;
        page.range.end = TokenRange::of(page.keys.back().token).start;
        co_return page;
    }
    co_return fail(Errc::unsupported,
                   shape->cql_name() + ": the node returned too many pages without new partition keys");
}

}  // namespace

Task<Result<KeyPage>> read_keys(Work* work, ListingLoads* loads, ShapePtr shape, Reads reads, TokenRange range,
                                std::int32_t limit) {
    std::vector<Task<Result<KeyPage>>> tasks;
    tasks.push_back(read_keys_of(&work->from, &loads->primary, shape, range, limit));
    if (reads == Reads::both) tasks.push_back(read_keys_of(&work->to, &loads->shadow, shape, range, limit));
    auto results = co_await when_all(std::move(tasks));
    KeyPage all;
    all.range = range;
    for (auto& result : results) {
        CO_TRY(auto page, std::move(result));
        all.range.end = std::min(all.range.end, page.range.end);
        std::ranges::move(page.keys, std::back_inserter(all.keys));
    }
    std::erase_if(all.keys, [&](const PartitionKey& key) { return key.token > all.range.end; });
    std::sort(all.keys.begin(), all.keys.end());
    all.keys.erase(std::unique(all.keys.begin(), all.keys.end()), all.keys.end());
    co_return all;
}

}  // namespace penumbra::sync
