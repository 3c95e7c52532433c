#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include <stdlib.h>
#include <unistd.h>

#include "cluster/cluster.h"
#include "cluster/tests/support/loop.h"
#include "cluster/tests/support/lying_server.h"
#include "journal/journal.h"
#include "proxy/proxy.h"
#include "proxy/tests/support/client.h"
#include "routing/router.h"
#include "routing/schema_combiner.h"
#include "schema/schema_keeper.h"
#include "sync/pending/owed_write.h"
#include "sync/pending/range_orders.h"

namespace penumbra::proxy::testing {

using cluster::testing::Loop;
using cluster::testing::LyingServer;
using routing::Phase;
using routing::ScopeId;
using routing::Side;

inline constexpr ScopeId kAcme{7};  ///< the migration of tenant "acme"

/// Two clusters of one lying node each, a journal on disk, a proxy before them: all on the test's own thread.
class World {
  public:
    /// `before`: what to make of the two servers and the context before anybody connects.
    explicit World(Nanos request_timeout = std::chrono::milliseconds(400),
                   Nanos shadow_timeout = std::chrono::milliseconds(60), LoginPolicy logins = {},
                   std::map<std::string, std::string> users = {},
                   std::function<void(World&, ProxyContext&)> before = {}) {
        // In memory where that is possible: requests have milliseconds here, and a disk may pause for longer.
        const std::filesystem::path memory = "/dev/shm";
        const bool is_there = ::access(memory.c_str(), W_OK) == 0;
        auto directory =
            ((is_there ? memory : std::filesystem::temp_directory_path()) / "penumbra-proxy-XXXXXX").native();
        directory_ = ::mkdtemp(directory.data());
        loop.on([&, this] {
            source = std::make_unique<LyingServer>("source");
            target = std::make_unique<LyingServer>("target");
            for (auto* one : {source.get(), target.get()}) {
                one->versions = {"3/v3", "4/v4", "5/v5"};
                if (users.empty()) continue;
                one->authenticator = "org.apache.cassandra.auth.PasswordAuthenticator";
                one->users = users;
                one->users["service"] = "secret";
            }
        });
        journal::Options options;
        options.directory = directory_;
        sync::tag_entries(options);
        journal = journal::Journal::open(options, Clock::system()).value();
        context_.options.listen = Endpoint::parse("127.0.0.1:0").value();
        context_.options.request_timeout = request_timeout;
        context_.options.logins = std::move(logins);
        context_.options.shadow_timeout = shadow_timeout;
        context_.options.max_frame_bytes = 64 * 1024;
        range_orders = std::make_unique<sync::RangeOrders>(*journal, ~std::uint64_t{0});
        context_.journal = journal.get();
        context_.range_orders = range_orders.get();
        context_.prepared = &prepared_;
        if (before) before(*this, context_);
        follow_ups = std::make_unique<sync::FollowUps>(*journal);  // `before` may have replaced the journal
        context_.follow_ups = follow_ups.get();
        for (const auto side : {Side::source, Side::target}) {
            cluster::ClusterOptions cluster_options;
            cluster_options.pool.cluster = routing::to_string(side);
            cluster_options.pool.credentials = {"service", "secret"};
            cluster_options.pool.reconnect_after = std::chrono::milliseconds(5);
            // A handshake shares the thread with the test's requests, so it may take as long as they do.
            cluster_options.pool.connect_timeout = std::max<Nanos>(request_timeout / 2, std::chrono::milliseconds(200));
            cluster_options.contact_points = {{"127.0.0.1", server(side).port()}};
            cluster_options.request_timeout = request_timeout;
            auto& cluster = clusters_[static_cast<std::size_t>(side)];
            cluster =
                std::make_unique<cluster::Cluster>(cluster_options, loop.shard(), std::vector<Shard*>{&loop.shard()});
            context_.clusters[static_cast<std::size_t>(side)] = cluster.get();
            const auto started = loop.run<Status>(
                [&] { return cluster->start(Deadline::in(Clock::system(), std::chrono::seconds(5))); });
            EXPECT_TRUE(started) << started.error().what;
        }
        clusters_[0]->on_schema([this](cql::SchemaPtr) {
            ++loads;
            return publish_and_look(this);
        });
        clusters_[1]->on_schema([this](cql::SchemaPtr) { return borrow_and_look(this); });
        proxy = std::make_unique<Proxy>(context_, std::vector<Shard*>{&loop.shard()});
        set_phase(Phase::source_only);
        address = loop.run<Result<Endpoint>>([this] { return proxy->listen(); }).value();
    }
    ~World() {
        stop();
        for (auto& cluster : clusters_) cluster->on_schema({});
        if (keeper) loop.run_void([this] { return keeper->stop(); });
        loop.turn();
        loop.on([this] { keeper.reset(); });
        for (auto& cluster : clusters_) loop.run_void([&] { return cluster->stop(); });
        loop.on([this] {
            source.reset();
            target.reset();
        });
        loop.turn();
        proxy.reset();
        loop.on([this] {
            for (auto& cluster : clusters_) cluster.reset();
        });
        follow_ups->stop();
        journal.reset();
        std::filesystem::remove_all(directory_);
    }
    void stop(Nanos within = std::chrono::milliseconds(50)) {
        loop.run_void([this, within] { return proxy->stop(Deadline::in(Clock::system(), within)); });
    }

    /// Schema changes that the other cluster has not got are made there from now on, as in the program.
    void keep_schema(schema::SchemaKeeper::Options options = {}) {
        options.first_pause = std::chrono::milliseconds(20);
        options.gather = std::chrono::milliseconds(1);
        options.router = [this] { return proxy->router(); };
        loop.on(
            [&] { keeper = std::make_unique<schema::SchemaKeeper>(context_.schema_context(), std::move(options)); });
        const auto started = loop.run<Status>([this] { return keeper->start(); });
        EXPECT_TRUE(started) << started.error().what;
    }

    LyingServer& server(Side side) { return side == Side::source ? *source : *target; }
    LyingServer& primary() { return server(routing::primary_of(phase_)); }
    LyingServer& shadow() { return server(routing::other(routing::primary_of(phase_))); }
    Side shadow_side() const { return routing::other(routing::primary_of(phase_)); }

    /// The migration of tenant "acme" (tables of `app`) stands here from now on.
    void set_phase(Phase phase, Phase default_phase = Phase::source_only) {
        phase_ = phase;
        default_phase_ = default_phase;
        loop.run_void([this] { return publish_again(this); });
    }
    static routing::RouterPtr router(Phase phase, Phase default_phase, cql::SchemaPtr schema, std::uint64_t epoch = 1) {
        routing::Router::Input input;
        input.epoch = routing::Epoch(epoch);
        input.default_phase = default_phase;
        input.tenant_column = "tenant";
        routing::Scope scope;
        scope.tenants = {"acme"};
        scope.allow = {routing::TablePattern::parse("app.*").value()};
        input.migrations = {{kAcme, "acme", phase, scope}};
        input.schema = std::move(schema);
        return routing::Router::build(std::move(input));
    }
    std::unique_ptr<Client> client() {
        auto made = std::make_unique<Client>(loop, address);
        made->start_up();
        return made;
    }

    /// Every request under way now has ended, on both clusters and in the journal.
    void settle() {
        for (const auto id : {kAcme, routing::kDefaultScope}) {
            const auto settled = loop.run<Status>([this, id] {
                return proxy->settle(id, nullptr, Deadline::in(Clock::system(), std::chrono::seconds(5)));
            });
            EXPECT_TRUE(settled) << settled.error().what;
        }
    }
    /// What the journal owes to that side and nobody works at.
    std::vector<sync::Owed> owed(Side side) {
        std::vector<sync::Owed> found;
        for (const auto& entry : journal->owed(static_cast<std::uint8_t>(side), 10000)) {
            found.push_back(sync::decode_owed(journal->read(entry.id).value()).value());
        }
        return found;
    }
    /// The released follow-ups of the tenant.
    std::vector<sync::Item> follow_ups_for(Side shadow) {
        return loop.on([this, shadow] { return follow_ups->rows().follow_ups(shadow, kAcme).known; });
    }
    const std::string& journal_directory() const { return directory_; }
    void set_max_hold(Nanos longest) { context_.options.max_hold = longest; }
    void set_journal_quota(std::uint64_t bytes) { context_.options.journal_quota = bytes; }
    void set_journal_most_entries(std::uint64_t entries) { context_.options.journal_most_entries = entries; }
    /// How long the tenant's rows are uncertain, in all phases.
    std::optional<Nanos> uncertain_for() {
        return loop.on([this] { return follow_ups->uncertain_for(kAcme); });
    }
    std::string served() const {
        metrics::MetricWriter out;
        context_.served->collect(out);
        return out.text();
    }
    metrics::HistogramSnapshot answer_times(Side side) const { return context_.answer_times->sum(side); }
    schema::SchemaChanges& schema_changes() { return *context_.schema_changes; }
    schema::SchemaTurns& schema_turns() { return *context_.schema_turns; }
    schema::OwedSchema& owed_schema() { return *context_.owed_schema; }
    cluster::Cluster& cluster(Side side) { return *clusters_[static_cast<std::size_t>(side)]; }
    ProxyContext& context() { return context_; }
    cql::SchemaPtr schema() const { return clusters_[0]->schema(); }

    /// The next set_phase() publishes these two.
    routing::Scope scope{{"acme"}, {routing::TablePattern::parse("app.*").value()}, {}};
    routing::Closures closures;
    std::unique_ptr<sync::FollowUps> follow_ups;  ///< outlives the shard
    Loop loop;
    std::unique_ptr<LyingServer> source;
    std::unique_ptr<LyingServer> target;
    std::unique_ptr<journal::Journal> journal;
    std::unique_ptr<sync::RangeOrders> range_orders;
    std::unique_ptr<Proxy> proxy;
    Endpoint address;
    std::unique_ptr<schema::SchemaKeeper> keeper;
    int loads = 0;  ///< of the source's schema

  private:
    static Task<void> publish_and_look(World* self) {
        co_await publish_again(self);
        if (self->keeper) self->keeper->look();
    }
    static Task<void> borrow_and_look(World* self) {
        if (routing::primary_of(self->phase_) == Side::target) co_await publish_again(self);
        if (self->keeper) self->keeper->look();
    }
    static Task<void> publish_again(World* self) {
        const std::vector<routing::MigrationRoute> routes{{{kAcme, self->phase_}}};
        const auto scope_at = [self](std::size_t) -> const routing::Scope& { return self->scope; };
        auto combined = routing::SchemaCombiner().combine(
            {Side::source, self->schema(), self->cluster(Side::target).schema(), "tenant", routes, scope_at});
        auto router = routing::Router::build({.epoch = routing::Epoch(++self->epoch_),
                                              .default_phase = self->default_phase_,
                                              .tenant_column = "tenant",
                                              .migrations = {{kAcme, "acme", self->phase_, self->scope}},
                                              .schema = std::move(combined.schema),
                                              .closures = self->closures,
                                              .borrowed = std::move(combined.borrowed)});
        co_await self->proxy->publish(std::move(router));
    }

    std::string directory_;
    std::unique_ptr<cluster::Cluster> clusters_[2];
    PreparedRegistry prepared_{1000};
    ProxyContext context_;
    Phase phase_ = Phase::source_only;
    Phase default_phase_ = Phase::source_only;
    std::uint64_t epoch_ = 0;
};

}  // namespace penumbra::proxy::testing
