#include "sync/scan/table_scan.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/capacities.h"
#include "cql/types/token.h"
#include "sync/rows/ring_slice.h"

namespace penumbra::sync {

namespace {

constexpr std::int32_t kMinKeyLimit = 8;
constexpr std::int32_t kMaxKeyLimit = 4096;
/// From this share of a table on, a range read costs at most a third more than the scope's own rows.
constexpr double kLargeShare = 0.75;
/// Neighbouring ranges have the same replicas, so a scan advances at several places of the ring.
constexpr std::size_t kStripes = 8;
/// Keys from other scans must not scatter the checkpoint over more ranges than this.
constexpr std::size_t kMaxUnplannedRanges = 32;
/// Each running split and each difference leaves a gap in the checkpoint.
constexpr std::size_t kMaxDoneRanges = 128;

}  // namespace

Result<TableScan> TableScan::make(ShapePtr shape, const std::vector<std::string>& tenants, TokenSet wanted,
                                  TableCheckpoint checkpoint) {
    TableScan scan;
    std::vector<PartitionKey> keys;
    for (std::size_t i = 0; shape->tenants_are_partitions() && i < tenants.size(); ++i) {
        auto partition = shape->partition_of_tenant(tenants[i]);
        if (!partition) continue;  // no row has this tenant
        auto& key = partition.value();
        const auto token = cql::murmur3_token(key);
        if (!wanted.contains(token)) continue;
        ++scan.tenants_;
        if (!checkpoint.done.contains(token)) keys.push_back({token, std::move(key)});
    }
    scan.shape_ = std::move(shape);
    scan.unplanned_ = wanted;
    for (const auto& range : checkpoint.done.ranges()) {
        for (const auto& part : scan.unplanned_.remove(range)) scan.finished_.add(part);
    }
    scan.wanted_ = std::move(wanted);
    scan.rows_before_ = checkpoint.rows;
    scan.checkpoint_ = std::move(checkpoint);
    if (!scan.shape_->tenants_are_partitions()) {
        scan.plan_lookups();
        return scan;
    }

    std::sort(keys.begin(), keys.end());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    auto next = keys.begin();
    for (const auto& range : scan.unplanned_.remove({})) {
        std::deque<PartitionKey> inside;
        for (; next != keys.end() && range.contains(next->token); ++next) inside.push_back(std::move(*next));
        scan.plan(range, std::move(inside));
    }
    return scan;
}

void TableScan::plan_lookups() {
    TokenSet single;
    for (const auto& range : wanted_.ranges()) {
        if (!range.is_one_token()) continue;
        single.add(range);
        if (unplanned_.contains(range.end)) lookups_.push_back(range.end);
    }
    if (single.empty()) return;
    const auto rest = ~single;
    for (auto* tokens : {&wanted_, &unplanned_, &finished_}) *tokens = *tokens & rest;
}

void TableScan::abandon() {
    wanted_ = unplanned_ = {};
    lookups_.clear();
    planned_.clear();
    planned_keys_ = 0;
}

bool TableScan::has_large_share() const {
    if (!shape_->selects_partitions()) return true;
    const auto min_sample = static_cast<double>(capacities().scan_sample_keys);
    return !has_large_neighbours_ && listed_keys_ >= min_sample && own_keys_ >= kLargeShare * listed_keys_;
}

std::optional<cql::Token> TableScan::partial_token() const {
    for (const auto& [token, row] : checkpoint_.last_rows) {
        if (unplanned_.contains(token)) return token;
    }
    return std::nullopt;
}

TokenRange TableScan::next_range(double share) {
    const auto& ranges = unplanned_.ranges();
    if (share * kStripes * 2 >= 1) return prefix_of(ranges.front(), share);
    static const auto stripes = cut({}, kStripes);
    const auto from = stripes[stripe_++ % kStripes].start;
    const auto found = std::ranges::upper_bound(ranges, from, {}, &TokenRange::end);
    if (found == ranges.end()) return prefix_of(ranges.front(), share);
    return prefix_of({std::max(found->start, from), found->end}, share);
}

// ---- keys

bool TableScan::is_choosing() const {
    return chooser_.is_probing() || (running_ > 0 && finished_partitions_ == 0);
}

/// Probes run beside few requests. Later requests queue behind each other, which must not count against their method.
Nanos TableScan::own_time(Nanos took) const {
    return is_choosing() ? took : took / std::max<Nanos::rep>(static_cast<Nanos::rep>(running_ + key_reads_), 1);
}

bool TableScan::needs_keys() const {
    if (unplanned_.empty()) return false;
    if (partial_token()) return true;
    if (!is_sized()) return key_reads_ == 0;
    // A probe may soon make further keys useless.
    return !reads_ranges() && planned_.empty() && (key_reads_ == 0 || !is_choosing());
}

std::optional<TokenRange> TableScan::next_key_range(std::int32_t limit) {
    if (unplanned_.empty()) return std::nullopt;
    if (const auto token = partial_token()) return TokenRange::of(*token);
    if (!is_sized()) return unplanned_.ranges().front();
    // A range that fits into the page leaves no gap behind it.
    constexpr double kFill = 0.9;
    return next_range(kFill * limit / per_ring(std::max(listed_keys_, 1.0)));
}

bool TableScan::wants_keys(const TokenRange& range, std::size_t room) const {
    if (reads_ranges() || planned_keys_ >= room) return false;
    auto rest = unplanned_;
    if (rest.remove(range).empty()) return false;
    return rest.ranges().size() <= std::max(kMaxUnplannedRanges, unplanned_.ranges().size());
}

std::vector<TokenRange> TableScan::claim(const TokenRange& range) {
    auto claimed = unplanned_.remove(range);
    ++key_reads_;
    for (const auto& part : claimed) claimed_share_ += ring_share(part);
    return claimed;
}

void TableScan::unclaim(const std::vector<TokenRange>& claimed) {
    for (const auto& part : claimed) {
        claimed_share_ -= ring_share(part);
        if (!wanted_.empty()) unplanned_.add(part);
    }
    if (--key_reads_ == 0) claimed_share_ = 0;
}

void TableScan::add_keys(const std::vector<TokenRange>& claimed, const KeyPage& page, std::span<const Bytes> tenants,
                         Nanos took) {
    unclaim(claimed);
    std::vector<const PartitionKey*> own;
    for (std::size_t i = 0; i < page.keys.size(); ++i) {
        if (tenants.empty() || shape_->selects_tenant(tenants[i])) own.push_back(&page.keys[i]);
    }
    // The token of a partial partition is no sample of the table.
    if (page.range != TokenRange::of(page.range.end)) {
        listed_share_ += ring_share(page.range);
        listed_keys_ += static_cast<double>(page.keys.size());
        own_keys_ += static_cast<double>(own.size());
        chooser_.record_listing(ring_share(page.range), own_time(took));
        key_limit_ = std::min(key_limit_ * 8, kMaxKeyLimit);
    }
    for (const auto& part : within(page.range, claimed)) {
        if (unplanned_.remove(part).empty()) continue;
        std::deque<PartitionKey> keys;
        for (const auto* key : own) {
            if (part.contains(key->token)) keys.push_back(*key);
        }
        plan(part, std::move(keys));
    }
}

void TableScan::skip_keys(const TokenRange& range) {
    if (shape_->selects_partitions() && key_limit_ > kMinKeyLimit) {
        key_limit_ = std::max(key_limit_ / 8, kMinKeyLimit);
        return;
    }
    if (!is_sized()) {
        // Any unit will do: the finished splits show how many rows it has.
        listed_share_ = 1.0 / 256;
        listed_keys_ = own_keys_ = 1;
    }
    const auto share = kMinKeyLimit / per_ring(std::max(listed_keys_, 1.0));
    for (const auto& part : unplanned_.remove(prefix_of(range, share))) planned_.push_back({part, {}});
}

void TableScan::plan(const TokenRange& range, std::deque<PartitionKey> keys) {
    if (keys.empty()) {
        finished_.add(range);
        mark_done(range, 0);
        return;
    }
    planned_keys_ += keys.size();
    planned_.push_back({range, std::move(keys)});
}

// ---- splits

double TableScan::partitions_left() const {
    return static_cast<double>(planned_keys_ + lookups_.size()) + running_partitions_ +
           per_ring(own_keys_) * (unplanned_.share() + claimed_share_);
}

/// A table has enough splits to keep all workers busy, and each is worth its requests and takes seconds at most.
double TableScan::partitions_per_split() const {
    constexpr double kSplitsPerTable = 64, kMinRows = 500, kMaxRows = 50'000, kMaxBytes = 64 << 20;
    const auto partitions = partitions_left() + finished_partitions_;
    if (finished_partitions_ == 0) return std::clamp(partitions / 8, 1.0, 16.0);
    const auto rows_each = std::max(static_cast<double>(totals_.rows) / finished_partitions_, 1.0);
    const auto bytes_each = std::max(static_cast<double>(totals_.bytes) / finished_partitions_, 1.0);
    const auto rows = std::clamp(partitions * rows_each / kSplitsPerTable, kMinRows, kMaxRows);
    return std::max(std::min(rows / rows_each, kMaxBytes / bytes_each), 1.0);
}

Split TableScan::take_planned() {
    constexpr double kMaxPartitions = 128;  // each is a request
    auto& planned = planned_.front();
    Split split{shape_, planned.range};
    const auto wanted = reads_ranges() ? partitions_per_split() : std::min(partitions_per_split(), kMaxPartitions);
    for (auto& keys = planned.keys; !keys.empty(); keys.pop_front()) {
        const bool is_full = static_cast<double>(split.partitions.size()) >= wanted;
        if (is_full && keys.front().token != split.partitions.back().token) break;
        if (const auto last = checkpoint_.last_rows.find(keys.front().token); last != checkpoint_.last_rows.end())
            split.last_rows.push_back(last->second);
        split.partitions.push_back(std::move(keys.front()));
    }
    planned_keys_ -= split.partitions.size();
    split.estimated_partitions = split.partitions.empty() ? per_ring(own_keys_) * ring_share(split.range)
                                                          : static_cast<double>(split.partitions.size());
    if (planned.keys.empty()) {
        planned_.pop_front();
    } else {
        split.range.end = planned.range.start = split.partitions.back().token;
    }
    if (reads_ranges() && split.last_rows.empty()) split.partitions.clear();
    split.method = !split.partitions.empty() ? ReadMethod::keys : reads_ranges() ? method() : ReadMethod::full;
    return split;
}

Split TableScan::take_range(double share, ReadMethod method) {
    Split split{shape_, next_range(share)};
    split.estimated_partitions = per_ring(own_keys_) * ring_share(split.range);
    split.method = method;
    unplanned_.remove(split.range);
    return split;
}

/// A probe pays only where much is left, and where a request for each partition brings few rows.
std::optional<Split> TableScan::next_probe() {
    constexpr double kMinPartitionsLeft = 50'000, kMaxRowsEach = 16;
    if (has_large_share() || finished_partitions_ == 0 || partial_token() ||
        per_ring(listed_keys_) * unplanned_.share() < kMinPartitionsLeft ||
        static_cast<double>(totals_.rows) > kMaxRowsEach * finished_partitions_)
        return std::nullopt;
    const auto probe = chooser_.start_probe();
    if (!probe) return std::nullopt;
    auto split = take_range(probe->partitions / per_ring(listed_keys_), probe->method);
    split.is_probe = true;
    return split;
}

std::optional<Split> TableScan::next_lookup() {
    if (lookups_.empty()) return std::nullopt;
    Split split{shape_, TokenRange::of(lookups_.front())};
    split.estimated_partitions = 1;
    split.is_lookup = true;
    lookups_.pop_front();
    return split;
}

std::optional<Split> TableScan::next_split() {
    // A filtered page passes all other partitions of its range, within the server's timeout.
    constexpr double kMaxPartitionsPassed = 16'384;
    auto split = next_lookup();
    if (!split) split = next_probe();
    if (!split && !planned_.empty()) split = take_planned();
    if (!split) {
        if (unplanned_.empty() || !is_sized() || !reads_ranges() || partial_token()) return std::nullopt;
        auto share = partitions_per_split() / per_ring(std::max(own_keys_, 1.0));
        if (!has_large_share()) share = std::min(share, kMaxPartitionsPassed / per_ring(listed_keys_));
        split = take_range(share, method());
    }
    ++running_;
    running_partitions_ += split->estimated_partitions;
    return split;
}

void TableScan::finish(const Split& split, Nanos read_time) {
    const auto took = own_time(read_time);
    running_partitions_ = --running_ == 0 ? 0 : running_partitions_ - split.estimated_partitions;
    finished_partitions_ += split.estimated_partitions;
    if (split.is_lookup) return;
    finished_.add(split.range);
    if (split.is_probe) {
        chooser_.record_probe(split.method, ring_share(split.range), read_time);
    } else if (split.method != ReadMethod::keys) {
        chooser_.record(split.method, ring_share(split.range), took);
    } else if (own_keys_ > 0) {
        chooser_.record(split.method, split.estimated_partitions / per_ring(own_keys_), took);
    }
}

void TableScan::count(const Totals& totals) {
    totals_.rows += totals.rows;
    totals_.bytes += totals.bytes;
    if (!has_large_share()) return;
    totals_.foreign_bytes += totals.foreign_bytes;
    has_large_neighbours_ |= totals_.foreign_bytes * 3 > totals_.bytes;
}

void TableScan::mark_done(const TokenRange& range, std::uint64_t rows) {
    checkpoint_.done.add(range);
    checkpoint_.done.keep_widest(kMaxDoneRanges);
    checkpoint_.rows += rows;
    std::erase_if(checkpoint_.last_rows, [&](const auto& last) { return range.contains(last.first); });
}

void TableScan::mark_done(const Split& split, const RowKey& last, std::uint64_t rows) {
    mark_done({split.range.start, TokenRange::of(last.token).start}, rows);
    if (!last.clustering.empty()) checkpoint_.last_rows[last.token] = last;
}

// ---- estimates

/// CQL does not tell the size of a partition. There is no estimate before one has ended, or while a much larger one
/// is being read.
std::optional<double> TableScan::rows_left(std::uint64_t running_rows) const {
    if (is_done()) return 0;
    if (finished_partitions_ == 0) {
        if (is_sized() && partitions_left() == 0) return 0;
        return std::nullopt;
    }
    const auto rows_each = static_cast<double>(totals_.rows) / finished_partitions_;
    const auto running = static_cast<double>(running_rows);
    const auto expected = partitions_left() * rows_each;
    if (running > expected || running > 4 * running_partitions_ * rows_each + 100) return std::nullopt;
    return expected - running;
}

TableProgress TableScan::progress(std::uint64_t running_rows) const {
    TableProgress progress;
    progress.table = shape_->cql_name();
    progress.is_done = is_done();
    if (shape_->tenants_are_partitions()) {
        progress.total = tenants_;
        const auto left = planned_keys_ + static_cast<std::uint64_t>(std::llround(running_partitions_));
        progress.done = progress.total - left;
    } else {
        progress.total = kRingSlices;
        const auto share = wanted_.empty()
                               ? finished_partitions_ / std::max(finished_partitions_ + partitions_left(), 1.0)
                               : finished_.share() / wanted_.share();
        progress.done = is_done() ? kRingSlices : static_cast<std::uint64_t>(share * (kRingSlices - 1));
    }
    progress.rows_before = rows_before_;
    progress.rows = totals_.rows + running_rows;
    progress.rows_left = rows_left(running_rows);
    progress.keys = listed_keys_;
    if (!reads_ranges()) progress.keys_left = per_ring(listed_keys_) * (unplanned_.share() + claimed_share_);
    auto covered = finished_;
    for (const auto& range : unread_.ranges()) covered.remove(range);
    progress.ranges = covered.ranges();
    return progress;
}

}  // namespace penumbra::sync
