#include "sync/scan/split_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace penumbra::sync {

bool SplitReader::needs_page() {
    for (; !streams_.empty(); streams_.pop_front()) {
        if (streams_.front().needs_page()) return true;
        if (streams_.front().has_row()) return false;
        std::ranges::copy(streams_.front().holes(), std::back_inserter(holes_));
    }
    return false;
}

Task<void> SplitReader::wait_for_budget() {
    constexpr std::uint64_t kMinPageRows = 8;
    const auto allowed = cluster_->max_page_rows();
    const auto window = std::clamp<std::uint64_t>(allowed / kMinPageRows, 1, std::min(window_, streams_.size()));
    due_.clear();
    std::uint64_t wanted = 0;
    for (std::size_t i = 0; i < window; ++i) {
        if (!streams_[i].needs_page()) continue;
        due_.push_back(&streams_[i]);
        wanted += static_cast<std::uint64_t>(streams_[i].page_rows());
    }
    page_rows_ = static_cast<std::int32_t>(allowed / due_.size());
    if (std::exchange(is_urgent_, false)) co_return;
    reserved_ = std::min(wanted, allowed);
    co_await cluster_->reserve(reserved_);
}

Task<Status> SplitReader::read_page() {
    std::vector<Task<Status>> reads;
    reads.reserve(due_.size());
    for (auto* stream : due_) reads.push_back(stream->read_page(page_rows_));
    auto read = co_await all_succeed(std::move(reads));
    cluster_->release(std::exchange(reserved_, 0));
    std::size_t bytes = 0;
    for (const auto* stream : due_) bytes += stream->page_bytes();
    const bool is_large = bytes > PageSize::kWantedBytes / 2;
    window_ = std::clamp<std::size_t>(is_large ? window_ / 2 : window_ * 2, 1, kMaxWindow);
    co_return read;
}

Task<Result<bool>> SplitReader::fill() {
    while (needs_page()) {
        co_await wait_for_budget();
        AWAIT_OK(read_page());
    }
    co_return has_row();
}

SplitReader::Page SplitReader::take_all() {
    Page page;
    bool is_in_order = true;
    for (std::size_t i = 0; i < std::min(kMaxWindow, streams_.size()); ++i) {
        auto rows = streams_[i].take_all();
        if (is_in_order && !rows.empty()) page.last = rows.back().key;
        is_in_order &= !streams_[i].needs_page();
        if (page.rows.empty()) {
            page.rows = std::move(rows);
        } else {
            std::ranges::move(rows, std::back_inserter(page.rows));
        }
    }
    return page;
}

std::vector<RowStream::Hole> SplitReader::holes() const {
    auto holes = holes_;
    for (std::size_t i = 0; i < std::min(kMaxWindow, streams_.size()); ++i)
        std::ranges::copy(streams_[i].holes(), std::back_inserter(holes));
    return holes;
}

bool SplitReader::has_hole_at(cql::Token token) const {
    return (!streams_.empty() && streams_.front().has_hole_at(token)) ||
           std::ranges::any_of(holes_, [token](const auto& hole) { return hole.tokens.contains(token); });
}

}  // namespace penumbra::sync
