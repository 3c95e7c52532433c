#include "journal/chain.h"

#include <algorithm>
#include <array>
#include <ranges>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"

namespace penumbra::journal {

namespace {

constexpr std::string_view kNewSuffix = ".segment.new";

}  // namespace

Chain::Chain(storage::FileSystem& files, const Clock& clock, Index& index, std::filesystem::path directory,
             std::uint8_t stream, Limits limits)
    : files_(&files),
      clock_(&clock),
      index_(&index),
      directory_(std::move(directory)),
      stream_(stream),
      limits_(limits),
      checkpoint_(files, index, directory_, stream) {}

Status Chain::recover(std::uint64_t& next_sequence) {
    // What a killed process deleted is gone from here on, before we delete what was kept because of it.
    TRY(files_->sync_directory(directory_));
    TRY(auto names, files_->list(directory_));
    for (const auto& name : names) {
        if (name.ends_with(kNewSuffix) || name == kNewCheckpointName) {
            TRY(files_->remove(directory_ / name));
        } else if (name == kCheckpointName) {
            checkpoint_.found();
        } else if (segment_of(name)) {
            TRY(recover_segment(name, next_sequence));
        } else {
            log_.warn("ignoring a file that does not belong to the journal",
                      {kv("file", (directory_ / name).native())});
        }
    }
    const auto position = limits_.checkpoint_interval ? checkpoint_.restore(segments_) : Checkpoint::Position{};
    Recovery recovery(*index_, stream_);
    std::uint64_t above = 0;  // all sequences of the segments before
    for (auto at = segments_.begin(); at != segments_.end(); ++at) {
        auto& segment = *at->second;
        const auto* const next = std::next(at) == segments_.end() ? nullptr : std::next(at)->second.get();
        if (at->second->header.first_sequence < above) {
            return fail(damaged_segment(at->second->path,
                                        {Errc::corrupt, "its records are older than those of the previous segment"}));
        }
        if (at->first >= position.segment) {
            TRY(read_records(segment, next, at->first == position.segment ? position.offset : 0, recovery, above));
        }
        segment.clean = segment.end == segment.size;
        const auto before = segments_.find(segment.header.previous);
        segment.clean_before = before == segments_.end() || before->second->clean;
    }
    next_sequence = std::max(next_sequence, above);
    return ok();
}

Status Chain::recover_segment(const std::string& name, std::uint64_t& next_sequence) {
    auto segment = std::make_unique<Segment>();
    segment->path = directory_ / name;
    TRY(segment->file, files_->open(segment->path));
    TRY(segment->size, segment->file->size());
    std::array<Byte, kSegmentHeaderBytes> bytes{};
    TRY(const auto got, segment->file->read_at(0, bytes));
    auto header = decode_segment_header(BytesView(bytes).first(got));
    if (!header) return fail(damaged_segment(segment->path, header.error()));
    const auto id = *segment_of(name);
    if (header.value().id != id || header.value().stream != stream_) {
        return fail(damaged_segment(
            segment->path,
            {Errc::corrupt, fmt::format("the file name does not match its content: segment {} of stream {}",
                                        header.value().id.value(), header.value().stream)}));
    }
    segment->header = header.value();
    segment->opened_at = clock_->now();
    segment->tell_when_drained = segment->is_closed = true;
    next_sequence = std::max(next_sequence, segment->header.first_sequence);
    bytes_ += segment->size;
    index_->lock()->streams[stream_].segments[id] = segment.get();
    segments_.emplace(id, std::move(segment));
    return ok();
}

Status Chain::read_records(Segment& segment, const Segment* next, std::uint64_t from, Recovery& recovery,
                           std::uint64_t& next_sequence) {
    Bytes bytes(segment.size);
    TRY(const auto got, segment.file->read_at(0, bytes));
    bytes.resize(got);
    std::optional<std::uint64_t> end;
    if (next) end = next->header.previous == segment.header.id ? next->header.previous_end : segment.size;
    Status applied = ok();
    const auto scanned = scan_segment(bytes, segment.header, end, [&](const Record& record) {
        next_sequence = std::max(next_sequence, record.header.sequence + 1);
        if (applied && record.offset >= from) applied = recovery.apply(segment, record);
    });
    if (!scanned) return fail(damaged_segment(segment.path, scanned.error()));
    TRY(std::move(applied));
    segment.end = scanned.value().end;
    if (segment.end < from) return fail(damaged_record(segment.path, segment.end, "a synced record does not check"));
    if (!next && segment.end != segment.size) {
        log_.warn(
            "discarding an incomplete, unacknowledged write at the end of a segment",
            {kv("file", segment.path.native()), kv("offset", segment.end), kv("bytes", segment.size - segment.end)});
    }
    if (!next && scanned.value().synced < segment.end) {
        // In the page cache of a process that was killed, perhaps, and we count on it from now on. Written again and
        // not only synced: when a sync failed then, these pages count as clean, and no sync of ours would write them.
        const auto tail = BytesView(bytes).first(segment.end).subspan(scanned.value().synced);
        TRY(segment.file->write_at(scanned.value().synced, {&tail, 1}));
        TRY(segment.file->sync_data());
    }
    return ok();
}

void Chain::failed(Error error) {
    ++failures_;
    // The first failure is answered by trying again with the next append, in a new segment; only a disk that fails that
    // too is left alone for a while.
    const auto pause =
        failures_ < 2 ? Millis(0) : std::min(Millis(25) * (1 << std::min(failures_ - 2, 6)), Millis(1000));
    retry_at_ = clock_->now() + pause;
    last_failure_ = std::move(error);
    log_.limited(failures_logged_, clock_->now())
        .error("cannot write to the journal", {kv("why", last_failure_.what), kv("stream", stream_)});
}

Result<Segment*> Chain::writable(std::uint64_t bytes, std::uint64_t next_sequence) {
    if (failures_ > 0 && clock_->now() < retry_at_) return fail(last_failure_);
    if (writable_) {
        auto& segment = *newest();
        // A record larger than a segment gets one of its own.
        if (segment.end == kSegmentHeaderBytes) return &segment;
        // An outage of the shadow must not fill the directory with small files.
        constexpr std::size_t kMaxSmallSegments = 64;
        const bool is_old = clock_->now() - segment.opened_at >= limits_.age && segments_.size() < kMaxSmallSegments;
        if (!is_old && segment.end + bytes <= limits_.segment_bytes) return &segment;
    }
    return start_segment(next_sequence);
}

Status Chain::ready_directory() {
    if (directory_ready_) return ok();
    TRY(const auto made, files_->make_directory(directory_));
    (void)made;  // also one that was there: a process that was killed made it, and did not come to the sync
    TRY(files_->sync_directory(directory_.parent_path()));
    directory_ready_ = true;
    return ok();
}

Status Chain::make_file(Segment& segment) {
    TRY(ready_directory());
    auto being_made = segment.path;
    being_made += ".new";
    TRY(segment.file, files_->create(being_made));
    std::array<Byte, kSegmentHeaderBytes> header;
    encode(segment.header, header);
    const BytesView part(header);
    TRY(segment.file->write_at(0, {&part, 1}));
    TRY(segment.file->sync_data());
    TRY(files_->rename(being_made, segment.path));
    segment.file->renamed(segment.path);
    TRY(files_->sync_directory(directory_));
    segment.size = segment.end = kSegmentHeaderBytes;
    return ok();
}

Result<Segment*> Chain::start_segment(std::uint64_t next_sequence) {
    auto segment = std::make_unique<Segment>();
    auto* last = newest();
    // From here on a file may come to be that says where the newest ends, also when we are told that it failed.
    writable_ = false;
    // Nothing in the newest was ever acknowledged: the new one takes its id, its name and its place.
    const bool replaces = last && last->end == kSegmentHeaderBytes;
    segment->header.stream = stream_;
    segment->header.id = SegmentId(last ? last->header.id.value() + (replaces ? 0 : 1) : 1);
    segment->header.first_sequence = next_sequence;
    segment->header.created_at = clock_->wall_micros();
    if (replaces) {
        segment->header.previous = last->header.previous;
        segment->header.previous_end = last->header.previous_end;
        segment->clean_before = last->clean_before;
    } else if (last) {
        segment->header.previous = last->header.id;
        segment->header.previous_end = last->end;
        segment->clean_before = last->clean;
    }
    segment->path = directory_ / segment_name(segment->header.id);
    segment->opened_at = clock_->now();
    if (auto made = make_file(*segment); !made) {
        auto error = storage::with_remedy(std::move(made).error());
        failed(error);
        return fail(std::move(error));
    }
    writable_ = true;
    bytes_ += segment->size;
    const auto entries = index_->lock();
    if (replaces) {
        ASSERT(last->live == 0);
        bytes_ -= last->size;
    } else if (last) {
        last->tell_when_drained = last->is_closed = true;
        wants_clean_up_ |= last->live == last->rejected;
    }
    entries->streams[stream_].segments[segment->header.id] = segment.get();
    auto& place = segments_[segment->header.id];
    place = std::move(segment);
    return place.get();
}

Status Chain::write(Segment& segment, std::span<const BytesView> parts, std::uint64_t bytes) {
    auto done = segment.file->write_at(segment.end, parts);
    if (done && !INJECT("journal.skip_sync")) done = segment.file->sync_data();
    if (!done) {
        // How much of it is in the file, or on disk, nobody knows: the segment ends where it did, and is left.
        const auto size = segment.file->size();
        const auto now = size ? std::max(size.value(), segment.end) : segment.end + bytes;
        bytes_ += now - segment.size;
        segment.size = now;
        segment.clean = false;  // whatever the size says now: what a crash leaves of it is open
        writable_ = false;
        index_->tell_when_drained(segment);
        auto error = storage::with_remedy(std::move(done).error());
        failed(error);
        return fail(std::move(error));
    }
    failures_ = 0;
    segment.end += bytes;
    segment.size = segment.end;
    bytes_ += bytes;
    // Before its entries are known, so that their last settle is heard of.
    if (segment.size >= limits_.idle_bytes) index_->tell_when_drained(segment);
    return ok();
}

std::vector<const Segment*> Chain::deletable(Deletions which) const {
    std::vector<const Segment*> older, going;
    for (const auto& [id, segment] : segments_) {
        if (segment.get() == newest()) break;
        const bool depends = !segment->clean_before || !segment->stays_behind.empty();
        const bool goes =
            index_->is_drained(*segment) && !(depends && (deletions_uncertain_ || segment->is_pinned_by(older)));
        if (goes) going.push_back(segment.get());
        if (!goes || which == Deletions::next) older.push_back(segment.get());
    }
    return going;
}

bool Chain::update_checkpoint(Wants wants) {
    auto remaining = bytes_;
    bool is_blocking = false;
    for (const auto* segment : deletable(Deletions::all)) {
        remaining -= std::min(remaining, segment->size);
        is_blocking |= !checkpoint_.allows_deleting(segment->header.id);
    }
    const bool is_due = clock_->now() >= checkpoint_due();
    if (is_due) checkpoint_due_ = clock_->now() + *limits_.checkpoint_interval;
    const auto has_failed = [&](const Status& done) {
        if (!done)
            log_.limited(failures_logged_, clock_->now())
                .warn("cannot update the journal's checkpoint; a restart may take longer",
                      {kv("why", done.error().what)});
        return !done;
    };
    if (needs_checkpoint(remaining)) {
        if (!is_due && !wants.closing && !(wants.small && is_blocking)) return false;
        if (!has_failed(checkpoint_.write(*newest())) || !is_blocking) return false;
    }
    return has_failed(checkpoint_.remove());
}

bool Chain::delete_settled(bool& deleted) {
    bool again = false;
    for (const auto* going : deletable(Deletions::next)) {
        const auto& segment = *going;
        const auto id = segment.header.id;
        if (!checkpoint_.allows_deleting(id)) continue;
        auto removed = files_->remove(segment.path);
        if (!removed) {
            log_.limited(failures_logged_, clock_->now())
                .warn("cannot delete a replayed segment; retrying later", {kv("why", removed.error().what)});
            again = true;
            continue;
        }
        bytes_ -= std::min(bytes_, segment.size);
        index_->lock()->streams[stream_].segments.erase(id);
        segments_.erase(id);
        deleted = true;
    }
    if (deleted) {
        if (auto synced = files_->sync_directory(directory_); !synced) {
            deletions_uncertain_ = true;
            log_.warn(
                "cannot sync the journal directory; after a crash, deleted segments may reappear and be replayed again",
                {kv("why", synced.error().what)});
        }
    }
    return again;
}

bool Chain::clean_up(std::uint64_t next_sequence, Wants wants) {
    bool again = false;
    wants_clean_up_ = false;  // A segment that is closed below may make a move of rejected entries worthwhile.
    if (auto* last = newest(); last && last->end > kSegmentHeaderBytes) {
        const bool due =
            wants.small || last->size >= limits_.idle_bytes || clock_->now() - last->opened_at >= limits_.idle_age;
        if (due && index_->is_drained(*last)) {
            if (failures_ > 0 && clock_->now() < retry_at_) {
                again = true;
            } else {
                again = !start_segment(next_sequence);
            }
        }
    }
    again |= update_checkpoint(wants);
    // What goes may be what kept another one: again, with the directory synced in between, until nothing more goes.
    for (bool deleted = true; deleted;) {
        deleted = false;
        again |= delete_settled(deleted);
    }
    return again;
}

}  // namespace penumbra::journal
