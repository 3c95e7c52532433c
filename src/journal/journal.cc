#include "journal/journal.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>

#include <fmt/format.h>

#include "base/capacities.h"
#include "base/utf8.h"
#include "journal/format.h"
#include "journal/index.h"
#include "journal/loader.h"
#include "journal/writer.h"
#include "runtime/shard.h"
#include "storage/file_system.h"

namespace penumbra::journal {

namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kMinSegmentBytes = 512;
constexpr std::uint64_t kMaxSegmentBytes = std::uint64_t{1}
                                           << 30;  // offsets in it are 32 bits, one record more included

/// The directory and those above it, each known to its parent on disk.
Status make_directories(storage::FileSystem& files, const fs::path& directory) {
    const auto parent = directory.has_parent_path() ? directory.parent_path() : fs::path(".");
    const bool top = parent == directory || parent == ".";
    auto made = files.make_directory(directory);
    if ((made || made.error().detail == ENOENT) && !top) {
        TRY(make_directories(files, parent));
        if (!made) made = files.make_directory(directory);
    }
    if (!made) return fail(std::move(made).error());
    // Also one that was there: a process that was killed may have made it and not come to this. Where that was not us,
    // it may be a place of which we may read nothing, and which somebody else saw to.
    auto synced = files.sync_directory(parent);
    if (synced) return ok();
    constexpr std::array kNotOurs{EACCES, EPERM, EROFS, EINVAL, ENOTSUP};
    const bool not_ours = std::ranges::find(kNotOurs, synced.error().detail) != kNotOurs.end();
    if (made.value() || !not_ours) return fail(std::move(synced).error());
    return ok();
}

Status check(const Options& options) {
    if (options.directory.empty()) return fail(Errc::invalid_argument, "the journal requires a directory; set --state");
    if (options.segment_bytes < kMinSegmentBytes || options.segment_bytes > kMaxSegmentBytes) {
        return fail(Errc::invalid_argument, fmt::format("journal.segment_bytes is {}; it must be from {} to {}",
                                                        options.segment_bytes, kMinSegmentBytes, kMaxSegmentBytes));
    }
    if (options.quota_bytes < options.segment_bytes) {
        return fail(Errc::invalid_argument,
                    fmt::format("journal.quota is {}, less than one segment. Raise it to several times "
                                "journal.segment_bytes ({}), or lower the segment size",
                                options.quota_bytes, options.segment_bytes));
    }
    return ok();
}

}  // namespace

struct Journal::State {
    // In this order: the lock goes last, when the writer has ended.
    Options options;
    const Clock& clock;
    std::unique_ptr<storage::FileLock> lock;
    std::shared_ptr<Index> index;
    std::unique_ptr<Writer> writer;
    std::atomic<std::uint64_t> refused{0};

    Status admit(std::size_t payload, std::size_t record) {
        if (payload > kMaxPayloadBytes) {
            return fail(Errc::invalid_argument,
                        fmt::format("a record of {} bytes is too large for the journal; the maximum is {}", payload,
                                    kMaxPayloadBytes));
        }
        const auto pending = writer->pending_bytes.fetch_add(record) + record;
        const auto on_disk = writer->bytes_on_disk();
        // One record larger than the bound still passes when nothing else is pending: it would never fit otherwise.
        const bool too_fast = pending > options.pending_bytes && pending > record;
        if (on_disk + pending <= options.quota_bytes && !too_fast) return ok();
        writer->pending_bytes -= record;
        ++refused;
        if (too_fast) {
            count_exceeded(Capacity::journal_queue);
            return fail(
                Errc::overloaded,
                fmt::format("{} bytes are queued for the journal's disk, which is the limit: the disk is slower than "
                            "the writes. Use a faster disk",
                            pending - record));
        }
        writer->shrink_soon();
        return fail(Errc::overloaded,
                    fmt::format("the journal is full: pending writes use {} bytes of journal.quota ({}). Bring the "
                                "shadow cluster back, cancel the migration, or raise journal.quota",
                                on_disk + pending - record, options.quota_bytes));
    }

    void note(RecordKind kind, const EntryInfo& entry) {
        writer->note({kind, entry.stream, entry.scope, clock.wall_micros(), entry.id, {}});
    }

    struct Ended {
        std::optional<EntryInfo> entry;  ///< nothing: it was not in memory
        bool was_under_way = false;
        bool was_moved = false;
        bool wants_clean_up = false;
    };
    static Ended end(Entries& entries, Entry* entry) {
        Ended ended;
        if (entry) {
            ended = {entry->info(), entry->state == EntryState::under_way, entry->is_moved};
            entries.drop(*entry);
        }
        ended.wants_clean_up = std::exchange(entries.wants_clean_up, false);
        return ended;
    }
    /// Call it after the notes of a change are queued, so that a waiter's flush() covers them.
    void announce(bool wants_clean_up, bool changes_offers = true) {
        if (wants_clean_up) writer->clean_up_soon();
        index->changed().notify();
        if (changes_offers) index->offers_changed().notify();
    }
};

Journal::Journal(std::unique_ptr<State> state) : state_(std::move(state)) {}

Journal::~Journal() = default;

Result<std::unique_ptr<Journal>> Journal::open(Options options, const Clock& clock) {
    return open(std::move(options), clock, storage::FileSystem::system());
}

Result<std::unique_ptr<Journal>> Journal::open(Options options, const Clock& clock, storage::FileSystem& files) {
    const auto context = [](Error error) {
        return storage::with_remedy(std::move(error)).in("cannot open the journal");
    };
    options.directory = options.directory.lexically_normal();
    if (!options.directory.has_filename()) options.directory = options.directory.parent_path();  // "a/b/"
    if (auto checked = check(options); !checked) return fail(context(checked.error()));
    // A small quota, as tests and small disks have it, must leave room for a segment that waits to be deleted.
    options.segment_bytes = std::max(std::min(options.segment_bytes, options.quota_bytes / 4), kMinSegmentBytes);
    options.idle_segment_bytes = std::min(options.idle_segment_bytes, options.segment_bytes / 4);

    if (auto made = make_directories(files, options.directory); !made) return fail(context(made.error()));
    auto lock = files.lock(options.directory / "lock");
    if (!lock) return fail(context(std::move(lock).error()));

    auto index = std::make_shared<Index>(options);
    auto writer = std::make_unique<Writer>(options, clock, files, index);
    if (auto recovered = writer->recover(); !recovered) return fail(context(recovered.error()));
    writer->start();

    auto state = std::unique_ptr<State>(
        new State{std::move(options), clock, std::move(lock).value(), std::move(index), std::move(writer), {}});
    return std::unique_ptr<Journal>(new Journal(std::move(state)));
}

void Journal::append(std::uint8_t stream, std::uint32_t scope, Payload payload,
                     std::move_only_function<void(Result<EntryId>)> durable, Stays stays,
                     std::optional<std::int64_t> appended_at) {
    auto& state = *state_;
    auto& lane = state.writer->lane_here();
    const auto length = payload.head.size() + payload.rest.size();
    if (auto admitted = state.admit(length, record_bytes(length)); !admitted) {
        lane.shard.post([durable = std::move(durable), error = std::move(admitted).error()]() mutable {
            durable(fail(std::move(error)));
        });
        return;
    }
    auto& ledger = lane.ledger(stream, scope);
    // Before anybody could see it otherwise, and before we return: a fence that comes next counts it.
    state.index->accepted(ledger);
    auto batch = lane.take_to_fill();
    const auto kind = stays == Stays::behind_older ? RecordKind::lasting_entry : RecordKind::entry;
    auto& append = batch->add(kind, stream, scope, appended_at.value_or(state.clock.wall_micros()), payload);
    append.ledger = &ledger;
    append.durable = std::move(durable);
    lane.hand_over(std::move(batch));
    state.writer->wake();
}

EntryId Journal::next_id() const {
    return state_->index->lock()->next_id;
}

void Journal::settle(EntryId id) {
    const auto ended = [&] {
        const auto entries = state_->index->lock();
        return State::end(*entries, entries->find(id));
    }();
    // A moved entry stands behind younger lasting entries, so a restart could offer it without them.
    if (ended.entry && (ended.was_moved || (ended.entry->tags & state_->options.discarded_tags) != 0))
        state_->note(RecordKind::forget_one, *ended.entry);
    if (ended.entry || ended.wants_clean_up) state_->announce(ended.wants_clean_up, !ended.was_under_way);
}

void Journal::discard(EntryId id) {
    if (const auto place = state_->index->place(id)) discard(place->info);
}

void Journal::discard(const EntryInfo& entry) {
    const auto ended = [&] {
        const auto entries = state_->index->lock();
        // Under the lock, so that no checkpoint behind the note still has the entry, and no move copies it there.
        state_->note(RecordKind::forget_one, entry);
        auto& ledger = entries->ledger(entry.stream, entry.scope);
        for (auto& queue : ledger.queues) {
            if (auto* const run = queue.run_of(entry.id))
                entries->drop_spilled(ledger, queue, *run, entry.id, entry.tags);
        }
        return State::end(*entries, entries->find(entry.id));
    }();
    state_->announce(ended.wants_clean_up);
}

bool Journal::release(EntryId id) {
    {
        const auto entries = state_->index->lock();
        auto* const entry = entries->find(id);
        if (!entry) return false;
        if (entry->state != EntryState::under_way || !entries->release(*entry)) return true;
    }
    state_->announce(false);
    return true;
}

bool Journal::is_owed(EntryId id) const {
    return state_->index->lock()->find(id) != nullptr;
}

void Journal::set_aside(EntryId id, std::string reason) {
    reason.resize(whole_characters(reason, kMaxReasonBytes).size());
    const auto now = state_->clock.wall_micros();
    {
        const auto entries = state_->index->lock();
        auto* const entry = entries->find(id);
        if (!entry || entry->state == EntryState::set_aside) return;
        entries->set_aside(*entry, {reason, now});
        state_->writer->note(
            {RecordKind::set_aside, entry->ledger->stream, entry->ledger->scope, now, id, std::move(reason)});
    }
    state_->announce(false);
}

void Journal::retry_set_aside(std::uint32_t scope) {
    {
        // Rejections and retries queue their notes under the lock, so the file has them in their true order.
        const auto entries = state_->index->lock();
        for (auto& stream : entries->streams) {
            const auto found = stream.ledgers.find(scope);
            if (found == stream.ledgers.end() || found->second.set_aside.empty()) continue;
            entries->retry_all(found->second);
            state_->note(RecordKind::retry, {.stream = found->second.stream, .scope = scope});
        }
    }
    state_->announce(false);
}

bool Journal::retry_set_aside(EntryId id) {
    {
        const auto entries = state_->index->lock();
        auto* const entry = entries->find(id);
        if (!entry || entry->state != EntryState::set_aside) return false;
        entries->retry(*entry);
        state_->note(RecordKind::retry_one, entry->info());
    }
    state_->announce(false);
    return true;
}

bool Journal::drop_set_aside(EntryId id) {
    State::Ended ended;
    {
        const auto entries = state_->index->lock();
        auto* const entry = entries->find(id);
        if (!entry || entry->state != EntryState::set_aside) return false;
        ended = State::end(*entries, entry);
    }
    state_->note(RecordKind::forget_one, *ended.entry);
    state_->announce(ended.wants_clean_up);
    return true;
}

void Journal::forget_scope(std::uint32_t scope) {
    // What is appended from now on is not meant, also where it gets to the disk before the note.
    const auto forgotten = state_->index->forget(std::nullopt, scope);
    for (const auto stream : forgotten.streams)
        state_->note(RecordKind::forget_before, {.id = forgotten.first_kept, .stream = stream, .scope = scope});
    state_->announce(true);
}

void Journal::forget(std::uint8_t stream, std::uint32_t scope) {
    state_->index->forget(stream, scope);
    seal(stream, scope);
    state_->announce(true);
}

void Journal::seal(std::uint8_t stream, std::uint32_t scope) {
    if (const auto first = state_->index->first_owed(stream, scope))
        state_->writer->note({RecordKind::forget_before, stream, scope, state_->clock.wall_micros(), *first, {}});
}

void Journal::flush(std::move_only_function<void()> done) {
    state_->writer->after_notes([shard = &Shard::here(), done = std::move(done)]() mutable {
        shard->post([done = std::move(done)]() mutable { done(); });
    });
}

std::vector<EntryInfo> Journal::owed_by_scope(std::uint8_t stream, std::uint32_t scope) const {
    return state_->index->owed_by_scope(stream, scope);
}

Offered Journal::offered_since(std::uint8_t stream, std::uint64_t position) const {
    return state_->index->offered_since(stream, position);
}

std::optional<EntryInfo> Journal::released(EntryId id) const {
    const auto entries = state_->index->lock();
    const auto* const entry = entries->find(id);
    return entry && entry->state == EntryState::released ? std::optional(entry->info()) : std::nullopt;
}

std::vector<SetAsideEntry> Journal::set_aside_entries(std::optional<std::uint32_t> scope, std::size_t limit) const {
    return state_->index->set_aside_entries(scope, limit);
}

std::optional<SetAsideEntry> Journal::set_aside_entry(EntryId id) const {
    const auto entries = state_->index->lock();
    const auto* const entry = entries->find(id);
    if (!entry || entry->state != EntryState::set_aside) return std::nullopt;
    const auto& why = entry->ledger->set_aside.at(id);
    return SetAsideEntry{entry->info(), why.reason, why.at};
}

std::vector<EntryInfo> Journal::owed(std::uint8_t stream, std::size_t limit) const {
    return state_->index->owed(stream, limit);
}

Result<Bytes> Journal::read(EntryId id, ReadAhead* ahead) const {
    const auto place = state_->index->place(id);
    if (!place) return fail(Errc::not_found, fmt::format("journal entry {} is no longer pending", id.value()));
    return ahead != nullptr ? place->read(*ahead) : place->read();
}

bool Journal::can_load(std::uint8_t stream) const {
    return state_->index->can_load(stream, state_->clock);
}

SteadyTime Journal::load_retry_at(std::uint8_t stream) const {
    return state_->index->load_retry_at(stream);
}

Status Journal::load(std::uint8_t stream, std::vector<std::uint32_t>* scopes) {
    return load_spilled(*state_->index, state_->clock, stream, scopes);
}

Spilled Journal::spilled(std::uint8_t stream, std::uint32_t scope) const {
    const auto front = [](const SpillQueue& queue) -> std::optional<Spilled::Front> {
        if (queue.runs.empty()) return std::nullopt;
        return Spilled::Front{queue.runs.front().first, queue.runs.front().appended_at};
    };
    const auto entries = state_->index->lock();
    const auto* const ledger = entries->find_ledger(stream, scope);
    if (!ledger) return {};
    return {front(ledger->queues[0]), front(ledger->queues[1]), !entries->has_room(stream, ledger->queues[0])};
}

Result<Page> Journal::scan(std::uint8_t stream, Page::Position from) const {
    return scan_released(*state_->index, stream, from);
}

EntryId Journal::first_waiting(std::uint8_t stream, std::uint32_t scope) const {
    const auto entries = state_->index->lock();
    const auto* const ledger = entries->find_ledger(stream, scope);
    const auto front = ledger ? ledger->front() : std::nullopt;
    return front ? front->id : entries->next_id;
}

EntryId Journal::first_under_way(std::uint8_t stream, std::uint32_t scope) const {
    const auto entries = state_->index->lock();
    const auto* const ledger = entries->find_ledger(stream, scope);
    return ledger && !ledger->under_way.empty() ? ledger->under_way.front().id : entries->next_id;
}

const Notifier& Journal::changed() const {
    return state_->index->changed();
}

const Notifier& Journal::offers_changed() const {
    return state_->index->offers_changed();
}

Owed Journal::owed_of(std::uint8_t stream, std::uint32_t scope) const {
    return state_->index->owed_of(stream, scope, state_->writer->under_way_since());
}

Owed Journal::owed_total() const {
    return state_->index->owed_total(state_->options.counted_streams, state_->writer->under_way_since());
}

std::uint64_t Journal::owed_entries() const {
    return state_->index->owed();
}

std::uint64_t Journal::resident_entries() const {
    return state_->index->resident();
}

std::uint64_t Journal::bytes_on_disk() const {
    return state_->writer->bytes_on_disk();
}

Figures Journal::figures() const {
    Figures figures;
    state_->writer->collect(figures);
    figures.refused = state_->refused;
    return figures;
}

}  // namespace penumbra::journal
