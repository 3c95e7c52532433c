#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/result.h"
#include "base/strong.h"
#include "runtime/notifier.h"
#include "runtime/shard.h"
#include "runtime/task.h"
#include "storage/file_system.h"

namespace penumbra::journal {

/// Names one record for as long as it is owed; grows with each append, also across restarts.
using EntryId = Strong<std::uint64_t, struct EntryIdTag>;

/// The caller's classes of an entry, one bit each. The journal keeps them in memory and counts entries by them.
using Tags = std::uint16_t;
constexpr std::size_t kTagBits = 9;

struct Options {
    std::filesystem::path directory;
    std::uint64_t segment_bytes = 64 << 20;
    std::uint64_t quota_bytes = std::uint64_t{8} << 30;  ///< past it append fails with Errc::overloaded
    std::uint64_t pending_bytes =
        256 << 20;  ///< accepted and not on disk yet; past it append fails with Errc::overloaded
    /// The segment that is written to, once all of it is settled, is replaced by an empty one when it has this size or
    /// age.
    std::uint64_t idle_segment_bytes = 4 << 20;
    Millis idle_segment_age = Seconds(10);
    /// A segment takes records for this long. Settling is not stored, so a crash repeats the settled entries of the
    /// segments that remain.
    Millis segment_age = Seconds(2);
    Tags (*tags_of)(BytesView payload) = nullptr;
    Tags discarded_tags = 0;  ///< settle() treats an entry with one of these as discard() does
    /// Released entries of a stream that stay in memory. Younger ones are spilled: see Journal::load().
    std::size_t window = SIZE_MAX;
    Tags resident_tags = 0;  ///< an entry with one of these is never spilled
    /// A journal with a window stores its index this often while it is large, so that a restart reads only its end.
    Millis checkpoint_interval = Seconds(5);
    /// owed_total() counts the streams below this number.
    unsigned counted_streams = 256;
    /// The window of the other streams. Their entries wait for a time, so a scope may use what the others leave.
    std::size_t uncounted_window = SIZE_MAX;
};

/// The memory of an entry that is not spilled, in bytes.
constexpr std::uint64_t kMemoryPerOwed = 128;

/// The bytes of a payload, which append() joins.
struct Payload {
    Payload(BytesView whole) : rest(whole) {}     // NOLINT(google-explicit-constructor)
    Payload(const Bytes& whole) : rest(whole) {}  // NOLINT(google-explicit-constructor)
    Payload(BytesView first, BytesView second) : head(first), rest(second) {}

    BytesView head;
    BytesView rest;
};

/// What the journal knows of a record without reading it. `stream` is the cluster that is owed (0 source, 1 target),
/// `scope` the migration it belongs to; both are the caller's numbers.
struct EntryInfo {
    EntryId id;
    std::uint8_t stream = 0;
    std::uint32_t scope = 0;
    std::int64_t appended_at = 0;  ///< wall clock, microseconds
    Tags tags = 0;
    bool is_retried = false;  ///< it was set aside, so younger entries may have overtaken it
};

/// Counts of what is owed, for gates, status and metrics.
struct Owed {
    std::uint64_t entries = 0;
    std::uint64_t set_aside = 0;          ///< of these: refused for good, waiting for an operator
    std::int64_t oldest_appended_at = 0;  ///< wall clock, microseconds; 0 when nothing is owed
    std::int64_t oldest_waiting_at = 0;   ///< of those that are not set aside; owed_of() only
    std::uint64_t on_disk = 0;            ///< owed_of() only, as `by_tag`
    std::array<std::uint64_t, kTagBits> by_tag = {};

    std::uint64_t tagged(Tags one) const { return by_tag[static_cast<std::size_t>(std::countr_zero(one))]; }
};

/// The spilled entries of one scope and stream. Untagged and tagged entries are loaded independently of each other.
struct Spilled {
    struct Front {
        EntryId id;                    ///< no spilled entry of this class has a lower id
        std::int64_t appended_at = 0;  ///< of that entry, or of an older one
    };
    std::optional<Front> untagged, tagged;
    bool is_untagged_full = false;  ///< no untagged entry is loaded before some of those in memory have ended
};

/// The released entries in memory that a reader has not seen yet.
struct Offered {
    std::vector<EntryInfo> entries;  ///< in the order in which they were released, loaded or retried
    std::uint64_t position = 0;      ///< for the next call
    std::size_t released = 0;        ///< all released entries of the stream that are in memory
};

/// Some released entries of a stream, spilled or not, in the order of their ids.
struct Page {
    struct Position {
        std::uint64_t segment = 0;
        std::uint32_t offset = 0;
    };
    std::vector<std::pair<EntryInfo, Bytes>> entries;  ///< may be empty before the end
    std::optional<Position> next;                      ///< nothing at the end of the stream
};

/// A record that the shadow refuses, and what it said.
struct SetAsideEntry {
    EntryInfo entry;
    std::string reason;
    std::int64_t set_aside_at = 0;  ///< wall clock, microseconds
};

/// The bytes that follow the record which one reader has read last. Entries that are read in the order of their ids
/// then share their system calls. It serves one stream of one journal, and one thread at a time.
class ReadAhead {
    friend struct Place;
    std::uint64_t segment_ = 0;
    std::uint64_t offset_ = 0;
    Bytes bytes_;
};

/// Totals since open, for metrics. One writer each, read at any time.
struct Figures {
    std::uint64_t records = 0;         ///< on disk
    std::uint64_t bytes = 0;           ///< on disk
    std::uint64_t syncs = 0;           ///< of data; records per sync is the size of a group commit
    std::uint64_t failed_records = 0;  ///< answered with Errc::io
    std::uint64_t refused = 0;         ///< past a bound: answered with Errc::overloaded
    Nanos writing{};                   ///< time in write and sync
};

/// The durable log of shadow writes that the shadow has not acknowledged: append, group commit by fdatasync, recovery,
/// deletion of segments whose records are all settled. What a record holds is the caller's business.
///
/// append(), settle(), release() and set_aside() are for any shard and never block it: a writer thread does the disk.
/// Format: README.md.
class Journal {
  public:
    /// Opens or creates; recovers what is owed. A torn tail of the last segment is its end; damage elsewhere is
    /// Errc::corrupt and names file and offset. A directory in use by another process is Errc::conflict.
    static Result<std::unique_ptr<Journal>> open(Options options, const Clock& clock);
    static Result<std::unique_ptr<Journal>> open(Options options, const Clock& clock, storage::FileSystem& files);
    /// Writes and syncs what was appended. The shards must still be there: they are sent the answers.
    ~Journal();

    /// How long a record stays on disk. Settled ones that are still there are offered again after a restart;
    /// `behind_older` is for a record that must then come behind the older ones of its scope and stream: it stays as
    /// long as those.
    enum class Stays : std::uint8_t { until_settled, behind_older };

    /// `durable` runs on the calling shard once the record is on disk (fdatasync returned), or with why it is not; then
    /// nothing is owed. It never runs inside append(). Until release() or settle() the record counts as under way and
    /// is not offered for replay. `appended_at` is for a record whose write is older than the call.
    void append(std::uint8_t stream, std::uint32_t scope, Payload payload,
                std::move_only_function<void(Result<EntryId>)> durable, Stays stays = Stays::until_settled,
                std::optional<std::int64_t> appended_at = {});
    /// No record on disk has this id or a higher one.
    EntryId next_id() const;
    /// The shadow has it: nothing is owed any more. Forgotten settles (a crash) only mean a replay.
    void settle(EntryId id);
    /// Settles an entry that a restart must not replay. The writer stores that with its next group commit.
    void discard(EntryId id);
    /// The same for an entry that may be spilled.
    void discard(const EntryInfo& entry);
    /// Whoever appended it gives up on it: offered for replay from now on. False: nothing is owed under this id.
    bool release(EntryId id);
    /// False once it is settled, forgotten or dropped, and while it is spilled.
    bool is_owed(EntryId id) const;
    /// The shadow refuses it for good: kept, counted, not offered again until retry_set_aside(). Survives a restart
    /// with its reason (of which the first kMaxReasonBytes are kept) once it was written, which is soon.
    void set_aside(EntryId id, std::string reason);
    void retry_set_aside(std::uint32_t scope);
    /// The same for one entry. False: it is not set aside.
    bool retry_set_aside(EntryId id);
    /// An operator gives an entry up that is set aside: nothing is owed for it any more, also after a restart once that
    /// was written, which is soon. False: it is not set aside.
    bool drop_set_aside(EntryId id);
    static constexpr std::size_t kMaxReasonBytes = 1024;
    /// Of one scope or of all. Any thread.
    std::vector<SetAsideEntry> set_aside_entries(std::optional<std::uint32_t> scope, std::size_t limit) const;
    std::optional<SetAsideEntry> set_aside_entry(EntryId id) const;

    /// At most `limit` released entries of `stream` that are in memory, oldest first. Any thread.
    std::vector<EntryInfo> owed(std::uint8_t stream, std::size_t limit) const;
    /// The same for all of one scope.
    std::vector<EntryInfo> owed_by_scope(std::uint8_t stream, std::uint32_t scope) const;
    /// `position` is 0, or Offered::position of the last call.
    Offered offered_since(std::uint8_t stream, std::uint64_t position) const;
    /// The entry, if it is offered for replay.
    std::optional<EntryInfo> released(EntryId id) const;
    /// The payload; checksum verified. Blocks on the disk: call it on a Worker or a background shard.
    Result<Bytes> read(EntryId id, ReadAhead* ahead = nullptr) const;

    /// Whether a scope has spilled entries and room for them in memory. Takes no lock, and may be true without cause
    /// until the next load().
    bool can_load(std::uint8_t stream) const;
    /// When can_load() turns true again after a failed load(), or SteadyTime::max(). Nothing is notified then.
    SteadyTime load_retry_at(std::uint8_t stream) const;
    /// Reads one part of a segment, and brings the oldest spilled entries of such scopes into memory. Blocks on the
    /// disk. An error concerns `scopes`, if that is not null: those whose next entries cannot be read.
    Status load(std::uint8_t stream, std::vector<std::uint32_t>* scopes = nullptr);
    Spilled spilled(std::uint8_t stream, std::uint32_t scope) const;
    /// Reads about a megabyte of the stream's files, and loads nothing. Blocks on the disk.
    Result<Page> scan(std::uint8_t stream, Page::Position from) const;

    /// Every entry of the scope with a lower id is settled or set aside.
    EntryId first_waiting(std::uint8_t stream, std::uint32_t scope) const;
    /// Every entry of the scope with a lower id is released, settled or set aside.
    EntryId first_under_way(std::uint8_t stream, std::uint32_t scope) const;
    /// Notified when an entry is offered in memory, and when one ends or is set aside.
    const Notifier& changed() const;
    /// The same, except for an entry that is settled while it is under way. Every write with an intent does that.
    const Notifier& offers_changed() const;

    /// Under-way, released and set-aside entries of one scope and stream; an append counts from before append()
    /// returns. Any thread, exact at some moment during the call; the oldest may be too old by one group commit while
    /// all that is owed is still on its way to the disk.
    Owed owed_of(std::uint8_t stream, std::uint32_t scope) const;
    Owed owed_total() const;
    /// The entries of all streams. Takes no lock.
    std::uint64_t owed_entries() const;
    /// Those of them that are not spilled.
    std::uint64_t resident_entries() const;
    std::uint64_t bytes_on_disk() const;
    Figures figures() const;

    /// Drops everything owed by a scope (its migration was cancelled or completed): nobody wants it any more. What is
    /// appended from then on is owed. Takes time by what is owed: not for a shard with clients.
    void forget_scope(std::uint32_t scope);
    /// The same for one stream.
    void forget(std::uint8_t stream, std::uint32_t scope);
    /// A restart does not offer the settled entries again that are older than all pending ones of the scope.
    void seal(std::uint8_t stream, std::uint32_t scope);
    /// Runs `done` on the calling shard once the writer has stored all earlier discards and seals, or has failed to.
    void flush(std::move_only_function<void()> done);

  private:
    struct State;
    explicit Journal(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::journal
