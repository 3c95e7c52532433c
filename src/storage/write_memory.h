#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "storage/state_directory.h"
#include "storage/write_ring.h"

namespace penumbra::storage {

/// The WriteRings of a process, in shared memory that outlives its crash. A ring starts small and grows with its load.
///
/// The memory is not a file of the state directory, because a store to such a page can wait for the disk.
class WriteMemory {
  public:
    /// What the next process needs to interpret the rings.
    struct Marks {
        /// By side: the cluster cannot lose the writes before it.
        std::array<std::atomic<Moment>, 2> synced_until;
        /// By side: the rings do not have the writes up to it, because another process sent them.
        std::array<std::atomic<Moment>, 2> foreign_until;
        /// The writes before it are not pending any more.
        std::atomic<Moment> pending_since;
    };
    /// The most writes of each ring.
    using Limits = std::span<const std::uint32_t>;

    /// Also removes the memory of the previous process, so its consequences must be stored first.
    static Result<std::unique_ptr<WriteMemory>> create_shared(const StateDirectory& directory, Limits limits);
    /// This memory ends with the process.
    static Result<std::unique_ptr<WriteMemory>> create_private(Limits limits);
    /// What the process that had `directory` before this one has left, or null. Only for reading.
    static std::unique_ptr<const WriteMemory> of_previous(const StateDirectory& directory);
    ~WriteMemory();
    WriteMemory(const WriteMemory&) = delete;

    std::span<WriteRing> rings() { return rings_; }
    Marks& marks() const;
    /// See WriteRing::read().
    WriteRing::Contents read(Moment since) const;
    /// Lets a ring hold that many writes, up to its limit. One thread at a time.
    Status grow(std::size_t ring, std::uint64_t writes);

  private:
    WriteMemory() = default;
    Status map(std::size_t bytes, int protection);
    Status initialize(Limits limits);
    Status allocate(const void* begin, std::size_t bytes) const;

    std::string name_;  ///< of shared memory that this process removes
    int fd_ = -1;
    std::span<std::byte> memory_;
    std::vector<WriteRing> rings_;
};

}  // namespace penumbra::storage
