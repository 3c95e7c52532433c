#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "sync/pending/owed_ttl.h"
#include "sync/replay/options.h"
#include "sync/replay/queue.h"

namespace penumbra::sync {

/// Adds the rows of the item to the RecentWrites of these sides.
void note_written(const Evidence& evidence, const Item& item, std::uint8_t sides);

/// One step that is running.
struct RunningStep {
    QueuedPtr queued;
    std::shared_ptr<StopSignal> stop;          ///< of its scope; requested by a failover or a shutdown
    std::shared_ptr<const ReplayScope> scope;  ///< null if it is gone

    const Item& item() const { return *queued->item; }
};

/// Sends clients' pending writes. No other class can get the guard's permit for that. Each step reads its statement
/// from the journal. One shard.
class Executor {
  public:
    /// One request for an entry.
    struct Transmission {
        const Item* item = nullptr;
        const Statement* statement = nullptr;
        routing::Side to = routing::Side::target;
        std::int64_t written_at = 0;  ///< wall clock microseconds; its TTLs count from then
        Nanos timeout{0};
        bool is_repair = false;  ///< It is no write of a client, so it may go only to a shadow.
        /// Set if a TTL has ended. The write is then visible for the rest of the second in which it arrived.
        Nanos visible_for{0};
    };

    Executor(const ReplayContext& context, Queue& queue) : context_(context), queue_(queue) {}

    Task<StepOutcome> send(RunningStep step);
    Task<StepOutcome> send_to_primary(RunningStep step);
    Task<StepOutcome> send_without_elements(RunningStep step);
    Task<StepOutcome> complete_batch(RunningStep step);
    Task<StepOutcome> abandon_batch(RunningStep step);

    /// Sends a statement with what is left of its TTLs. It goes as Penumbra's user if it has an Acceptance, and
    /// otherwise as its sender. Errc::not_found if it has neither; nothing is sent then.
    Task<Result<Acceptance>> transmit(Transmission* request);
    std::uint64_t accepted_statements() const { return accepted_statements_; }

  private:
    using Delays = std::vector<std::shared_ptr<void>>;
    /// The resyncs of a batch's partitions. They are in the journal before its first list write, and released after its
    /// last one, because the clusters may order the elements differently.
    using BatchResyncs = std::optional<std::vector<journal::EntryId>>;

    const GuardedSession& session(routing::Side side) const;
    Transmission transmission(const Item& item, const Statement& statement, routing::Side to) const;
    Result<Statement> with_remaining_ttls(const Transmission& request, TtlState* ttls) const;
    Task<std::optional<Statement>> with_present_names(const Transmission* request) const;
    Result<WritePermit> permit(const Transmission& request) const;
    Task<Result<Acceptance>> exchange(const Transmission* request, const GuardedSession* to, Statement statement);
    Task<void> expect_late_expiry(const Transmission* request);
    /// Keeps a TRUNCATE or DROP from overtaking the item while the result lives. Nothing if one has done so already.
    std::optional<Delays> delay_removals(const Item& item) const;
    Task<Status> append_batch_resyncs(const Item* item, BatchResyncs* resyncs);
    Task<Status> send_list_writes(const Item* item, const Statement* batch, BatchResyncs* resyncs);
    Task<Status> send_part(const Item* item, const Statement* batch, BytesView frame, routing::Side to);

    const ReplayContext& context_;
    Queue& queue_;
    journal::ReadAhead read_ahead_;
    std::atomic<std::uint64_t> accepted_statements_{0};
    Log log_{"sync"};
};

}  // namespace penumbra::sync
