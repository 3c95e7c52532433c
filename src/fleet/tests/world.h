#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "fleet/member.h"
#include "fleet/tests/schedule.h"

namespace penumbra::fleet::simulation {

using routing::Side;

/// Of drivers, and of the proxies' requests.
constexpr Nanos kTimeout = Seconds(5);
constexpr int kRows = 3;  // rows 0 and 1 are of scope 0, row 2 is of scope 1
constexpr std::array kScopes{ScopeId(0), ScopeId(1)};
constexpr ScopeId scope_of(int row) {
    return kScopes[row / 2];
}

/// A member that leaves one rule out.
class Mutant : public Member {
  public:
    Mutant(MemberId self, std::uint64_t random, SteadyTime now, std::optional<Rule> broken)
        : Member(self, kProxies, random, now), broken_(broken) {}

  protected:
    bool holds(Rule rule, bool condition) const override { return condition || rule == broken_; }

  private:
    std::optional<Rule> broken_;
};

/// What a client asks.
struct Order {
    enum class Kind : std::uint8_t { read, write, erase };  // erase: DELETE … IF EXISTS
    std::uint64_t id = 0;
    Kind kind = Kind::read;
    int row = 0;
    int value = 0;
    std::int64_t timestamp = 0;
};
enum class Outcome : std::uint8_t {
    done,
    refused,   ///< no cluster was asked
    not_done,  ///< and never will be
    unknown,
};

/// A fleet of proxies with a small data path, a store, two clusters and a client for each row, under one schedule. The
/// clients know what they may read; the store and the clusters look at what reaches them. `run` tells the first thing
/// that is wrong.
class World {
  public:
    explicit World(const Schedule& schedule, std::optional<Rule> broken = std::nullopt, bool trace = false);
    ~World();
    std::optional<std::string> run();
    const std::vector<std::string>& trace() const { return trace_; }

    struct Figures {
        std::uint64_t events = 0, done = 0, refused = 0, unknown = 0, changes = 0, take_overs = 0;
        std::uint64_t handed_over = 0, doubts = 0;
        Nanos last_change{};
        Nanos leaderless{};  ///< the longest time without a lease, after the first one
    };
    const Figures& figures() const { return figures_; }

  private:
    struct Cell {
        int value = 0;  // 0: no row
        std::int64_t timestamp = 0;
    };
    /// What the shadow is owed: a statement, a row to be made equal, or the note that all rows of a scope were.
    struct Debt {
        enum class Kind : std::uint8_t { statement, resync, verified } kind;
        int row = 0;
        Cell cell = {};
        Epoch epoch{0};  // when the comparison began
    };
    struct Permit {
        SteadyTime planned;
        Term term{0};  // of the leader that serves it; 0: served by any member
        Round round{0};
    };
    /// A change of phase that the workflow is carrying out.
    struct Change {
        Phase to;
        SteadyTime since;
        bool is_held = false;
        bool is_quiet = false;
    };
    /// A request that a proxy has sent to the clusters.
    struct Running {
        Order order;
        Permit permit;
        Phase phase;
        std::uint64_t number;
        bool too_late = false;  // it reached the cluster after its client had given up
        std::array<bool, 2> took{};
        Cell read = {};
        std::function<void(Outcome, Cell)> reply;
    };
    struct Waiting {
        Order order;
        SteadyTime arrived;
        bool forwarded;
        std::function<void(Outcome, Cell)> reply;
        bool is_unsure = false;  // a former leader may have served it
    };
    /// A request that was sent to the leader.
    struct Forwarded {
        Waiting request;
        Permit permit;
    };
    struct Proxy {
        int node = 0;
        MemberId id;    // a new disk makes a new member
        Nanos clock{};  // ahead of the true time by this
        double rate = 1;
        std::unique_ptr<Mutant> member;  // none: the process is dead
        int life = 0;
        int connections = 0;  // grows when it hangs up on its clients
        Nanos stopped_until{};
        Nanos stops_in_request{};  // for this long, once it has planned its next request
        Nanos dies_in_request{};   // for this long, once it has sent its next request, which takes its time
        std::deque<Debt> journal;  // on disk
        std::deque<Debt> former;   // on disk: entries of earlier terms
        // Memory, gone with the process.
        std::map<std::uint64_t, Running> running;
        std::vector<Waiting> waiting;
        std::map<std::uint64_t, Forwarded> forwarded;
        std::vector<std::pair<Settle, std::uint64_t>> settling;
        Term leads{0};
        bool has_workflow = false;
        std::map<ScopeId, Change> changes;
        std::set<MemberId> given_up;
        Scopes written;  // since the last retraction
        std::map<ScopeId, Epoch> verifying;
        std::optional<int> locked;  // a row that is being made equal
        bool replaying = false;
    };
    struct Client {
        Order order;
        std::set<int> may_read{0};
        bool unsure = false;  // its last write may or may not have been done
        int asks = 0;
    };
    struct Event {
        Nanos at;
        std::uint64_t number;
        std::function<void()> run;
        bool operator<(const Event& other) const { return std::tie(other.at, other.number) < std::tie(at, number); }
    };

    // Time, processes, network.
    void after(Nanos delay, std::function<void()> run);
    void on(Proxy& proxy, Nanos delay, std::function<void()> run);
    SteadyTime clock_of(const Proxy& proxy) const;
    Nanos network();
    void carry(int from, int to, std::function<void()> deliver);
    void start(Proxy& proxy, Nanos ago = {});
    void kill(Proxy& proxy);
    void crash(Proxy& proxy, Nanos lasts);
    void strike(const Fault& fault);
    void tick(Proxy& proxy);
    Proxy& proxy_of(MemberId id) { return proxies_[(id.value() + kProxies - 1) % kProxies]; }
    bool leads(const Proxy& proxy) const;
    /// For the rules of the data path.
    bool holds(Rule rule, bool condition) const { return condition || rule == broken_; }

    // The store.
    void ask_store(Proxy& proxy, const Ask& ask);
    void write_store(const Ask& ask);
    const Record& truth() const { return *store_.record; }

    // The clusters.
    Nanos way_to_cluster();
    void send_leg(Proxy& proxy, std::uint64_t running, Side side, Nanos way);
    void arrive(const Running& request, Side side);
    static void put(Cell& there, const Cell& cell);

    // A proxy's data path.
    void react(Proxy& proxy);
    void request(Proxy& proxy, Waiting request);
    void execute(Proxy& proxy, Waiting request, const Permit& permit);
    void finish(Proxy& proxy, std::uint64_t number);
    void forward(Proxy& proxy, Waiting request, const Permit& permit);
    void pay(Proxy& proxy);
    void pay_statement(Proxy& proxy, Debt debt);
    void resync(Proxy& proxy, int row);
    void paid(Proxy& proxy, Term term, bool done);
    static bool is_running(const Proxy& proxy, ScopeId scope);
    static Scopes pending_scopes(const Proxy& proxy);

    // The leader's workflow.
    void end_term(Proxy& proxy);
    void advance_changes(Proxy& proxy);
    void run_workflow(Proxy& proxy);
    bool can_store(const Proxy& proxy) const;
    void hand_journal_over(Proxy& proxy);
    bool receive_journal(Proxy& leader, MemberId from, const std::deque<Debt>& entries);
    void verify(Proxy& proxy);

    // Clients and the operator.
    void next_order(int row);
    void ask(int row);
    void told(int row, int asks, Outcome outcome, Cell cell);
    void operate();

    int node(int fault_node) const;
    void check_leases();
    void wrong(std::string what);
    void note(const std::function<std::string()>& line);

    const Schedule& schedule_;
    const std::optional<Rule> broken_;
    const bool tracing_;
    Random random_;
    Nanos now_{};
    std::uint64_t events_made_ = 0;
    std::vector<Event> events_;  // a heap
    std::array<Proxy, kProxies> proxies_;
    std::array<std::array<Nanos, kProxies + 1>, kProxies + 1> cut_until_{};
    Stored store_;
    Nanos store_away_until_{};
    Nanos store_full_until_{};
    std::map<std::uint64_t, int> attempts_;  // of each write, less those that were refused
    Scopes verified_;                        // in the state store
    Nanos mute_on_entry_{};
    std::array<std::array<Cell, kRows>, 2> clusters_{};
    std::array<Nanos, 2> cluster_away_until_{};
    std::set<std::uint64_t> erased_;  // conditional deletes that a cluster has seen
    std::array<Client, kRows> clients_;
    std::uint64_t orders_ = 0;
    std::int64_t timestamps_ = 0;
    std::array<Phase, 2> goals_{};
    std::vector<std::string> trace_;
    std::optional<std::string> wrong_;
    Nanos led_at_{};  // when a member had a lease last; 0: not yet
    Figures figures_;
};

}  // namespace penumbra::fleet::simulation
