#include "sync/evidence/recent_writes.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "base/assert.h"
#include "base/capacities.h"
#include "cql/types/token.h"

namespace penumbra::sync {

namespace {

constexpr std::size_t kClientWrites = std::size_t{2} << 20U;
constexpr std::uint32_t kBackgroundWrites = 1U << 17U;

auto partition_of(const RecordedWrite& write) {
    return std::tuple(write.scope, write.table, write.token);
}

/// By partition, the newest write first.
bool precedes_write(const RecordedWrite& a, const RecordedWrite& b) {
    return std::tuple(partition_of(a), b.at) < std::tuple(partition_of(b), a.at);
}

/// The newest ones are lost with any older files. A whole table is too expensive as a witness.
void drop_older_witnesses(std::vector<RecordedWrite>& writes, Moment since) {
    std::map<std::uint32_t, std::vector<RecordedWrite*>> witnesses;
    for (auto& write : writes) {
        if (write.at >= since) continue;
        if (write.token == cql::kMinToken.value()) {
            write.at = 0;
        } else {
            witnesses[write.scope].push_back(&write);
        }
    }
    for (auto& [scope, of_scope] : witnesses) {
        const auto kept = std::clamp<std::size_t>(16'384 / witnesses.size(), 8, 256);
        if (of_scope.size() <= kept) continue;
        const auto end = of_scope.begin() + static_cast<std::ptrdiff_t>(kept);
        std::ranges::nth_element(of_scope, end, std::greater(), &RecordedWrite::at);
        for (auto* write : std::span(of_scope).subspan(kept)) write->at = 0;
    }
    std::erase_if(writes, [](const RecordedWrite& write) { return write.at == 0; });
}

}  // namespace

void UnsyncedWrites::add(std::span<const RecordedWrite> more, routing::Side side) {
    const auto known = std::ssize(writes);
    for (auto write : more) {
        if (write.state == RecordedWrite::State::open) write.at = std::max(write.at, since);
        if ((write.sides & RecentWrites::bit_of(side)) != 0) writes.push_back(write);
    }
    std::sort(writes.begin() + known, writes.end(), precedes_write);
    std::inplace_merge(writes.begin(), writes.begin() + known, writes.end(), precedes_write);
    writes.erase(std::ranges::unique(writes, {}, partition_of).begin(), writes.end());
    drop_older_witnesses(writes, since);
}

std::vector<std::uint32_t> RecentWrites::ring_limits(std::size_t shards) {
    std::vector limits(shards + 1, static_cast<std::uint32_t>(kClientWrites / shards));
    limits.front() = kBackgroundWrites;
    return limits;
}

RecentWrites::RecentWrites(std::unique_ptr<storage::WriteMemory> memory, const Clock& clock)
    : memory_(std::move(memory)), clock_(clock), added_(memory_->rings().size()) {
    for (auto& mark : memory_->marks().synced_until) mark = kStart;
}

storage::WriteRing& RecentWrites::add_shard() {
    const auto ring = ++shards_;
    ASSERT(ring < memory_->rings().size());
    return memory_->rings()[ring];
}

void RecentWrites::note(routing::ScopeId scope, std::span<const WrittenRow> rows, std::uint8_t sides) {
    const auto at = now();
    const std::lock_guard lock(background_);
    RecordedWrite last;
    for (const auto& row : rows) {
        const auto table = table_key(row.keyspace, row.table);
        const auto token = row.partition.empty() ? cql::kMinToken : cql::murmur3_token(row.partition);
        const RecordedWrite write{scope.value(), table.value(), token.value(), at, sides};
        if (write.table != last.table) tables_.note_unsynced(table, at);
        if (std::exchange(last, write) != write) memory_->rings().front().add(write);
    }
}

const UnsyncedWrites& RecentWrites::retain(routing::Side side) {
    auto& own = of(side);
    auto& unsynced = own.unsynced;
    own.retained_at = now();
    const auto forgotten_before = own.forgotten_until;
    // A shard reads its clock once for each turn of its loop.
    const auto from = std::exchange(own.read_until, now() - 1);
    const auto contents = memory_->read(std::exchange(own.has_witnesses, true) ? from : 0);
    if (contents.forgotten_until >= from)
        own.forgotten_until = std::max(own.forgotten_until, std::min(contents.forgotten_until, now()));
    if (!contents.writes.empty()) unsynced.add(contents.writes, side);
    if (unsynced.writes.size() > 2 * kClientWrites) {
        unsynced.writes = {};
        own.forgotten_until = now();
    }
    unsynced.is_complete = own.forgotten_until < unsynced.since;
    if (!unsynced.is_complete && own.forgotten_until > forgotten_before) count_exceeded(Capacity::recent_writes);
    return unsynced;
}

void RecentWrites::mark_running(routing::Side side, SteadyTime at) {
    of(side).read_until = std::max(of(side).read_until, moment_of(at) - kWindow);
}

void RecentWrites::mark_synced(routing::Side side, SteadyTime at) {
    mark_running(side, at);
    auto& own = of(side);
    auto& unsynced = own.unsynced;
    unsynced.since = std::max(unsynced.since, moment_of(at) - kWindow);
    memory_->marks().synced_until[static_cast<std::size_t>(side)] = unsynced.since;
    own.has_witnesses = false;
    if (!own.retained_at || *own.retained_at >= unsynced.since) return;
    own.retained_at.reset();
    drop_older_witnesses(unsynced.writes, unsynced.since);
    unsynced.writes.shrink_to_fit();
}

void RecentWrites::forget_earlier_terms() {
    for (const auto side : routing::kSides) mark_synced(side, clock_.now());
    tables_.forget_before(now() - kWindow);
}

void RecentWrites::inherit(routing::Side side, const UnsyncedWrites& writes) {
    auto& own = of(side);
    const auto at = now();
    auto moved = writes.writes;
    for (auto& write : moved) write.at = writes.is_witness(write) ? 1 : at;
    own.unsynced.add(moved, side);
    own.retained_at = at;
    if (!writes.is_complete) own.forgotten_until = at;
    if (!writes.is_complete || std::ranges::count(moved, at, &RecordedWrite::at) > 0)
        memory_->marks().foreign_until[static_cast<std::size_t>(side)] = at;
}

void RecentWrites::expire(Nanos oldest_pending, std::optional<Moment> linger) {
    // A cluster may apply a write late, also after its entry has ended.
    memory_->marks().pending_since = moment_of(clock_.now() - oldest_pending) - kWindow;
    tables_.expire(linger, std::min(sides_[0].unsynced.since, sides_[1].unsynced.since));
}

Status RecentWrites::follow_load() {
    const auto time = clock_.now();
    const auto elapsed = std::max<Nanos>(time - std::exchange(load_seen_at_, time), Millis(1));
    const auto periods = static_cast<std::uint64_t>(Seconds(2 * kWindow) / elapsed);
    for (std::size_t ring = 0; ring < added_.size(); ++ring) {
        const std::uint32_t added = memory_->rings()[ring].head().added;
        const std::uint32_t writes = added - std::exchange(added_[ring], added);
        TRY(memory_->grow(ring, writes * periods));
    }
    return ok();
}

}  // namespace penumbra::sync
