#include "journal/inspect.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <map>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "journal/spill.h"
#include "storage/file_system.h"

namespace penumbra::journal {

namespace fs = std::filesystem;

namespace {

std::optional<std::uint8_t> stream_named(std::string_view name) {
    if (!name.starts_with(kStreamPrefix)) return std::nullopt;
    name.remove_prefix(kStreamPrefix.size());
    std::uint8_t stream = 0;
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), stream);
    if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
    return stream;
}

/// At most `limit` bytes from the start of it. Without the right to write: an operator's look at somebody else's files.
Result<Bytes> contents(const fs::path& path, std::size_t limit = SIZE_MAX) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return fail(system_error("open", path.native(), errno));
    Bytes bytes;
    struct stat status {};
    int error = ::fstat(fd, &status) == 0 ? 0 : errno;
    if (error == 0) bytes.resize(std::min(limit, static_cast<std::size_t>(status.st_size)));
    std::size_t got = 0;
    while (error == 0 && got < bytes.size()) {
        const auto n = ::pread(fd, bytes.data() + got, bytes.size() - got, static_cast<off_t>(got));
        if (n == 0) break;
        if (n > 0) got += static_cast<std::size_t>(n);
        if (n < 0 && errno != EINTR) error = errno;
    }
    ::close(fd);
    if (error != 0) return fail(system_error("read", path.native(), error));
    bytes.resize(got);
    return bytes;
}

/// What the records of one stream leave owed, as recovery reads them.
class Balance {
  public:
    /// True if the record holds an entry that no earlier record held.
    bool apply(const Record& record) {
        const auto& header = record.header;
        if (const auto entry = entry_in(record)) return add(header, *entry);
        const auto note = decode_set_aside(record.payload);
        if (header.kind == RecordKind::retry) rejected_.erase(header.scope);
        if (!note) return false;
        const EntryId id(note.value().sequence);
        if (header.kind == RecordKind::set_aside) rejected_[header.scope].emplace(id, note.value().reason);
        if (header.kind == RecordKind::retry_one) rejected_[header.scope].erase(id);
        if (header.kind == RecordKind::forget_one) dropped_.insert(id);
        if (header.kind == RecordKind::forget_before) forget(header.scope, id);
        return false;
    }

    void give(Inspection& out) {
        for (const auto& [id, entry] : moved_) entries_.push_back(entry);
        std::ranges::sort(entries_, {}, id_of);
        for (; !entries_.empty(); entries_.pop_front()) {
            const auto& info = entries_.front().info;
            if (info.id < first_kept_[info.scope] || dropped_.contains(info.id)) continue;
            out.owed.push_back(entries_.front());
            out.rejected.insert(rejected_[info.scope].extract(info.id));
        }
    }

  private:
    static EntryId id_of(const InspectedEntry& entry) { return entry.info.id; }

    bool add(const RecordHeader& header, const StoredEntry& stored) {
        const EntryId id(stored.sequence);
        const InspectedEntry entry{{id, header.stream, header.scope, header.appended_at}};
        if (header.kind != RecordKind::moved) {
            entries_.push_back(entry);
            return true;
        }
        dropped_.erase(id);
        rejected_[header.scope][id] = stored.reason;
        return !std::ranges::binary_search(entries_, id, {}, id_of) && moved_.emplace(id, entry).second;
    }
    void forget(std::uint32_t scope, EntryId first_kept) {
        first_kept_[scope] = std::max(first_kept_[scope], first_kept);
    }

    std::deque<InspectedEntry> entries_;
    std::map<EntryId, InspectedEntry> moved_;  // whose first record is gone
    IdSet dropped_;
    std::map<std::uint32_t, EntryId> first_kept_;
    std::map<std::uint32_t, std::map<EntryId, std::string>> rejected_;
};

Error damage_of(const fs::path& path, const Error& error) {
    return {Errc::corrupt, fmt::format("{}: {}", path.native(), error.what)};
}

/// Of the file's first bytes; its name and place are part of what must agree.
Result<SegmentHeader> header_of(const fs::path& path, std::uint8_t stream, BytesView bytes) {
    TRY(const auto header, decode_segment_header(bytes));
    if (header.id != *segment_of(path.filename().native()) || header.stream != stream) {
        return fail(Errc::corrupt, fmt::format("the file name does not match its content: segment {} of stream {}",
                                               header.id.value(), header.stream));
    }
    return header;
}

/// The segments of a stream with their headers, oldest first.
Result<std::vector<InspectedSegment>> segments_of(const fs::path& directory, std::uint8_t stream,
                                                  std::vector<std::string>& strangers) {
    TRY(const auto names, storage::FileSystem::system().list(directory));
    std::vector<InspectedSegment> segments;
    for (const auto& name : names) {
        const auto path = directory / name;
        if (name == kCheckpointName || name == kNewCheckpointName) continue;
        if (!segment_of(name)) {
            strangers.push_back(path.native());
            continue;
        }
        const auto bytes = contents(path, kSegmentHeaderBytes);
        // Deleted since the directory was listed, by the process that has the journal: all of it was settled.
        if (!bytes && bytes.error().detail == ENOENT) continue;
        auto& segment = segments.emplace_back();
        segment.path = path;
        if (!bytes) {
            segment.damage = bytes.error();
        } else if (auto header = header_of(path, stream, bytes.value())) {
            segment.header = header.value();
        } else {
            segment.damage = damage_of(path, header.error());
        }
    }
    return segments;
}

/// Where the segment's successor says that it ends; nothing for the newest one, which may have a torn tail.
std::optional<std::uint64_t> end_of(const InspectedSegment& segment, const InspectedSegment* next,
                                    std::uint64_t file_size) {
    if (!next) return std::nullopt;
    return !next->damage && next->header.previous == segment.header.id ? next->header.previous_end : file_size;
}

using Show = std::function<void(const EntryInfo&, BytesView)>;

void inspect_segment(InspectedSegment& segment, const InspectedSegment* next, Balance& balance, const Show& show) {
    Bytes bytes;
    Result<Scanned> scanned = fail(Errc::internal, "not read");
    std::optional<std::uint64_t> end;
    // Twice: what is written while we read may look like damage once.
    for (int look = 0; look < 2 && !scanned; ++look) {
        auto read = contents(segment.path);
        if (!read) {
            segment.damage = read.error();
            return;
        }
        bytes = std::move(read.value());
        end = end_of(segment, next, bytes.size());
        scanned = scan_segment(bytes, segment.header, end, [](const Record&) {});
    }
    segment.bytes = bytes.size();
    // What stands before the damage is good: the sums say so.
    const auto stream = segment.header.stream;
    [[maybe_unused]] const auto again = scan_segment(bytes, segment.header, end, [&](const Record& record) {
        ++segment.records;
        if (!balance.apply(record)) return;
        ++segment.entries;
        const auto entry = *entry_in(record);
        if (show)
            show({EntryId(entry.sequence), stream, record.header.scope, record.header.appended_at}, entry.payload);
    });
    if (!scanned) {
        segment.damage = damage_of(segment.path, scanned.error());
    } else if (!end) {
        segment.torn_bytes = segment.bytes - scanned.value().end;
    }
}

}  // namespace

bool Inspection::damaged() const {
    return std::ranges::any_of(segments, [](const auto& segment) { return segment.damage.has_value(); });
}

bool Inspection::is_owed(const EntryInfo& entry) const {
    // The streams are in the order of the names of their directories.
    const auto key = [](const InspectedEntry& one) { return std::pair(std::to_string(one.info.stream), one.info.id); };
    return std::ranges::binary_search(owed, key({entry}), {}, key);
}

Result<Inspection> inspect(const fs::path& directory,
                           const std::function<void(const EntryInfo&, BytesView payload)>& show) {
    TRY(const auto names, storage::FileSystem::system().list(directory));
    Inspection out;
    for (const auto& name : names) {
        const auto stream = stream_named(name);
        if (stream) {
            TRY(auto segments, segments_of(directory / name, *stream, out.strangers));
            Balance balance;
            for (std::size_t i = 0; i < segments.size(); ++i) {
                const auto* next = i + 1 < segments.size() ? &segments[i + 1] : nullptr;
                if (!segments[i].damage) inspect_segment(segments[i], next, balance, show);
                out.segments.push_back(std::move(segments[i]));
            }
            balance.give(out);
        } else if (name != "lock") {
            out.strangers.push_back((directory / name).native());
        }
    }
    return out;
}

}  // namespace penumbra::journal
