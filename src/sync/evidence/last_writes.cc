#include "sync/evidence/last_writes.h"

#include <system_error>

#include "base/bytes.h"
#include "storage/file_system.h"
#include "storage/whole_file.h"

namespace penumbra::sync {

namespace {

constexpr std::uint8_t kLastWritesVersion = 1;
constexpr auto* kLastWritesName = "last-writes";

Result<UnsyncedWrites> decode_unsynced(Reader& in) {
    UnsyncedWrites unsynced;
    TRY(const auto is_complete, in.u8());
    unsynced.is_complete = is_complete != 0;
    TRY(unsynced.since, in.u32());
    TRY(const auto count, in.u32());
    for (std::uint32_t i = 0; i < count; ++i) {
        auto& write = unsynced.writes.emplace_back();
        TRY(write.scope, in.u32());
        TRY(write.table, in.u32());
        TRY(write.token, in.i64());
        TRY(write.at, in.u32());
    }
    return unsynced;
}

Result<LastWrites> read_last_writes(const storage::StateDirectory& directory) {
    TRY(const auto text, storage::read_whole(directory.path() / kLastWritesName));
    Reader in(bytes_of(text));
    TRY(const auto version, in.u8());
    TRY(const auto length, in.u16());
    TRY(const auto run, in.take(length));
    if (version != kLastWritesVersion || text_of(run) != storage::without_device(directory.previous_run()))
        return fail(Errc::conflict, "another process has had the directory since");
    std::set<routing::ScopeId> ids;
    TRY(const auto count, in.u32());
    for (std::uint32_t i = 0; i < count; ++i) {
        TRY(const auto id, in.u32());
        ids.emplace(id);
    }
    LastWrites last;
    last.tables = AnnouncedTables::decode(ids);
    for (auto& unsynced : last.unsynced) {
        TRY(unsynced, decode_unsynced(in));
    }
    return last;
}

void read_left_memory(const storage::WriteMemory& memory, LastWrites& last) {
    auto contents = memory.read(0);
    const auto& marks = memory.marks();
    for (const auto side : routing::kSides) {
        const auto at = static_cast<std::size_t>(side);
        auto& unsynced = last.unsynced[at] = {.writes = {}, .since = marks.synced_until[at]};
        unsynced.is_complete = std::max(contents.forgotten_until, marks.foreign_until[at].load()) < unsynced.since;
        unsynced.add(contents.writes, side);
    }
    const auto pending_since = std::max<Moment>(marks.pending_since, 1);
    if (contents.pending_forgotten_until >= pending_since) return;
    std::erase_if(contents.writes, [pending_since](const RecordedWrite& write) {
        using enum RecordedWrite::State;
        return write.state == ended || (write.state == pending && write.at < pending_since);
    });
    last.unfinished = std::move(contents.writes);
}

}  // namespace

LastWrites LastWrites::of_previous(const storage::StateDirectory& directory) {
    if (directory.is_outdated()) return {};
    // Without the file the caller doubts more, so the reason does not matter.
    auto stored = read_last_writes(directory);
    auto last = stored ? std::move(stored).value() : LastWrites();
    if (const auto memory = storage::WriteMemory::of_previous(directory)) read_left_memory(*memory, last);
    return last;
}

LastWritesFile::LastWritesFile(const storage::StateDirectory& directory)
    : path_(directory.path() / kLastWritesName), run_(storage::without_device(directory.run())) {}

Status LastWritesFile::store(const std::set<routing::ScopeId>& tables,
                             const std::array<UnsyncedWrites, 2>& unsynced) const {
    Bytes bytes;
    Writer out(bytes);
    out.u8(kLastWritesVersion);
    out.u16(static_cast<std::uint16_t>(run_.size()));
    out.raw(run_);
    out.u32(static_cast<std::uint32_t>(tables.size()));
    for (const auto id : tables) out.u32(id.value());
    for (const auto& of_side : unsynced) {
        out.u8(of_side.is_complete ? 1 : 0);
        out.u32(of_side.since);
        out.u32(static_cast<std::uint32_t>(of_side.writes.size()));
        for (const auto& write : of_side.writes) {
            out.u32(write.scope);
            out.u32(write.table);
            out.i64(write.token);
            out.u32(write.at);
        }
    }
    return storage::write_whole(path_, text_of(bytes));
}

Status LastWritesFile::remove() const {
    std::error_code error;
    std::filesystem::remove(path_, error);
    if (error) return fail(system_error("remove", path_.string(), error.value()));
    return storage::FileSystem::system().sync_directory(path_.parent_path());
}

}  // namespace penumbra::sync
