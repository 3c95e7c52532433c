#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/log.h"
#include "control/model/others.h"
#include "fleet/member.h"
#include "member/clocks.h"
#include "member/fleet_store.h"
#include "member/links.h"
#include "proxy/proxy.h"
#include "runtime/async.h"

namespace penumbra::member {

struct MembershipOptions {
    etcd::Options etcd;
    fleet::MemberId self;
    Address address;
    TlsContextPtr tls;           ///< to the other proxies
    std::size_t fleet_size = 1;  ///< as configured
    const Clock* wall_clock = &Clock::system();
    /// Called on another thread where the fleet has no record yet: where every scope is. Errc::not_found: another proxy
    /// says that.
    std::function<Result<fleet::Record>()> first_record;
};

/// What it asks of the process. All but the last are called on the control shard, and do not wait.
struct MemberProcess {
    /// This proxy leads from now on. `goes_on`: it led before, and no other one since, so its journal still counts.
    std::function<void(bool goes_on)> leads;
    /// Nothing of the leader before can arrive any more: copies, resyncs and changes of phase may begin.
    std::function<void()> is_calm;
    /// Another proxy has taken the lead although this one had not handed it over: it has to end.
    std::function<void(const Error&)> deposed;
    /// Returns when every shard routes as the record says.
    std::function<Task<Status>(std::shared_ptr<const fleet::Record>)> follow;
};

/// This proxy in its fleet: carries out what fleet::Member decides. Lives on the control shard.
///
/// Each answer of the store, each message and each beat is an input of the Member; what it wants done is done here, and
/// what it allows is told to the proxy's shards (proxy::Standing, proxy::FleetPart).
class Membership final : public control::Others {
  public:
    Membership(MembershipOptions options, proxy::Proxy& proxy, MemberProcess process);
    ~Membership() override;

    /// Until this proxy has its place in the fleet and knows the routes: clients may come then.
    Task<Status> start(Deadline by);
    Task<void> stop();
    /// This process ends soon.
    void decline_lead() {
        if (member_) member_->decline_lead();
    }
    /// Gives the lead to another proxy, if there is one: no client sees an error then. `owes`: whether the journal
    /// does.
    Task<void> hand_over(std::function<bool()> owes, Deadline by);

    /// The body of a marked OPTIONS that came to this proxy. Any thread.
    void hear(std::string body);

    bool is_leader() const { return was_leader_; }
    bool is_store_away() const { return store_is_away_; }
    bool was_relieved() const { return member_->was_relieved(); }
    std::optional<Address> leader() const;
    /// How far timestamps have to run ahead of our clock, so as not to lie behind those of another proxy.
    Nanos clocks_ahead() const;
    std::shared_ptr<const fleet::Record> record() const;

    Task<Status> leave(routing::ScopeId scope, routing::Phase from, routing::Phase to, Deadline by) override;
    Task<Status> decide(routing::ScopeId scope) override;
    Task<Status> fail_over(std::vector<routing::ScopeId> scopes, routing::Phase to) override;
    bool agree_that_down(routing::Side side) const override;
    void withdraw(routing::ScopeId scope) override;
    void give_up(const Error& why) override;
    std::optional<routing::Phase> phase_of(routing::ScopeId scope) const override;

  private:
    struct Change {
        routing::Phase to;
        OneShot<Status> may_hold, decided;
        bool is_quiet = false;
    };

    void tick();
    void input_done();
    void carry_out(const fleet::Send& send) { links_->send(send.to, send.message); }
    void carry_out(const fleet::Ask& ask);
    void carry_out(const fleet::Settle& settle);
    void carry_out(const fleet::Hold& hold);
    void carry_out(const fleet::HangUp& hang_up);
    void see_lead();
    void see_changes();
    void tell_shards();
    proxy::FleetPart part() const;
    void publish_soon();
    static Task<void> ask_store(Membership* self);
    static Task<void> look_for(Membership* self);
    static Task<void> publish(Membership* self);
    Task<Status> settle_all();
    Task<void> offer(std::function<bool()> owes, Deadline by);

    const MembershipOptions options_;
    proxy::Proxy& proxy_;
    const MemberProcess process_;
    Log log_{"fleet"};
    Shard& control_;
    FleetStore store_;
    std::optional<fleet::Member> member_;
    std::optional<Links> links_;
    Clocks clocks_;
    Addresses addresses_;
    std::pair<fleet::Term, std::set<fleet::MemberId>> looked_for_;  ///< when the addresses were read last
    bool looking_ = false;
    const std::shared_ptr<proxy::Standing> standing_ = std::make_shared<proxy::Standing>();
    TimerId timer_ = 0;

    std::optional<fleet::Ask> ask_;  ///< the next one; what is older is repeated or void
    bool asking_ = false;
    bool store_is_away_ = false;

    std::optional<fleet::Settle> settle_;
    std::optional<proxy::FleetPart> told_;  ///< what the shards know
    bool publishing_ = false;
    bool has_routes_ = false;
    fleet::Term routed_{0};  ///< our routes are those of this term's beginning, or newer

    bool was_leader_ = false;
    bool was_calm_ = false;
    bool gave_up_ = false;
    std::optional<OneShot<Unit>> hand_over_;  ///< set when requests may be held for it
    std::map<routing::ScopeId, Change> changes_;
    Gate gate_;
    StopSignal stop_;
    // Last, so that its thread has ended before the rest goes.
    Worker worker_{"fleet"};
};

}  // namespace penumbra::member
