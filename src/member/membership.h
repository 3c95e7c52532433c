#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/log.h"
#include "control/model/others.h"
#include "fleet/member.h"
#include "member/announcer.h"
#include "member/clocks.h"
#include "member/former_writes.h"
#include "member/links.h"
#include "member/store_link.h"
#include "proxy/proxy.h"
#include "runtime/async.h"

namespace penumbra::member {

struct MembershipOptions {
    fleet::MemberId self;
    Address address;
    TlsContextPtr tls;                    ///< to the other proxies
    std::vector<std::string> seats = {};  ///< of all proxies, as configured
    bool is_forced = false;               ///< the operator says that the recorded members are down
    const Clock* wall_clock = &Clock::system();
};

/// What it asks of the process, on the control shard.
struct MemberProcess {
    /// Returns when every shard routes as the record says. Errc::cancelled: not yet.
    std::function<Task<Status>(std::shared_ptr<const fleet::Record>)> follow;
    /// The scopes with entries in this proxy's journal.
    std::function<fleet::Scopes()> pending;
    /// Carries out a Links::call() of another proxy.
    std::function<Task<Result<std::string>>(fleet::MemberId, Bytes)> called;
    /// What it announces beside them: see sync::AnnouncedTables.
    std::function<fleet::Scopes()> tables = [] { return fleet::Scopes(); };
    /// See collect_late_writes().
    std::function<Task<void>()> collect_late_writes;
};

/// This proxy in its fleet: carries out what fleet::Member decides. Lives on the control shard.
///
/// Each answer of the store, each message and each beat is an input of the Member; what it wants done is done here, and
/// what it allows is told to the proxy's shards (proxy::Standing, proxy::FleetPart).
///
/// A worker stays outside the protocol. It only follows the record, so its loss delays no lease and no change of phase.
class Membership final : public control::Others {
  public:
    Membership(MembershipOptions options, StoreLink& store, proxy::Proxy& proxy, MemberProcess process);
    ~Membership() override;

    /// Until this proxy has its place in the fleet and knows the routes: clients may come then.
    Task<Status> start(Deadline by);
    Task<void> stop();
    /// This process ends soon.
    void decline_lead();
    /// Offers the lead to that member, once. No client sees an error.
    Task<void> hand_over(fleet::MemberId successor);
    /// For a process that stops: waits for the writes that have outlived a handover, and times out the slowest.
    Task<void> end_slow_writes(Deadline by);
    /// Ends the term in order. Requires a stopped proxy.
    Task<void> resign(Deadline by);
    /// The workflow has stopped, so the routes come from the record again.
    void follow_record();

    /// The body of a marked OPTIONS that came to this proxy. Any shard.
    void hear(std::string body);
    Task<Result<std::string>> answer_call(std::string body);

    /// They stay announced for as long as MemberProcess::tables has them.
    void announce(const fleet::Scopes& ids);
    /// Returns when every possible successor knows which scopes are in our journal.
    Task<Status> announce_pending();
    bool store_is_ok() const { return store_.status().state == control::FleetStatus::Etcd::State::ok; }
    /// Gives the member an input, and carries out what follows.
    void input(const std::function<void(fleet::Member&, SteadyTime now)>& give);
    const fleet::Member& member() const { return member_; }
    /// Notified after each input.
    Notifier& changed() { return changed_; }
    const Notifier& view_changed() const override { return changed_; }
    /// Notified when addresses() may have changed.
    const Notifier& addresses_changed() const { return addresses_changed_; }
    /// From start() on.
    Links& links() { return *links_; }
    const Addresses& addresses() const { return store_.view().addresses; }
    std::set<fleet::MemberId> followers() const;
    /// Calls all followers at once.
    Task<std::vector<Result<std::string>>> call_followers(std::string_view call);
    const std::shared_ptr<proxy::Standing>& standing() const { return standing_; }
    const MembershipOptions& options() const { return options_; }
    bool has_given_up() const { return gave_up_; }
    /// Whether the requests of earlier terms have ended.
    bool is_settled() const { return settled_ == member_.record().term; }
    /// Of the last record that the routes have followed.
    fleet::Epoch routed_epoch() const { return routed_epoch_; }
    /// The other proxy that leads, while it is heard.
    std::optional<Address> leader() const;
    /// How far timestamps have to run ahead of our clock, so as not to lie behind those of another proxy.
    Nanos clocks_ahead() const;

    Task<Status> leave(routing::ScopeId scope, routing::Phase to, Deadline by) override;
    Task<Status> decide(routing::ScopeId scope) override;
    Task<Status> fail_over(std::vector<routing::ScopeId> scopes, routing::Phase to) override;
    bool agree_that_down(routing::Side side) const override;
    void withdraw(routing::ScopeId scope) override;
    void give_up(const Error& why) override;
    bool awaits_journal(routing::ScopeId scope) const override { return member_.record().awaits(scope); }
    bool awaits_any_journal() const override { return member_.record().awaits_any(); }
    sync::TableKeys awaited_tables() const override { return member::awaited_tables(member_.record()).open; }
    bool leads() const override { return standing_->leads(); }
    bool may_resync(routing::ScopeId scope) const override;
    std::optional<routing::Phase> phase_of(routing::ScopeId scope) const override;

  private:
    struct Change {
        routing::Phase to;
        std::vector<routing::ScopeId> scopes;
        OneShot<Status> may_hold, decided;
        bool is_quiet = false;
    };

    void tick();
    void input_done();
    /// The scopes and tables that stay announced without a write.
    fleet::Scopes held() const;
    void carry_out(const fleet::Send& send);
    void carry_out(const fleet::Ask& ask) { store_.ask(ask); }
    void carry_out(const fleet::Settle& settle);
    void carry_out(const fleet::Hold& hold);
    void carry_out(const fleet::HangUp& hang_up);
    void see_lead();
    void see_changes();
    void tell_shards();
    proxy::FleetPart part();
    void see_proxies();
    Error no_place() const;
    Task<void> publish();
    Task<void> hang_up();
    Task<void> settle();
    Task<Status> settle_all();
    std::vector<routing::ScopeId> moving_scopes() const;
    Task<Result<std::string>> carry_out_call(std::string body);

    const MembershipOptions options_;
    StoreLink& store_;
    proxy::Proxy& proxy_;
    const MemberProcess process_;
    Log log_{"fleet"};
    Shard& control_;
    fleet::Member member_;
    Announcer announcer_{member_, proxy_, [this] { return held(); }};
    std::optional<Links> links_;
    Clocks clocks_;
    const std::shared_ptr<proxy::Standing> standing_ = std::make_shared<proxy::Standing>();
    TimerId timer_ = 0;
    int vacant_polls_ = 0;

    std::optional<fleet::Settle> settle_;
    std::optional<proxy::FleetPart> told_;  ///< what the shards know
    bool publishing_ = false;
    bool settling_ = false;
    std::optional<fleet::Term> routed_;  ///< our routes are those of this term's beginning, or newer
    fleet::Epoch routed_epoch_{0};
    std::optional<fleet::Term> settled_;

    mutable std::mutex mutex_;  // guards `resyncable_`, which the background shard reads
    fleet::Scopes resyncable_;
    std::pair<fleet::Revision, bool> resyncable_as_of_;

    bool was_member_ = false;
    bool was_leader_ = false;
    bool gave_up_ = false;
    bool is_leaving_ = false;
    int hang_ups_ = 0;  ///< in progress
    std::map<routing::ScopeId, Change> changes_;
    Notifier changed_;
    Notifier addresses_changed_;
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::member
