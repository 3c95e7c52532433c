#include "sync/io/write_batch.h"

#include <algorithm>
#include <string_view>

#include "base/assert.h"

namespace penumbra::sync {

namespace {

/// Cassandra logs a warning of a batch for several partitions with more than 5 KiB (batch_size_warn_threshold). Where
/// it is for one partition alone it counts nothing.
constexpr std::size_t kBytesOfSeveral = 4096;
/// Of one partition: what a node takes without a pause for others.
constexpr std::size_t kBytesOfOne = 64 << 10;
constexpr std::size_t kMostWrites = 100;
/// What a server counts besides the value of a cell: its time, TTL and expiry.
constexpr std::size_t kCellOverhead = 20;

/// ScyllaDB refuses a USING TIMESTAMP of more than three days ahead, though it takes that time from the frame.
constexpr std::int64_t kAhead = std::int64_t{24} * 3600 * 1'000'000;

constexpr std::string_view kAlone = "USING TTL ?";
constexpr std::string_view kTogether = "USING TIMESTAMP ? AND TTL ?";

bool may_go_together(const Write& write, std::int64_t now_micros) {
    return write.ttl_at && write.timestamp && *write.timestamp < now_micros + kAhead;
}

std::size_t bytes_of(const Write& write) {
    std::size_t bytes = 0;
    for (const auto& value : write.values) bytes += kCellOverhead + (value ? value->size() : 0);
    return bytes;
}

}  // namespace

std::size_t WriteBatch::count(std::span<const KeyedWrite> writes, std::int64_t now_micros) {
    std::size_t count = 0, partitions = 0, bytes = 0;
    for (; count < writes.size() && count < kMostWrites; ++count) {
        const auto& one = writes[count];
        const auto& first = writes.front().write;
        const bool fits = first.deletes_row ? one.write.deletes_row && one.write.timestamp == first.timestamp
                                            : may_go_together(one.write, now_micros);
        if (!fits) break;
        if (count == 0 || one.key.partition != writes[count - 1].key.partition) ++partitions;
        bytes += bytes_of(one.write);
        if (partitions > kMostPartitions || bytes > (partitions > 1 ? kBytesOfSeveral : kBytesOfOne)) break;
    }
    return std::max<std::size_t>(count, 1);
}

std::size_t WriteBatch::count_in_partition(std::span<const KeyedWrite> writes, std::int64_t now_micros) {
    // A quarter of the largest mutation by default, and a batch counts its statements in 16 bits.
    constexpr std::size_t kMaxBytes = 4 << 20, kMaxStatements = 50'000;
    std::size_t count = 0, bytes = 0;
    for (; count < writes.size() && count < kMaxStatements; ++count) {
        const auto& write = writes[count].write;
        const bool fits =
            write.ttl_at ? may_go_together(write, now_micros) : write.timestamp == writes[0].write.timestamp;
        bytes += bytes_of(write);
        if (!fits || bytes > kMaxBytes) break;
    }
    return std::max<std::size_t>(count, 1);
}

WriteBatch::WriteBatch(std::span<const KeyedWrite> writes, std::int64_t now_seconds) {
    std::size_t values = 0;
    for (const auto& one : writes) values += one.write.values.size() + 1;
    // Views into these: they do not move from here on.
    texts_.reserve(writes.size());
    times_.reserve(writes.size());
    ttls_.reserve(writes.size());
    values_.reserve(values);
    statements_.reserve(writes.size());
    const std::string* alone = nullptr;
    for (const auto& one : writes) {
        const auto& write = one.write;
        if (alone == nullptr || *alone != write.text) {
            alone = &write.text;
            auto& text = texts_.emplace_back(write.text);
            const auto at = text.find(kAlone);
            ASSERT(!write.ttl_at || at != std::string::npos);
            if (write.ttl_at) text.replace(at, kAlone.size(), kTogether);
        }
        auto& time = times_.emplace_back();
        store_be(time.data(), *write.timestamp);
        const auto first = values_.size();
        for (std::size_t i = 0; i < write.values.size(); ++i) {
            if (i == write.ttl_at) values_.emplace_back(BytesView(time));
            values_.push_back(cql::view_of(write.values[i]));
        }
        if (const auto ttl = shortened_ttl(write, now_seconds)) {
            store_be(ttls_.emplace_back().data(), *ttl);
            values_[first + *write.ttl_at + 1] = cql::CellView(BytesView(ttls_.back()));
        }
        statements_.push_back({texts_.back(), std::span(values_).subspan(first)});
    }
}

}  // namespace penumbra::sync
