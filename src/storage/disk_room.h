#pragma once

#include <cstdint>
#include <filesystem>

namespace penumbra::storage {

/// Keeps some of the state directory's disk for when nothing else is left of it: a change of phase must be possible
/// then, and orders to resync ranges, by which applications go on. Two files hold the space. `state.reserve` is given
/// up for the state store when that finds the disk full, `journal.reserve` for the journal when look() does. Both come
/// back with the room. One thread at a time; touches the disk.
class DiskRoom {
  public:
    explicit DiskRoom(std::filesystem::path directory) : directory_(std::move(directory)) {}

    struct Look {
        std::uint64_t free = 0;  ///< bytes, without what is kept
        bool low = false;        ///< the journal should take nothing that grows with the writes
    };
    Look look();
    /// Makes room for the state store. False: what was kept is gone already.
    bool give_up();

  private:
    bool keep(const char* name, std::uint64_t bytes) const;

    std::filesystem::path directory_;
    Look last_;
};

}  // namespace penumbra::storage
