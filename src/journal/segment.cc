#include "journal/segment.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::journal {

void Segment::count(const RecordHeader& record) {
    if (record.kind == RecordKind::closed) return;
    scopes.insert(record.scope);
    if (record.kind != RecordKind::entry) stays_behind.insert(record.scope);
}

bool Segment::is_pinned_by(std::span<const Segment* const> older) const {
    return std::ranges::any_of(older, [&](const Segment* other) {
        if (!clean_before && other->header.id == header.previous) return true;
        return std::ranges::any_of(stays_behind, [&](auto scope) { return other->scopes.contains(scope); });
    });
}

Error damaged_segment(const std::filesystem::path& path, Error error) {
    error.what = fmt::format("{}: {}", path.native(), error.what);
    if (error.code == Errc::corrupt) {
        error.what +=
            "; the pending writes in this file are lost. Restore the file from a backup. Otherwise move it out of the "
            "directory, restart, then copy and verify every migration that was shadowed";
    }
    return error;
}

Error damaged_record(const std::filesystem::path& path, std::uint64_t offset, std::string_view what) {
    return damaged_segment(path, {Errc::corrupt, fmt::format("damaged at offset {} ({})", offset, what)});
}

Result<Chunk> SegmentReader::chunk(std::uint32_t offset, std::size_t bytes) const {
    if (offset >= end) return fail(damaged_record(path, offset, "a pending record is missing"));
    Chunk out{.bytes = Bytes(std::min<std::uint64_t>(bytes, end - offset)), .begin = offset, .end = offset};
    TRY(const auto got, file->read_at(offset, out.bytes));
    const char* wrong = "the record is truncated";
    for (auto rest = BytesView(out.bytes).first(got); rest.size() >= kRecordHeaderBytes;) {
        Record record{.offset = out.end};
        if (const char* broken = decode_record_header(rest, id, out.end, record.header)) {
            wrong = broken;
            break;
        }
        const auto size = record_bytes(record.header.length);
        if (size > rest.size()) {
            if (out.records.empty() && size > bytes) return chunk(offset, size);
            break;
        }
        record.payload = rest.subspan(kRecordHeaderBytes, record.header.length);
        out.records.push_back(record);
        out.end += static_cast<std::uint32_t>(size);
        rest = rest.subspan(size);
    }
    if (out.records.empty()) return fail(damaged_record(path, offset, wrong));
    return out;
}

Result<BytesView> Place::payload_in(BytesView bytes) const {
    std::optional<StoredEntry> entry;
    const char* const wrong = [&]() -> const char* {
        if (bytes.size() < kRecordHeaderBytes + length) return "the record is truncated";
        Record record{.offset = offset, .payload = bytes.subspan(kRecordHeaderBytes, length)};
        if (const char* header = decode_record_header(bytes, segment.id, offset, record.header)) return header;
        if (record.header.length != length) return "found a different record";
        if (!is_intact(record)) return "payload checksum mismatch";
        entry = entry_in(record);
        return entry && entry->sequence == info.id.value() ? nullptr : "found a different record";
    }();
    if (wrong) {
        return fail(Errc::corrupt,
                    fmt::format("{}: damaged at offset {} ({}); check the disk, and copy and verify scope {} again "
                                "before this entry is dropped",
                                segment.path.native(), offset, wrong, info.scope));
    }
    return entry->payload;
}

Result<Bytes> Place::read() const {
    Bytes bytes(kRecordHeaderBytes + length);
    TRY(const auto got, segment.file->read_at(offset, bytes));
    TRY(const auto payload, payload_in(BytesView(bytes).first(got)));
    bytes.erase(bytes.begin(), bytes.end() - static_cast<std::ptrdiff_t>(payload.size()));
    return bytes;
}

Result<Bytes> Place::read(ReadAhead& ahead) const {
    // Copying this much costs about as much as the system call, so a reader that jumps loses little.
    constexpr std::uint64_t kReadAheadBytes = 8 << 10;
    const std::uint64_t size = kRecordHeaderBytes + length;
    if (size > kReadAheadBytes / 2) return read();
    auto& bytes = ahead.bytes_;
    if (ahead.segment_ != segment.id.value() || offset < ahead.offset_ ||
        offset + size > ahead.offset_ + bytes.size()) {
        ahead.segment_ = segment.id.value();
        ahead.offset_ = offset;
        // The file may still change behind its indexed end.
        bytes.resize(std::min(kReadAheadBytes, segment.end - offset));
        const auto got = segment.file->read_at(offset, bytes);
        bytes.resize(got ? got.value() : 0);
    }
    if (const auto payload = payload_in(BytesView(bytes).subspan(offset - ahead.offset_)))
        return copy_of(payload.value());
    // The disk may have failed on another record, so only a read of this one decides.
    bytes.clear();
    return read();
}

}  // namespace penumbra::journal
