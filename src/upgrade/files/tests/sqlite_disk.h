#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <random>
#include <string>

#include <sqlite3.h>

#include "journal/tests/memory_file_system.h"
#include "storage/whole_file.h"

namespace penumbra::upgrade::testing {

/// While it lives, it stands between SQLite and the files of one directory. It can fail any change, and can undo the
/// changes that were not synced. Only one may exist at a time.
class SqliteDisk {
  public:
    using Loses = journal::MemoryFileSystem::Loses;

    /// It takes the files of `directory` for synced.
    explicit SqliteDisk(std::filesystem::path directory) : directory_(std::move(directory)) {
        for (const auto& file : std::filesystem::directory_iterator(directory_)) {
            if (is_sqlite(file.path())) synced_[file.path()] = storage::read_whole(file.path()).value();
        }
        disk_ = this;
        vfs_.zName = "failing";
        vfs_.xOpen = open;
        vfs_.xDelete = remove;
        sqlite3_vfs_register(&vfs_, 1);
    }
    ~SqliteDisk() {
        sqlite3_vfs_unregister(&vfs_);
        sqlite3_vfs_register(system_, 1);
    }
    SqliteDisk(const SqliteDisk&) = delete;

    /// It is asked before each write, truncation, sync and deletion.
    std::function<bool()> fails = [] { return false; };
    /// The files may grow to this many bytes in all.
    std::uintmax_t capacity = UINTMAX_MAX;

    std::uintmax_t used() const {
        std::uintmax_t bytes = 0;
        for (const auto& file : std::filesystem::directory_iterator(directory_))
            bytes += file.is_regular_file() ? file.file_size() : 0;
        return bytes;
    }

    /// Leaves the files as a machine finds them after a power cut. No database may be open.
    void cut_power(Loses loses, std::uint64_t seed) {
        std::mt19937_64 random(seed);
        for (auto& [path, bytes] : synced_) {
            const auto now = storage::read_whole(path).value();
            if (loses == Loses::nothing) bytes = now;
            if (loses == Loses::some) bytes.resize(std::max(bytes.size(), now.size()));
            constexpr std::size_t kSector = 512;
            for (std::size_t at = 0; loses == Loses::some && at < now.size(); at += kSector) {
                const auto sector = now.substr(at, kSector);
                if (random() % 2 == 0) bytes.replace(at, sector.size(), sector);
            }
            std::ofstream(path, std::ios::binary) << bytes;
            std::filesystem::remove(path + "-shm");
        }
    }

  private:
    struct OpenFile {
        std::string path;
        const sqlite3_io_methods* system;
        sqlite3_io_methods methods;
    };

    static bool is_sqlite(const std::string& path) { return path.contains(".db") && !path.ends_with("-shm"); }

    static int open(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* granted) {
        const int code = disk_->system_->xOpen(disk_->system_, name, file, flags, granted);
        if (code != SQLITE_OK || name == nullptr) return code;
        disk_->synced_.try_emplace(name);
        auto& opened = disk_->open_[file] = {name, file->pMethods, *file->pMethods};
        opened.methods.xWrite = write;
        opened.methods.xTruncate = truncate;
        opened.methods.xSync = sync;
        file->pMethods = &opened.methods;
        return SQLITE_OK;
    }
    static int remove(sqlite3_vfs*, const char* name, int syncs_directory) {
        if (disk_->fails()) return SQLITE_IOERR_DELETE;
        disk_->synced_.erase(name);
        return disk_->system_->xDelete(disk_->system_, name, syncs_directory);
    }
    static int write(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
        if (disk_->fails()) return SQLITE_IOERR_WRITE;
        const auto& opened = disk_->open_.at(file);
        const auto growth = offset + size - static_cast<sqlite3_int64>(std::filesystem::file_size(opened.path));
        if (growth > 0 && disk_->used() + static_cast<std::uintmax_t>(growth) > disk_->capacity) return SQLITE_FULL;
        return opened.system->xWrite(file, bytes, size, offset);
    }
    static int truncate(sqlite3_file* file, sqlite3_int64 size) {
        return disk_->fails() ? SQLITE_IOERR_TRUNCATE : disk_->open_.at(file).system->xTruncate(file, size);
    }
    static int sync(sqlite3_file* file, int) {
        if (disk_->fails()) return SQLITE_IOERR_FSYNC;
        const auto& path = disk_->open_.at(file).path;
        disk_->synced_[path] = storage::read_whole(path).value();
        return SQLITE_OK;
    }

    static inline SqliteDisk* disk_ = nullptr;
    std::filesystem::path directory_;
    sqlite3_vfs* system_ = sqlite3_vfs_find(nullptr);
    sqlite3_vfs vfs_ = *system_;
    std::map<std::string, std::string> synced_;  ///< by path
    std::map<sqlite3_file*, OpenFile> open_;
};

}  // namespace penumbra::upgrade::testing
