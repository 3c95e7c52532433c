#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/log.h"
#include "base/result.h"
#include "journal/checkpoint.h"
#include "journal/format.h"
#include "journal/index.h"
#include "journal/recovery.h"
#include "storage/file_system.h"

namespace penumbra::journal {

/// The segments of one stream, oldest first, at most the newest of which is written to. The writer thread's, after
/// recovery on the thread that opens. README.md says which segment may go when, and why.
class Chain {
  public:
    struct Limits {
        std::uint64_t segment_bytes = 0;
        std::uint64_t idle_bytes = 0;  ///< a settled newest segment of this size is replaced by an empty one,
        Nanos idle_age{};              ///< or of this age
        Nanos age = Nanos::max();      ///< see Options::segment_age
        std::optional<Nanos> checkpoint_interval;  ///< nothing: the chain keeps no checkpoint
    };
    struct Wants {
        bool small = false;  ///< replace the newest segment as soon as all of it is settled
        bool closing = false;  ///< write the checkpoint now
    };

    Chain(storage::FileSystem& files, const Clock& clock, Index& index, std::filesystem::path directory,
          std::uint8_t stream, Limits limits);
    Chain(Chain&&) = default;

    /// Reads what there is into the index. `next_sequence` is raised above all that were ever used here.
    Status recover(std::uint64_t& next_sequence);

    std::uint64_t bytes() const { return bytes_; }
    bool has_records() const { return newest() && newest()->size > kSegmentHeaderBytes; }
    /// The newest segment holds records and takes more.
    bool is_open() const { return writable_ && newest()->end > kSegmentHeaderBytes; }

    /// A segment with room for a record of `bytes`, a new one where the newest is full, failed, or from before a
    /// restart. After repeated failures it answers from memory for a while: a full disk is asked a few times per
    /// second, not once per append.
    Result<Segment*> writable(std::uint64_t bytes, std::uint64_t next_sequence);
    /// `parts` are on disk behind its end, or the error that says why the segment is not to be used any more.
    Status write(Segment& segment, std::span<const BytesView> parts, std::uint64_t bytes);

    /// Deletes what may go, and makes the newest small when it may be. True: some of it failed and is to be tried
    /// again.
    bool clean_up(std::uint64_t next_sequence, Wants wants);
    /// A segment was left behind that owes nothing: clean_up() has something to do without being told.
    bool wants_clean_up() const { return wants_clean_up_; }
    /// When clean_up() is to be called for the next checkpoint, and for the deletions that wait for it.
    SteadyTime checkpoint_due() const { return needs_checkpoint(bytes_) ? checkpoint_due_ : SteadyTime::max(); }

  private:
    Segment* newest() const { return segments_.empty() ? nullptr : segments_.rbegin()->second.get(); }
    Status recover_segment(const std::string& name, std::uint64_t& next_sequence);
    /// Checks all records, and applies those from offset `from` on.
    Status read_records(Segment& segment, const Segment* next, std::uint64_t from, Recovery& recovery,
                        std::uint64_t& next_sequence);
    Result<Segment*> start_segment(std::uint64_t next_sequence);
    Status make_file(Segment& segment);
    Status ready_directory();
    void failed(Error error);
    bool needs_checkpoint(std::uint64_t bytes) const {
        return limits_.checkpoint_interval && bytes > limits_.segment_bytes / 4;
    }
    enum class Deletions : std::uint8_t { next, all };
    /// The segments that nothing needs. `all` includes those that only the deletion of others sets free.
    std::vector<const Segment*> deletable(Deletions which) const;
    /// Writes or removes the checkpoint if that is due. True: a deletion waits for something that failed.
    bool update_checkpoint(Wants wants);
    /// The segments that may go as things are on disk now; true when one could not be deleted.
    bool delete_settled(bool& deleted);

    storage::FileSystem* files_;
    const Clock* clock_;
    Index* index_;
    std::filesystem::path directory_;
    std::uint8_t stream_;
    Limits limits_;
    Log log_{"journal"};
    LogLimit failures_logged_;

    Segments segments_;
    Checkpoint checkpoint_;
    SteadyTime checkpoint_due_{};
    bool writable_ = false;  // the newest takes records
    bool wants_clean_up_ = false;
    bool directory_ready_ = false;
    // A sync of the directory failed after a deletion: which deletions are on disk is unknown until a restart, so
    // nothing goes that another deletion is the reason for.
    bool deletions_uncertain_ = false;
    std::uint64_t bytes_ = 0;

    // Failures in a row, and until when the last one is the answer.
    int failures_ = 0;
    SteadyTime retry_at_{};
    Error last_failure_;
};

}  // namespace penumbra::journal
