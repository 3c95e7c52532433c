#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include <boost/unordered/unordered_flat_set.hpp>

#include "sync/pending/coverage.h"
#include "sync/replay/executor.h"

namespace penumbra::sync {

/// The mode of the replay in which a failover applies a scope's pending writes to its new primary. It cannot read the
/// former primary, so it sends the stored effects instead of resyncing. What cannot be exact goes to the AtRiskLog. The
/// rows of all effects become pending for the former primary, whose timestamps differ. One shard.
class PromotionMode {
  public:
    /// It concerns the entries that are in the journal now. The scope's clients and its replay must be paused.
    PromotionMode(const ReplayContext& context, Executor& executor, routing::ScopeId scope,
                  std::function<bool()> is_wanted);

    /// A logged batch needs both clusters, and a follow-up is no write. Both stay for the replay.
    bool concerns(const Item& item) const {
        return item.id() < end_ && item.kind != Item::Kind::batch && item.kind != Item::Kind::follow_up;
    }
    journal::EntryId end() const { return end_; }
    bool is_wanted() const { return is_wanted_(); }
    /// Notified when one of the scope's items has ended.
    Notifier& progress() { return progress_; }

    /// Action::promote. It waits for a new primary that is down.
    Task<StepOutcome> promote(RunningStep step);
    /// The journal cannot read some of the scope's entries.
    void lose_entries(std::string why) { unreadable_ = std::move(why); }
    bool has_lost_entries() const { return !unreadable_.empty(); }
    /// Call it after the last item. Rejected writes stay rejected, so that an operator can retry them.
    Task<Promotion> finish();

  private:
    /// The decoded entry of a step that has an effect.
    struct EffectEntry {
        const RunningStep* step;
        const Effect& effect;
        const DefaultTtls& ttls;
        BytesView head;  ///< see Headed

        Statement statement(const EffectWrite& write, const Bytes& frame) const {
            return {.rows = {write.row}, .frame = frame, .acceptance = effect.acceptance, .default_ttls = ttls};
        }
    };

    Task<StepOutcome> promote_statement(const RunningStep* step, BytesView payload);
    Task<StepOutcome> promote_effect(const RunningStep* step, BytesView payload);
    Task<Status> apply(const EffectEntry* entry, const EffectWrite* write);
    /// False if the statement is a rejected write now. finish() lists those.
    Task<Result<bool>> send_or_reject(const EffectEntry* entry, const Statement* statement, EffectWrite::Kind kind);
    Task<Status> send(const RunningStep* step, const Statement* statement, std::int64_t written_at,
                      EffectWrite::Kind kind);
    Task<void> note_attempt(std::int64_t sequence);
    Task<void> list_overtaken_lists(const Item* delivered);
    Task<void> list_at_risk(const Owed* write, std::int64_t written_at, std::string reason);
    Task<void> reverse(const Item* item);
    std::string age_doubt(const std::vector<Rows>& rows, std::int64_t written_at) const;
    /// A change of leader may hand an entry over twice.
    bool is_repeat(const Item& item);
    std::uint8_t former_stream() const { return write_stream(routing::other(context_.side)); }

    const ReplayContext& context_;
    Executor& executor_;
    const routing::ScopeId scope_;
    const std::function<bool()> is_wanted_;
    const journal::EntryId end_;
    const Coverage::Snapshot coverage_;
    Promotion result_;
    Notifier progress_;
    std::string unreadable_;
    std::int64_t attempted_from_ = INT64_MAX;  ///< The Coverage knows of the effects from this sequence on.
    SteadyTime visible_until_{};               ///< see Executor::Transmission::visible_for
    /// The sequence and the hash of the rows of each list or counter change. A forgotten one could be applied twice, so
    /// only the journal's quota bounds this.
    boost::unordered_flat_set<std::pair<std::int64_t, std::size_t>> seen_effects_;
    std::set<std::pair<Rows, bool>> reversed_;
    /// By the hash of a row or a partition: the sequence of the oldest list change that was applied to it.
    std::unordered_map<std::size_t, std::int64_t> changed_lists_;
    Log log_{"sync"};
};

}  // namespace penumbra::sync
