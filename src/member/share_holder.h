#pragma once

#include <map>

#include "member/backlog.h"
#include "member/membership.h"
#include "member/share_call.h"

namespace penumbra::member {

/// A follower's end of the ShareCalls. It gives each share to the shards, and reports their writes. Control shard.
class ShareHolder {
  public:
    ShareHolder(Membership& membership, proxy::Proxy& proxy, proxy::ProxyContext& context, const Backlog& backlog)
        : membership_(membership), proxy_(proxy), context_(context), backlog_(backlog) {}

    Task<Result<std::string>> answer(fleet::MemberId from, Bytes bytes);
    /// A client writes to this scope or table.
    void want(routing::ScopeId id);
    /// This process ends soon, so it wants no writes any more.
    void decline();
    /// Whether the leader knows that this proxy has no write open, and can begin none. If not, its loss is doubted.
    bool has_returned() const { return has_returned_; }
    /// Notified after each report.
    const Notifier& reported() const { return reported_; }
    Task<void> stop();

  private:
    /// Returns the wanted ids if they have changed.
    std::optional<proxy::ShareIds> update_wanted(const proxy::ShareUse& use);
    Task<proxy::FleetCounts> take_counts(Nanos slow_after);
    void request_call();
    Task<void> send_request();

    Membership& membership_;
    proxy::Proxy& proxy_;
    proxy::ProxyContext& context_;
    const Backlog& backlog_;

    fleet::Term term_{0};
    std::uint64_t number_ = 0;               ///< of the last call
    std::optional<SteadyTime> reported_at_;  ///< on that call, by the lease clock
    proxy::SharePtr share_ = std::make_shared<const proxy::Share>();
    /// It stays until the leader has heard it. The process before this one may have crashed.
    bool has_lost_writes_ = true;
    Bytes cell_removals_;  ///< They stay in the same way.
    bool has_returned_ = true;
    bool is_leaving_ = false;
    std::map<routing::ScopeId, SteadyTime> used_at_;
    bool is_wanted_changed_ = false;
    SteadyTime swept_at_;
    std::optional<proxy::FleetCounts> counted_;  ///< what this term's leader has
    bool is_requesting_ = false;
    Notifier reported_;
    Gate gate_;
};

}  // namespace penumbra::member
