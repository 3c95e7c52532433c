#pragma once

#include "control/coordinator.h"
#include "member/backlog.h"
#include "member/membership.h"

namespace penumbra::member {

/// How the leader treats the backlog of `from`. It refers to `member`.
Backlog::Context backlog_context(const fleet::Member& member, fleet::MemberId from,
                                 const std::vector<control::Migration>& migrations, routing::Phase default_phase,
                                 cql::SchemaPtr schema);

/// Takes the journals of former leaders into this leader's own, and gives up those that do not come. Lives on the
/// control shard for as long as the workflow.
///
/// A scope has no resync and no repair while a journal of it is awaited. The entries that arrive are therefore as valid
/// as after the restart of a single process, and keep their effects for a failover.
class JournalReceiver {
  public:
    /// A journal is given up after this long without progress, while both clusters are up.
    static constexpr Nanos kPatience = Seconds(15);
    /// The same for a proxy that was stopped in order, and is probably being restarted.
    static constexpr Nanos kRestartPatience = Seconds(60);

    JournalReceiver(Membership& membership, Backlog& backlog, control::Coordinator& coordinator);

    /// Stores the doubts that the change of leader has caused.
    Task<Status> start();
    Task<void> stop();
    /// One part from a JournalSender.
    Task<Status> receive(fleet::MemberId from, Bytes part);
    /// Stores the doubt that a lost follower causes in these scopes and tables.
    Task<Status> doubt_follower(fleet::Scopes ids);

  private:
    /// Returns the batch when it is complete.
    Result<std::optional<BacklogItems>> assemble(fleet::MemberId from, BytesView part);
    Task<Status> add(fleet::MemberId from, const BacklogItems* items);
    /// No further entries come for these scopes. Those that have come are put in order, or applied to a new primary.
    Task<Status> conclude(fleet::MemberId from, fleet::Scopes scopes);
    Task<Status> close(fleet::MemberId from);
    Task<Status> give_up(fleet::MemberId of);
    Task<Status> doubt_lost(fleet::Scopes scopes, sync::TableKeys tables);
    /// Notes the event that `event_of` makes for each scope, from its rows in these tables.
    void doubt(const fleet::Scopes& scopes, const sync::TableKeys& tables,
               const std::function<control::Event(sync::Extent)>& event_of);
    /// What the lost journals need not list any more.
    fleet::Scopes verified() const;
    Task<void> run();
    Task<Status> poll();
    /// Never while a cluster is down, or once the journal has ended.
    Deadline give_up_at(const fleet::FormerJournal& journal) const;
    /// When poll() has more to do if nothing changes.
    Deadline next_poll() const;
    fleet::Scopes awaited_from(fleet::MemberId member) const;

    Membership& membership_;
    Backlog& backlog_;
    control::Coordinator& coordinator_;
    const fleet::Term term_;
    std::map<fleet::MemberId, Bytes> parts_;
    std::map<fleet::MemberId, Backlog::Handover> handovers_;
    std::set<fleet::MemberId> ended_;  ///< closed or given up; the record may not show it yet
    std::set<fleet::MemberId> closed_;
    SteadyTime waiting_since_;
    bool lacks_cluster_ = false;  ///< at the last poll()
    Turnstile turns_;
    Log log_{"fleet"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::member
