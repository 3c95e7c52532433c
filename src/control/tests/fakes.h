#pragma once

#include <array>
#include <atomic>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "control/coordinator.h"
#include "journal/tests/memory_file_system.h"
#include "storage/tests/temp_directory.h"

/// The rest of the process, played in memory: for tests of control, admin and the command line.
namespace penumbra::control::testing {

class FakeDataPlane final : public proxy::DataPlane {
  public:
    Task<void> publish(routing::RouterPtr next) override {
        router = std::move(next);
        published_inside_hold = !held.empty();
        if (on_publish) on_publish();
        co_return;
    }
    Task<proxy::Traffic> traffic() override {
        proxy::Traffic traffic;
        traffic.connections = 3;
        traffic.connections_total = 12;
        traffic.requests = 1000;
        traffic.held = 4;
        traffic.longest_hold_nanos = 2'100'000;
        traffic.shadow_writes = 400;
        co_return traffic;
    }
    Task<void> lead_timestamps(proxy::ClockLeads by) override {
        leads = by;
        co_return;
    }
    Task<Status> pause(std::vector<routing::ScopeId> scopes, routing::Side, Nanos) override {
        paused.insert(scopes.begin(), scopes.end());
        if (const auto once = std::exchange(on_next_pause, nullptr)) once();
        co_return ok();
    }
    Task<void> resume(routing::ScopeId scope) override {
        paused.erase(scope);
        co_return;
    }
    Task<std::map<routing::ScopeId, proxy::ScopeErrors>> failures() override {
        std::map<routing::ScopeId, proxy::ScopeErrors> all;
        for (const auto& [scope, one] : counts) all[scope] = {one.failures, one.refusals};
        co_return all;
    }
    Task<std::vector<proxy::ScopeOutcomes>> outcomes(std::vector<routing::ScopeId> scopes, Nanos) override {
        std::vector<proxy::ScopeOutcomes> found;
        found.reserve(scopes.size());
        for (const auto scope : scopes) found.push_back(counts[scope]);
        ++samples;
        co_return found;
    }
    Task<proxy::TenantRates> tenant_rates() override { co_return rates; }
    proxy::TenantRates rates;
    std::map<routing::ScopeId, proxy::ScopeOutcomes> counts;
    int samples = 0;
    void share_hold(routing::ScopeId scope) override { shared.insert(scope); }
    bool unshare_hold(routing::ScopeId scope) override {
        shared.erase(scope);
        return !borrowed;
    }
    Task<bool> await_places(routing::ScopeId, Deadline) override { co_return !borrowed; }
    Task<proxy::HoldReport> last_hold(routing::ScopeId) override {
        proxy::HoldReport report;
        report.requests_held = 3;
        report.waited = Micros(1900);
        co_return report;
    }
    Task<Status> settle(routing::ScopeId scope, sync::PlacePtr, Deadline) override {
        settled.push_back(scope);
        co_return ok();
    }
    Task<Status> hand_over(routing::ScopeId, routing::Side, proxy::SlowWrites slow, Deadline) override {
        hand_overs.push_back(slow);
        if (has_slow_write && slow == proxy::SlowWrites::await) co_return fail(Errc::timeout, "a write is in flight");
        co_return ok();
    }
    Task<void> restart_reads(routing::ScopeId, sync::WatchedRowsPtr) override { co_return; }
    Task<void> watch(routing::ScopeId, sync::WatchedRowsPtr) override { co_return; }
    Task<void> set_catch_up(routing::ScopeId, proxy::CatchUpMode) override { co_return; }
    Task<Status> hold(routing::ScopeId scope, Deadline) override {
        ++holds;
        if (stuck) co_return fail(Errc::timeout, "2 requests are still under way");
        held.insert(scope);
        co_await yield();
        if (on_hold) on_hold();
        co_return ok();
    }
    Task<void> release(routing::ScopeId scope) override {
        held.erase(scope);
        co_return;
    }
    Task<Status> hold(routing::ScopeId, sync::PlacePtr, Deadline) override { co_return ok(); }
    Task<void> release(routing::ScopeId, sync::PlacePtr) override { co_return; }

    routing::RouterPtr router;
    std::set<routing::ScopeId> held, paused;
    std::vector<routing::ScopeId> settled;
    std::vector<proxy::SlowWrites> hand_overs;
    bool has_slow_write = false;
    int holds = 0;
    proxy::ClockLeads leads;
    std::set<routing::ScopeId> shared;
    bool borrowed = false;  ///< somebody works under a hold that was shared
    bool stuck = false;
    bool published_inside_hold = false;
    std::function<void()> on_hold, on_publish, on_next_pause;
};

/// Answers what FakeOwed does not play.
struct EmptyJournal {
    static std::unique_ptr<journal::Journal> open_on(journal::MemoryFileSystem& disk) {
        journal::Options options;
        options.directory = "/journal";
        disk.add_directory(options.directory);
        return journal::Journal::open(options, Clock::system(), disk).value();
    }

    journal::MemoryFileSystem files;
    std::unique_ptr<journal::Journal> opened = open_on(files);
    sync::RangeOrders no_ranges{*opened, 0};
    sync::FollowUps no_follow_ups{*opened, Nanos(0)};
};

class FakeOwed final : private EmptyJournal, public OwedWrites {
  public:
    FakeOwed() : OwedWrites(*opened, no_ranges, no_follow_ups, [](const auto&, auto) { return false; }) {}
    journal::Owed of(routing::Side side, routing::ScopeId scope) const override {
        ++reads;
        const std::lock_guard lock(mutex_);
        const auto found = owed_.find({side, scope});
        return found == owed_.end() ? journal::Owed{} : found->second;
    }
    journal::Owed total() const override {
        const std::lock_guard lock(mutex_);
        journal::Owed sum;
        for (const auto& [key, owed] : owed_) {
            sum.entries += owed.entries;
            sum.set_aside += owed.set_aside;
        }
        return sum;
    }
    std::uint64_t bytes() const override { return 4096; }
    const Notifier& changed() const override { return changed_; }
    std::optional<Nanos> delays_switch_for(routing::ScopeId scope) const override {
        return scope == uncertain ? std::optional<Nanos>(Seconds(30)) : std::nullopt;
    }
    std::set<routing::ScopeId> take_lost_follow_ups() override { return std::exchange(lost_follow_ups, {}); }
    const Notifier& follow_up_lost() const override { return changed_; }
    void forget(routing::Side side, routing::ScopeId scope) override { set(side, scope, 0); }
    void forget(routing::ScopeId scope) override {
        const std::lock_guard lock(mutex_);
        forgotten.push_back(scope);
        owed_.erase({routing::Side::source, scope});
        owed_.erase({routing::Side::target, scope});
        changed_.notify();
    }
    void set(routing::Side side, routing::ScopeId scope, std::uint64_t entries, std::uint64_t set_aside = 0) {
        const std::lock_guard lock(mutex_);
        owed_[{side, scope}] = {entries, set_aside, entries == 0 ? 0 : 1'700'000'000'000'000};
        changed_.notify();
    }

    mutable std::atomic<int> reads{0};  ///< of one scope
    std::vector<routing::ScopeId> forgotten;
    std::optional<routing::ScopeId> uncertain;  ///< a write to it was not confirmed and may still come
    std::set<routing::ScopeId> lost_follow_ups;

  private:
    Notifier changed_;
    mutable std::mutex mutex_;
    std::map<std::pair<routing::Side, routing::ScopeId>, journal::Owed> owed_;
};

/// A flag that wakes those who wait for it. Any thread.
class Flag {
  public:
    Flag() = default;
    explicit Flag(std::shared_ptr<const Notifier> changed) : changed_(std::move(changed)) {}
    Flag& operator=(bool is_set) {
        is_set_ = is_set;
        changed_->notify();
        return *this;
    }
    operator bool() const { return is_set_; }  // NOLINT(google-explicit-constructor)
    const Notifier& changed() const { return *changed_; }

  private:
    std::atomic<bool> is_set_{false};
    std::shared_ptr<const Notifier> changed_ = std::make_shared<Notifier>();
};

class FakeCluster final : public ClusterView {
  public:
    explicit FakeCluster(std::string version, std::shared_ptr<const Notifier> changed = std::make_shared<Notifier>())
        : down(std::move(changed)), version_(std::move(version)) {}
    Task<Result<WallMicros>> clock(Deadline) override {
        if (slow > Nanos(0)) co_await sleep(slow);
        co_await yield();
        if (down) co_return fail(Errc::unavailable, "no node answers");
        co_return Shard::here().clock().host_micros() + ahead.count();
    }
    /// The port of each is its index in `nodes_ahead`, plus 1.
    std::vector<Endpoint> live_nodes() const override {
        std::vector<Endpoint> nodes;
        for (std::size_t i = 0; i < nodes_ahead.size(); ++i)
            nodes.push_back(*Endpoint::parse("127.0.0.1", static_cast<std::uint16_t>(i + 1)));
        return nodes;
    }
    Task<Result<WallMicros>> node_clock(Endpoint node, Deadline by) override {
        AWAIT_VALUE(const auto told, clock(by));
        co_return told + nodes_ahead.at(node.port() - 1U).count();
    }
    cql::SchemaPtr schema() const override { return tables; }
    Task<Status> see_schema(Deadline) override {
        if (hides_schema) co_return fail(Errc::timeout, "no answer");
        if (made_meanwhile) tables = std::exchange(made_meanwhile, nullptr);
        co_return ok();
    }
    Task<Status> refresh_schema() override {
        ++refreshed;
        if (made_meanwhile) tables = std::exchange(made_meanwhile, nullptr);
        co_return ok();
    }
    Task<Result<std::optional<std::string>>> find_row(RowQuestion question, Deadline) override {
        if (down) co_return fail(Errc::unavailable, "no node answers");
        for (const auto& tenant : rows[question.keyspace + "." + question.table]) {
            if (question.tenant_column.empty()) co_return std::optional<std::string>("");
            const bool named = std::ranges::find(question.tenants, tenant) != question.tenants.end();
            if (named != question.of_others) co_return std::optional<std::string>(tenant);
        }
        co_return std::optional<std::string>();
    }
    Task<Result<ListedKeys>> list_keys(KeyQuestion question, Deadline) override {
        if (down) co_return fail(Errc::unavailable, "no node answers");
        ListedKeys listed;
        for (const auto& tenant : rows[question.keyspace + "." + question.table])
            listed.keys.emplace_back(1, copy_of(bytes_of(tenant)));
        co_return listed;
    }
    Task<Result<PartitionSize>> measure(std::string, std::string, ListedKeys::Key, Deadline) override {
        co_return PartitionSize{10, 1000};
    }
    Task<NodeStarts> node_starts(Deadline) override {
        NodeStarts starts;
        auto topology = std::make_shared<cluster::Topology>();
        starts.nodes[to_string(topology->nodes.emplace_back().host_id)] = started;
        starts.topology = std::move(topology);
        co_return starts;
    }
    ClusterStatus status() const override {
        ++status_reads;
        ClusterStatus status{"Test Cluster", version_, 1, down ? 0u : 1u, {}, {}, {}, replacement};
        status.hosts = hosts;
        return status;
    }
    bool is_up() const override { return !down; }
    const Notifier& nodes_changed() const override { return reconnected; }
    Task<void> check(Nanos) override { co_return; }
    Task<std::vector<std::string>> versions(Deadline) override { co_return std::vector{version_}; }
    Task<cluster::OtherClients> other_clients(Nanos, Deadline) override { co_return clients; }
    cluster::OtherClients clients;
    Task<Result<cluster::OwnRights>> rights(Deadline) override { co_return may; }

    Flag down;
    Notifier reconnected;
    std::int64_t started = 1;  ///< see NodeStarts
    std::vector<std::string> replacement;
    std::vector<std::string> hosts;
    Micros ahead{0};
    std::vector<Micros> nodes_ahead;  ///< beyond `ahead`
    Nanos slow{0};  ///< on its way to it, as in a stall
    cql::SchemaPtr tables;
    cql::SchemaPtr made_meanwhile;  ///< what the next refresh finds
    bool hides_schema = false;
    int refreshed = 0;
    mutable std::atomic<int> status_reads{0};
    std::map<std::string, std::vector<std::string>> rows;  ///< by table, the tenant of each
    cluster::OwnRights may{"penumbra", true, {}};

  private:
    std::string version_;
};

/// What movers of the test do; shared with them, and they run on the background shard.
struct FakeWork {
    std::atomic<int> portions{4};
    Flag waits;  ///< after half of the portions, until told to stop or to go on
    std::atomic<bool> fails{false};
    std::atomic<std::uint64_t> differences{0};
    sync::Extent unequal;                       ///< the rows of the differences. Set it while no job runs
    std::atomic<bool> differences_stay{false};  ///< whatever a repair says
    std::atomic<bool> differences_are_newer{false};
    std::atomic<bool> reports_differences_early{false};  ///< before it waits
    std::atomic<std::uint64_t> rejected{0};
    std::atomic<std::uint64_t> unread{0};
    std::atomic<std::uint64_t> started{0};
    std::atomic<std::uint64_t> portions_done{0};
    std::atomic<std::uint64_t> portions_skipped{0};
    std::atomic<std::int64_t> unknown_timestamp{0};
};

class FakeMover final : public Mover {
  public:
    FakeMover(FakeWork& work, MoverOrder order) : work_(work), order_(std::move(order)) {
        ++work_.started;
        work_.portions_skipped += checkpoint_.rows / 10;
        work_.unknown_timestamp = unknown_timestamp(order_.migration);
    }
    Task<Result<sync::Report>> run(StopSignal& stop) override {
        const int total = work_.portions;
        total_ = static_cast<std::uint64_t>(total);
        sync::Report report;
        for (int i = 0; i < total; ++i) {
            if (order_.pace->now().paused) co_await order_.pace->budget()->reserve(routing::Side::source, 0, &stop);
            if (!checkpoint_.done.contains(cql::Token(i + 1))) {
                if (i >= total / 2) {
                    if (work_.reports_differences_early && !has_differences_.exchange(true)) order_.on_differences();
                    const auto may_go_on = [this] { return !work_.waits; };
                    co_await work_.waits.changed().wait_until(Deadline::never(), may_go_on, &stop);
                    if (work_.fails) co_return fail(Errc::unavailable, "no node of the target is up");
                }
                if (stop.requested()) co_return fail(Errc::cancelled, "stopped");
                report.rows += 10;
                rows_ += 10;
                checkpoint_.done.add({cql::Token(i), cql::Token(i + 1)});
                checkpoint_.rows += 10;
                order_.checkpoint->set({"shop", "orders"}, checkpoint_);
                ++work_.portions_done;
                co_await yield();
            }
            ++done_;
        }
        report.refused = work_.rejected;
        report.unread = work_.unread;
        if (order_.kind == JobKind::verify) {
            report.differences = work_.differences;
            if (work_.differences_are_newer) report.newer_on_shadow = report.differences;
            if (report.differences > 0) {
                report.unequal = work_.unequal;
                report.samples.push_back({"shop.orders", "id=1", "total", sync::DifferenceKind::value, "1", "2"});
            }
            if (order_.repair) {
                report.repaired = work_.differences_stay ? 0 : report.differences;
                work_.differences -= report.repaired;
            }
        }
        co_return report;
    }
    sync::Progress snapshot() const override {
        sync::Progress progress;
        progress.done = done_;
        progress.total = total_;
        progress.rows = rows_;
        progress.rows_per_second = 100;
        progress.seconds_left = 1.5;
        progress.has_differences = has_differences_;
        return progress;
    }

  private:
    FakeWork& work_;
    MoverOrder order_;
    sync::TableCheckpoint checkpoint_ = order_.checkpoint->of({"shop", "orders"});
    std::atomic<std::uint64_t> done_{0}, total_{0}, rows_{0};
    std::atomic<bool> has_differences_{false};
};

/// One tenant table and one without the tenant column.
inline cql::SchemaPtr shop_schema(bool with_total = true) {
    auto schema = std::make_shared<cql::Schema>();
    schema->add_keyspace("shop", "{'class': 'SimpleStrategy', 'replication_factor': '1'}");
    const auto column = [](std::string name, cql::TypeKind type, cql::ColumnKind kind, int position) {
        auto made = cql::ColumnDef();
        made.name = std::move(name);
        made.type = cql::scalar(type);
        made.kind = kind;
        made.position = position;
        return made;
    };
    cql::Table orders;
    orders.keyspace = "shop";
    orders.name = "orders";
    orders.columns.push_back(column("system_domain_id", cql::TypeKind::text, cql::ColumnKind::partition_key, 0));
    orders.columns.push_back(column("id", cql::TypeKind::int_, cql::ColumnKind::clustering, 0));
    if (with_total) orders.columns.push_back(column("total", cql::TypeKind::int_, cql::ColumnKind::regular, -1));
    schema->add_table(orders);
    cql::Table plain;
    plain.keyspace = "shop";
    plain.name = "settings";
    plain.columns.push_back(column("id", cql::TypeKind::int_, cql::ColumnKind::partition_key, 0));
    schema->add_table(plain);
    return schema;
}

/// The schema after an administrator has dropped a table and created it again.
inline cql::SchemaPtr with_new_table_id(const cql::Schema& before, std::string_view name) {
    auto schema = std::make_shared<cql::Schema>();
    schema->add_keyspace("shop", "{'class': 'SimpleStrategy', 'replication_factor': '1'}");
    for (const auto* one : before.tables()) {
        auto table = *one;
        if (table.name == name) ++table.id.bytes[0];
        schema->add_table(table);
    }
    return schema;
}

/// Runs `task` to its end on `shard`, on this thread.
inline void run_here(Shard& shard, Task<void> task) {
    Gate gate;
    bool started = false;
    bool done = false;
    shard.run([&] {
        if (!started) {
            started = true;
            gate.spawn([](Task<void> inner, bool& flag) -> Task<void> {
                co_await std::move(inner);
                flag = true;
            }(std::move(task), done));
        }
        return done && gate.holders() == 0;
    });
}

using storage::testing::TempDirectory;

/// A coordinator with everything around it played. Built, used and destroyed on the control shard's thread; the store
/// is opened by start().
struct World {
    explicit World(std::filesystem::path state, CoordinatorOptions given = {})
        : World(StatePlace{std::move(state)}, std::move(given)) {}
    explicit World(StatePlace state, CoordinatorOptions given = {})
        : place(std::move(state)), options(std::move(given)) {
        source.tables = shop_schema();
        target.tables = shop_schema();
        options.replay_wait = Nanos(0);  // This world has no replay.
        background.start();
    }
    ~World() { background.stop(); }
    World(const World&) = delete;

    Task<Status> start() {
        auto opened = StateStore::open(place);
        CO_TRY(auto made, std::move(opened));
        store = std::make_unique<StateStore>(std::move(made));
        Surroundings surroundings{*store, data_plane, owed, source, target, background, [this](MoverOrder order) {
                                      return std::make_unique<FakeMover>(work, std::move(order));
                                  }};
        surroundings.others = others;
        surroundings.readiness = readiness;
        surroundings.evidence.clusters_changed = clusters_changed;
        surroundings.promote = [this](routing::ScopeId scope, routing::Side primary, std::function<bool()> is_wanted) {
            return promote(scope, primary, std::move(is_wanted));
        };
        surroundings.forget_schema = [](routing::Side) -> Task<void> { co_return; };
        surroundings.copy_schema = [](routing::Side) -> Task<Result<std::vector<std::string>>> {
            co_return std::vector<std::string>();
        };
        coordinator = std::make_unique<Coordinator>(options, std::move(surroundings));
        auto started = co_await coordinator->start();
        co_return started;
    }
    Task<void> stop() {
        co_await coordinator->stop();
        coordinator.reset();
        store.reset();
    }

    Task<Result<sync::Promotion>> promote(routing::ScopeId scope, routing::Side primary,
                                          std::function<bool()> is_wanted) {
        const std::array notifiers{&promotion_waits.changed(), &coordinator->replay_scopes_changed()};
        while (promotion_waits && is_wanted())
            co_await Notifier::wait_for_any(notifiers, Notifier::version_of(notifiers), Deadline::never());
        if (!is_wanted()) co_return fail(Errc::cancelled, "stopped");
        const auto rejected = owed.of(primary, scope).set_aside;
        owed.set(primary, scope, rejected, rejected);
        co_return sync::Promotion();
    }
    Flag promotion_waits;

    // Shorter words for what tests say most.
    /// `tenants`: with commas between them.
    Task<Result<Migration>> create(std::string name, std::string tenants) {
        NewMigration order;
        order.name = std::move(name);
        std::istringstream in(tenants);
        for (std::string tenant; std::getline(in, tenant, ',');) order.scope.tenants.push_back(tenant);
        return coordinator->create(std::move(order));
    }
    Task<ChangeReport> switch_to(std::string name, routing::Phase to, std::string force_reason = "") {
        ChangeOrder order;
        order.migration = std::move(name);
        order.to = to;
        order.force = !force_reason.empty();
        order.reason = std::move(force_reason);
        return coordinator->change(std::move(order));
    }
    Task<ChangeReport> command(std::string name, Command command) {
        ChangeOrder order;
        order.migration = std::move(name);
        order.command = command;
        return coordinator->change(std::move(order));
    }
    /// Starts a job and waits for its end.
    Task<Result<JobView>> finish_job(std::string name, JobKind kind, bool repair = false) {
        auto started = co_await coordinator->start_job(std::move(name), kind, repair);
        CO_TRY(const auto view, std::move(started));
        const auto id = view.record.id;
        for (;;) {
            const auto seen = coordinator->job_ended().version();
            auto now = co_await coordinator->job(id);
            if (!now || now.value().record.state != JobState::running) co_return now;
            co_await coordinator->job_ended().wait(seen, Deadline::never());
        }
    }
    /// From source_only to `phase` with all that lies between.
    Task<Status> take_to(std::string name, routing::Phase phase) {
        const auto found = coordinator->find(name);
        CO_TRY(found);
        for (auto next = found.value().phase; next != phase;) {
            next = *routing::next(next);
            if (next == routing::Phase::shadow_sync) {
                auto copied = co_await finish_job(name, JobKind::copy);
                CO_TRY(std::move(copied));
            }
            if (next == routing::Phase::target_primary) {
                auto verified = co_await finish_job(name, JobKind::verify);
                CO_TRY(std::move(verified));
            }
            auto report = co_await switch_to(name, next);
            if (report.refusal) co_return fail(*report.refusal);
        }
        co_return ok();
    }
    Migration migration(std::string_view name) { return coordinator->find(name).value(); }

    StatePlace place;
    CoordinatorOptions options;
    Others* others = nullptr;        ///< set before start()
    Readiness* readiness = nullptr;  ///< the same
    FakeDataPlane data_plane;
    FakeOwed owed;
    std::shared_ptr<const Notifier> clusters_changed = std::make_shared<Notifier>();
    FakeCluster source{"4.1.9", clusters_changed};
    FakeCluster target{"5.0.5", clusters_changed};
    FakeWork work;
    Shard background{"background"};
    std::unique_ptr<StateStore> store;
    std::unique_ptr<Coordinator> coordinator;
};

}  // namespace penumbra::control::testing
