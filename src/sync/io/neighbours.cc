#include "sync/io/neighbours.h"

#include <algorithm>
#include <compare>
#include <span>

#include "sync/io/row_stream.h"
#include "sync/throttle/page_size.h"

namespace penumbra::sync {

namespace {

/// Fewer are not worth a range: a server reads a row by its key at less cost.
constexpr std::size_t kFewest = 3;
/// Rows that may come for one that is wanted.
constexpr std::size_t kMostBetween = 4;
/// The largest page of a scan. A guardrail that allows the copy therefore allows this read.
constexpr std::size_t kMostRows = 500;
/// The first page of rows that may be large, unless the Requester has read smaller ones of the table.
constexpr std::int32_t kFirstRows = 16;

using Images = std::vector<std::optional<RowImage>>;

/// Whether the second differs from the first in the last clustering column at most.
bool shares_all_but_last(const TableShape& shape, const RowKey& a, const RowKey& b) {
    const auto columns = shape.clustering().size();
    return !a.is_static && !b.is_static && a.partition == b.partition && a.clustering.size() == columns &&
           b.clustering.size() == columns &&
           std::equal(a.clustering.begin(), a.clustering.end() - 1, b.clustering.begin());
}

/// How many of the keys one request reads; 1: the first is read by itself.
std::size_t run_length(const TableShape& shape, std::span<const RowKey> keys, const Density* density) {
    if (density != nullptr && *density == Density::sparse) return 1;
    const auto follows = [&](std::size_t at) { return std::is_lt(shape.compare(keys[at - 1], keys[at])); };
    std::size_t length = 1;
    while (!shape.clustering().empty() && length < keys.size() && follows(length) &&
           shares_all_but_last(shape, keys[0], keys[length]))
        ++length;
    // Other tenants' partitions would stand in between.
    if (length < kFewest && !shape.selects_partitions() && (shape.clustering().empty() || density != nullptr)) {
        while (length < keys.size() && follows(length)) ++length;
    }
    return length < kFewest ? 1 : length;
}

struct Question {
    std::string text;
    std::vector<cql::Cell> values;
};

Question from_first_to_last(const TableShape& shape, ElementTimes times, std::span<const RowKey> run) {
    if (shape.clustering().empty() || !shares_all_but_last(shape, run.front(), run.back())) {
        const TokenRange tokens{TokenRange::of(run.front().token).start, run.back().token};
        return {shape.select_range(tokens, times, ""), shape.range_values(tokens)};
    }
    Question question{shape.select_partition(times), shape.key_values(run.front().partition, {})};
    question.text += shape.between(run.front(), run.back(), shape.clustering().size() - 1, question.values);
    return question;
}

/// `into`: the run's places in the answer.
Task<Status> read_run(ShapePtr shape, Requester* from, std::span<const RowKey> run,
                      std::optional<cql::Consistency> level, std::span<std::optional<RowImage>> into,
                      Density* density) {
    const auto question = from_first_to_last(*shape, from->times(), run);
    auto left = static_cast<std::int32_t>(std::min(run.size() * kMostBetween, kMostRows));
    const auto name = shape->cql_name();
    auto rows = may_have_large_pages(from->session(), *shape) ? std::max(kFirstRows, from->page_rows(name)) : left;
    PageSize size(left, rows);

    TableShape::Decoder decoder(shape, from->times(), TableShape::Decoder::Rows::all);
    std::vector<RowItem> items;
    Bytes paging_state;
    bool is_all = false;
    for (std::size_t bytes = 0; !is_all && left > 0 && bytes < PageSize::kWantedBytes; rows = size.rows()) {
        auto read = co_await from->read_page(question.text, question.values, paging_state, std::min(rows, left), level);
        if (!read && (replicas_fail(read.error()) || is_late(read.error()))) break;
        if (!read) co_return fail(std::move(read.error()).in("reading rows of " + name));
        CO_TRY(decoder.page(read.value(), wall_seconds(), items));
        left -= rows;
        bytes += read.value().byte_count();
        size.came(read.value().size(), read.value().byte_count());
        paging_state = read.value().paging_state().value_or(Bytes());
        is_all = paging_state.empty();
    }
    if (!is_all && density != nullptr) *density = Density::sparse;
    std::vector<Task<Status>> alone;
    auto next = items.begin();
    for (std::size_t i = 0; i < run.size(); ++i) {
        const auto found = std::find_if(next, items.end(), [&](const RowItem& item) { return item.key == run[i]; });
        if (found != items.end()) {
            into[i] = std::move(found->image);
            next = std::next(found);
        } else if (!is_all) {
            alone.push_back(read_row(shape, from, &run[i], &into[i], level));
        }
    }
    AWAIT_OK(all_succeed(std::move(alone)));
    co_return ok();
}

}  // namespace

Task<Result<Images>> read_neighbours(ShapePtr shape, Requester* from, std::vector<RowKey> keys,
                                     std::optional<cql::Consistency> level, Density* density) {
    Images images(keys.size());
    std::vector<Task<Status>> tasks;
    for (std::size_t begin = 0; begin < keys.size();) {
        const auto rest = std::span(keys).subspan(begin);
        const auto length = run_length(*shape, rest, density);
        tasks.push_back(length == 1 ? read_row(shape, from, &keys[begin], &images[begin], level)
                                    : read_run(shape, from, rest.first(length), level,
                                               std::span(images).subspan(begin, length), density));
        begin += length;
    }
    AWAIT_OK(all_succeed(std::move(tasks)));
    co_return images;
}

}  // namespace penumbra::sync
