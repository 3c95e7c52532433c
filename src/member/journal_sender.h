#pragma once

#include "member/backlog.h"
#include "member/membership.h"

namespace penumbra::member {

/// Hands this proxy's backlog to the leader whenever another proxy leads. It deletes a batch when the leader has it on
/// disk, and an empty batch ends the journal. Control shard.
///
/// A batch goes in parts that fit any --max-frame: u64 term, u32 size of the batch, u32 offset, bytes.
class JournalSender {
  public:
    JournalSender(Membership& membership, Backlog& backlog) : membership_(membership), backlog_(backlog) {}

    bool has_work() const;
    /// Returns at the member's next input, or earlier if there may be work.
    Task<void> await_work_or_input() const;
    /// Sends one batch. Requires that this proxy runs no workflow.
    Task<Status> send();

  private:
    Membership& membership_;
    Backlog& backlog_;
    fleet::Term term_{0};  ///< of the last batch
};

}  // namespace penumbra::member
