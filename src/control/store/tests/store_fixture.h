#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/store/etcd_keys.h"
#include "control/store/state_store.h"
#include "etcd/tests/etcd_server.h"
#include "storage/tests/temp_directory.h"

namespace penumbra::control {

/// A directory and a name in the shared etcd, with helpers that fill a store.
class StoreFixture : public ::testing::Test {
  protected:
    StateStore open() const { return must(StateStore::open(place_)); }
    void use(const etcd::testing::EtcdServer& server) {
        place_.etcd = server.state(directory_.path().filename().string());
    }
    void lead() { place_.fleet_directory = must(storage::StateDirectory::open(place_.directory)); }
    EtcdKeys keys() const {
        EtcdKeys made(*place_.etcd);
        EXPECT_TRUE(made.connect());
        return made;
    }

    template <class T>
    static T must(Result<T> result) {
        EXPECT_TRUE(result) << result.error().what;
        return std::move(result).value();
    }
    template <class T>
    static std::string why_not(const Result<T>& result) {
        return result ? "it succeeded" : result.error().what;
    }
    static Migration add(StateStore& store, const std::string& name,
                         routing::Phase phase = routing::Phase::shadow_sync) {
        Migration migration;
        migration.name = name;
        migration.scope.tenants = {name};
        migration.phase = phase;
        if (routing::is_shadowed(phase)) migration.sync.proven_at = 1;
        return must(store.create(migration));
    }
    static JobRecord start(StateStore& store, Migration migration, JobKind kind) {
        JobRecord job;
        job.kind = kind;
        job.scope = migration.id;
        if (kind == JobKind::copy) migration.copy.state = CopyState::running;
        if (kind == JobKind::verify) migration.verify.state = VerifyState::running;
        job.id = must(store.begin_job(job, migration));
        return job;
    }
    static JobId finish(StateStore& store, Migration migration, JobKind kind, WallMicros at = 2) {
        auto job = start(store, migration, kind);
        job.state = JobState::done;
        job.finished_at = migration.verify.started_at = at;
        migration.copy.state = CopyState::done;
        migration.verify.state = VerifyState::clean;
        EXPECT_TRUE(store.end_job(job, migration));
        return job.id;
    }
    static std::uint64_t log(StateStore& store, WallMicros at = 1) {
        AuditEntry entry;
        entry.at = at;
        entry.outcome = "done";
        entry.by = "alice";
        return must(store.begin_audit(entry));
    }
    static std::vector<CheckpointRow> splits(std::size_t count) {
        std::vector<CheckpointRow> all;
        for (std::int64_t i = 0; all.size() < count; ++i)
            all.push_back({"shop", "orders", {cql::Token(i), cql::Token(i + 1)}, ""});
        return all;
    }

    const storage::testing::TempDirectory directory_, elsewhere_;
    StatePlace place_{directory_.path()};
};

/// Runs a test on "sqlite" and on "etcd".
class BothBackends : public StoreFixture, public ::testing::WithParamInterface<std::string> {
  protected:
    BothBackends() {
        if (GetParam() == "etcd") use(etcd::testing::EtcdServer::shared());
    }
};

}  // namespace penumbra::control
