#include "journal/checkpoint.h"

#include <cerrno>

namespace penumbra::journal {

Result<Bytes> Checkpoint::read() const {
    TRY(const auto file, files_->open(path_));
    TRY(const auto size, file->size());
    Bytes bytes(size);
    TRY(const auto got, file->read_at(0, bytes));
    bytes.resize(got);
    return bytes;
}

Checkpoint::Position Checkpoint::restore(const Segments& segments) {
    if (!may_exist_) return {};
    auto snapshot = [&]() -> Result<Snapshot> {
        TRY(const auto bytes, read());
        return Snapshot::decode(bytes);
    }();
    const auto entries = index_->lock();
    if (!snapshot || !snapshot.value().fits(*entries, segments)) {
        const std::string why = snapshot ? "it does not match the segments" : snapshot.error().what;
        log_.warn("ignoring the journal's checkpoint and reading all segments",
                  {kv("file", path_.native()), kv("why", why)});
        return {};
    }
    const Position position{snapshot.value().segments.back().id, snapshot.value().segments.back().end};
    std::move(snapshot.value()).restore(*entries, segments);
    return position;
}

Status Checkpoint::write(const Segment& newest) {
    Version version;
    Snapshot snapshot;
    {
        const auto entries = index_->lock();
        version = {entries->streams[stream_].changes, newest.header.id, newest.end};
        if (version == written_) return ok();
        snapshot = Snapshot::of(*entries, stream_);
    }
    const auto temporary = path_.parent_path() / kNewCheckpointName;
    if (auto replaced = replace(temporary, snapshot); !replaced) {
        [[maybe_unused]] const auto removed = files_->remove(temporary);  // or the next attempt overwrites it
        return replaced;
    }
    written_ = version;
    drained_.clear();
    for (const auto& segment : snapshot.segments) {
        if (segment.live == 0 && segment.id != newest.header.id) drained_.insert(segment.id);
    }
    return ok();
}

Status Checkpoint::replace(const std::filesystem::path& temporary, const Snapshot& snapshot) {
    TRY(const auto file, files_->create(temporary));
    TRY(snapshot.write(*file));
    TRY(file->sync_data());
    may_exist_ = true;
    TRY(files_->rename(temporary, path_));
    return files_->sync_directory(path_.parent_path());
}

Status Checkpoint::remove() {
    if (!may_exist_) return ok();
    written_.reset();
    if (auto removed = files_->remove(path_); !removed && removed.error().detail != ENOENT) return removed;
    TRY(files_->sync_directory(path_.parent_path()));
    may_exist_ = false;
    drained_.clear();
    return ok();
}

}  // namespace penumbra::journal
