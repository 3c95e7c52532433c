#include "sync/scan/split.h"

#include <algorithm>
#include <deque>
#include <utility>

namespace penumbra::sync {

void SplitProgress::count(std::uint64_t more) {
    rows_of_pass_ += more;
    rows = std::max(rows.load(), rows_of_pass_);
}

void SplitProgress::set(const RowKey& last) {
    const std::lock_guard lock(mutex_);
    position_ = {last, rows};
}

SplitProgress::Position SplitProgress::position() const {
    const std::lock_guard lock(mutex_);
    return position_;
}

SplitReader SplitRun::open(Requester& cluster) const {
    const auto page_size = work.options.page_size;
    std::deque<RowStream> streams;
    if (split.row) {
        streams.push_back(RowStream::over_row(split.shape, cluster, *split.row));
    } else if (split.partitions.empty()) {
        const auto filter = split.method == ReadMethod::filter ? RowStream::Filter::on_server : RowStream::Filter::here;
        streams.push_back(RowStream::over_range(split.shape, cluster, split.range, page_size, filter));
    }
    for (const auto& partition : split.partitions) {
        const auto last = std::ranges::find(split.last_rows, partition.key, &RowKey::partition);
        streams.push_back(last == split.last_rows.end()
                              ? RowStream::over_partition(split.shape, cluster, partition.key, page_size)
                              : RowStream::behind_row(split.shape, cluster, *last, page_size));
    }
    SplitReader reader(cluster, std::move(streams));
    if (progress_ == nullptr) reader.hurry();
    return reader;
}

void SplitRun::count(std::uint64_t rows) {
    work.report.rows += rows;
    if (progress_ != nullptr) progress_->count(rows);
}

void SplitRun::advance(const RowKey& last) {
    if (progress_ != nullptr && work.report.is_clean()) progress_->set(last);
}

void SplitRun::close(const SplitReader& reader, routing::Side side) {
    for (auto& hole : reader.holes()) unread.push_back({side, std::move(hole)});
}

}  // namespace penumbra::sync
