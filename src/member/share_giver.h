#pragma once

#include <functional>
#include <list>
#include <utility>

#include "member/membership.h"
#include "member/share_table.h"
#include "proxy/forward/followers.h"

namespace penumbra::member {

/// Whether the shadow would give a follower's write a former default TTL. As in schema::DefaultTtlChanges, a refused
/// change does not count.
bool has_pending_default_ttl(const schema::OwedSchema& owed);

/// Calls each follower while this proxy leads, and keeps the ShareTable. Control shard, but for proxy::Followers.
class ShareGiver final : public proxy::Followers {
  public:
    struct Workflow {
        std::function<bool()> is_running;
        /// Stores the doubt about a ShareTable::Loss.
        std::function<Task<Status>(fleet::Scopes)> doubt;
    };

    ShareGiver(Membership& membership, proxy::Proxy& proxy, proxy::ProxyContext& context, Workflow workflow);

    void start() { gate_.spawn(run()); }
    Task<void> stop();
    /// See kShareRequest.
    void on_request() { wake_.notify(); }
    /// See ShareTable::announced().
    fleet::Scopes announced();

    Task<void> recall(std::vector<routing::ScopeId> ids, std::optional<routing::ScopeId> only_in) override;
    void share(routing::ScopeId id) override;
    Task<Status> settle(routing::ScopeId scope, sync::PlacePtr place, Deadline by) override;

  private:
    Task<void> run();
    /// Follows the term and the members of the record.
    void follow_record();
    Task<void> doubt_losses();
    Task<void> serve(fleet::MemberId follower, fleet::Term term);
    Task<Result<ShareReport>> call(fleet::MemberId follower, Links::Channel* channel, std::optional<Nanos> slow_after);
    void find_guessed_tables();
    ShareTable::Facts facts(fleet::MemberId follower) const;
    std::int64_t highest_floor() const;
    void take(fleet::MemberId follower, const ShareReport& report);
    /// The recent writes lack some of a follower's, so a cluster's power loss puts whole tables in doubt.
    void note_gap() const;
    Task<Unit> recall_here(std::vector<routing::ScopeId> ids, std::optional<routing::ScopeId> only_in);
    Task<void> share_here(routing::ScopeId id);
    Task<Status> settle_here(routing::ScopeId scope, sync::PlacePtr place, Deadline by);

    Membership& membership_;
    proxy::Proxy& proxy_;
    proxy::ProxyContext& context_;
    const Workflow workflow_;
    Shard& control_;
    storage::WriteRing& ring_;
    ShareTable table_;
    proxy::ShareIds guessed_tables_;                              ///< A primary may have guessed row markers in these.
    std::pair<std::uint64_t, routing::RouterPtr> guessed_as_of_;  ///< the version of the observations, and the routes
    std::int64_t shadowed_since_ = 0;  ///< the latest of this process; TimestampFloors::begin() covers earlier ones
    Nanos slow_after_{0};
    std::size_t waits_ = 0;
    std::list<Links::Channel> channels_;
    Notifier wake_;     ///< for the calls
    Notifier changed_;  ///< for the waits
    Log log_{"fleet"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::member
