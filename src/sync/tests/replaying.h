#pragma once

#include <chrono>
#include <filesystem>
#include <memory>

#include <gtest/gtest.h>
#include <unistd.h>

#include "cluster/tests/support/loop.h"
#include "journal/journal.h"
#include "routing/router.h"
#include "sync/pending/at_risk_log.h"
#include "sync/replay/replayer.h"
#include "sync/tests/fake_control.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/permissive_guard.h"

namespace penumbra::sync::testing {

/// app.rows (k int PRIMARY KEY, and these int columns)
inline cql::SchemaPtr schema_with(std::initializer_list<const char*> columns) {
    const auto integer = cql::scalar(cql::TypeKind::int_);
    cql::Table table;
    table.keyspace = "app";
    table.name = "rows";
    table.columns.push_back({"k", integer, cql::ColumnKind::partition_key, 0});
    for (const auto* name : columns) table.columns.push_back({name, integer, cql::ColumnKind::regular});
    auto schema = std::make_shared<cql::Schema>();
    schema->add_keyspace("app", "");
    schema->add_table(std::move(table));
    return schema;
}
inline cql::SchemaPtr no_tables() {
    return std::make_shared<cql::Schema>();
}

/// The requests of clients. They end when a drain asks for it.
struct EndingTraffic final : LiveTraffic {
    std::function<void()> on_drain = [] {};

    Task<Status> settle(routing::ScopeId, PlacePtr, Deadline) override {
        on_drain();
        co_return ok();
    }
    Task<Status> hold(routing::ScopeId, PlacePtr, Deadline) override { co_return ok(); }
    Task<void> release(routing::ScopeId, PlacePtr) override { co_return; }
};

/// The target's replayer with a journal on disk between two clusters that a test plays, all on the test's own thread.
class Replaying : public ::testing::Test {
  protected:
    Replaying() {
        std::filesystem::remove_all(directory);
        reopen();
        options.retry.first_pause = options.drain_interval = Millis(1);
        options.retry.longest_pause = Millis(2);
    }
    ~Replaying() override {
        close();
        std::filesystem::remove_all(directory);
    }
    void both_have(const cql::SchemaPtr& schema) {
        source.schema_now = target.schema_now = [schema] { return schema; };
    }
    /// As after a restart of the process. It applies `window` and `late_window`.
    void reopen() {
        close();
        journal::Options tagged{directory};
        tag_entries(tagged);
        tagged.window = window;
        loop.on([&] {
            journal = journal::Journal::open(tagged, Clock::system()).value();
            records = journal::Journal::open({directory / "records"}, Clock::system()).value();
            orders = std::make_unique<RangeOrders>(*journal, UINT64_MAX);
            follow_ups = std::make_unique<FollowUps>(*journal, late_window);
            evidence.coverage = &coverage.emplace(*journal, *records);
            evidence.at_risk = &at_risk.emplace(*records);
        });
    }
    void close() {
        stop();
        if (!journal) return;
        for (auto* one : {journal.get(), records.get()}) loop.run_void([one] { return flush(one); });
        loop.on([this] {
            orders->stop();
            follow_ups->stop();
            journal.reset();
            records.reset();
        });
    }
    /// The entry is released once it is on disk: see await_appends().
    void append(const Bytes& payload, std::uint32_t in_scope = kScope) {
        ++appending;
        loop.on([&] {
            journal->append(1, in_scope, payload, [this](auto id) {
                if (journal) journal->release(id.value());
                --appending;
            });
        });
    }
    void await_appends() {
        loop.until([this] { return appending == 0; });
    }
    void owe(const OwedResync& owed) {
        Bytes payload;
        encode_owed_resync(owed, payload);
        append(payload);
    }
    void follow_up(const Rows& rows) {
        loop.run_void([&] {
            return follow_ups->add(routing::Side::target, routing::ScopeId(kScope), follow_ups->terms(), rows);
        });
    }
    /// Tells the guard and the replay that the scope, which has all tables, is in that phase.
    void enter(routing::Phase phase) {
        routing::Router::Input routes;
        routes.schema = source.schema();
        routes.migrations = {{routing::ScopeId(kScope), "all", phase, {}}};
        evidence.guard->set_router(routing::Router::build(routes));
        control.scope_of = [phase](routing::ScopeId) {
            return std::optional(ReplayScope{{}, "", 1, routing::primary_of(phase)});
        };
        loop.on([this] { control.changed.notify(); });
    }
    /// The replayer only runs promotions until it is started.
    void create() {
        loop.on([this] {
            replayer = std::make_unique<Replayer>(ReplayContext{routing::Side::target, target, source, *journal,
                                                                *records, *orders, *follow_ups, senders, traffic,
                                                                range_lock, control, evidence, scanner, options});
        });
    }
    void start() {
        create();
        loop.on([this] { replayer->start(); });
    }
    void stop() {
        if (replayer) loop.run_void([this] { return replayer->stop(); });
        loop.on([this] { replayer.reset(); });
    }
    bool paid() const { return journal->owed_of(1, kScope).entries == 0; }

    static constexpr std::uint32_t kScope = 7;
    cluster::testing::Loop loop;
    // Several processes may run the same test at once.
    std::filesystem::path directory =
        std::filesystem::path(::testing::TempDir()) /
        (::testing::UnitTest::GetInstance()->current_test_info()->name() + std::to_string(::getpid()));
    std::size_t window = SIZE_MAX;
    Nanos late_window = FollowUps::kWindow;
    std::size_t appending = 0;
    std::unique_ptr<journal::Journal> journal, records;
    std::unique_ptr<RangeOrders> orders;
    std::unique_ptr<FollowUps> follow_ups;
    std::optional<Coverage> coverage;
    std::optional<AtRiskLog> at_risk;
    Senders senders;
    FakeControl control;
    Evidence evidence = permissive_evidence();
    std::shared_ptr<Scanner> scanner = std::make_shared<Scanner>();
    FakeSession source, target;
    EndingTraffic traffic;
    RangeLock range_lock;
    ReplayOptions options;
    std::unique_ptr<Replayer> replayer;
};

}  // namespace penumbra::sync::testing
