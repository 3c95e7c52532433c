#pragma once

#include <map>

#include "member/membership.h"
#include "sync/lease/lease_table.h"

namespace penumbra::member {

/// Connects the leader's sync::LeaseTable to the other proxies. Lives on the control shard.
class LeaseLinks {
  public:
    explicit LeaseLinks(Membership& membership) : membership_(membership) {}
    LeaseLinks(const LeaseLinks&) = delete;

    /// For a table on any shard. The caller adds the pacer and the late writes.
    sync::LeaseTable::Options options();
    /// Fails the present calls and all later ones.
    void close();

  private:
    Task<Result<std::string>> call_here(fleet::MemberId to, Bytes order);
    Task<Result<sync::LeaseReport>> call(fleet::MemberId to, Bytes order);
    /// A repair relies on the leader's data centre having every write of a copy, so proxies of others get no lease.
    std::vector<sync::LeaseTable::MemberId> members() const;

    Membership& membership_;
    Shard& control_ = Shard::here();
    std::map<fleet::MemberId, Links::Channel> channels_;
    bool is_closed_ = false;
};

}  // namespace penumbra::member
