#include "control/model/lifetimes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr WallMicros kSecond = 1'000'000;
constexpr WallMicros kSwitched = 1'000 * kSecond;

class Lifetimes : public ::testing::Test {
  protected:
    Lifetimes() {
        migration.phase = routing::Phase::target_primary;
        migration.copy.finished_at = kSwitched - 10 * kSecond;
        migration.last_switch.emplace().at = kSwitched;
        migration.sync.proven_at = migration.copy.finished_at;
        add("seen", 60, false);
        add("events", 60, true);
        add("followers", 0, false);
    }
    void add(const char* name, std::int32_t ttl, bool with_value) {
        cql::Table table;
        table.keyspace = "ks";
        table.name = name;
        table.default_ttl = ttl;
        table.columns = {{"k", cql::scalar(cql::TypeKind::int_), cql::ColumnKind::partition_key, 0}};
        if (with_value) table.columns.push_back({"v", cql::scalar(cql::TypeKind::int_), cql::ColumnKind::regular});
        schema.add_table(std::move(table));
    }
    std::vector<std::string> open(std::int64_t seconds_after_switch, const EndedRows::Tables& ended = {}) const {
        return open_lifetimes(schema, migration, "", ended, observed, kSwitched + seconds_after_switch * kSecond);
    }

    cql::Schema schema;
    Migration migration;
    sync::Observations observed;
};

TEST_F(Lifetimes, KeysThatEndByDefaultAreOverOnceTheLastThatWasCopiedIs) {
    EXPECT_THAT(open(49), ElementsAre(HasSubstr("copied rows of ks.seen may still expire")))
        << "cells show their TTLs, and a table without one has none";
    EXPECT_THAT(open(50), IsEmpty());
}

TEST_F(Lifetimes, ACopiedRowWithoutCellsHoldsItsOwnMigrationForTheDefaultTtl) {
    migration.id = routing::ScopeId(1);
    observed.add({sync::Observation::Kind::row_without_cells, "ks", "events", {}, migration.id}, kSwitched);
    EXPECT_THAT(open(49), ElementsAre(HasSubstr("ks.events"), HasSubstr("ks.seen")));
    EXPECT_THAT(open(50), IsEmpty());
    migration.id = routing::ScopeId(2);
    EXPECT_THAT(open(49), ElementsAre(HasSubstr("ks.seen")));
}

TEST_F(Lifetimes, WhatEndedTellsForHowLongOthersMay) {
    const EndedRows::Tables ended{{"ks.followers", kSwitched + 100 * kSecond}};
    EXPECT_THAT(open(199, ended), ElementsAre(HasSubstr("ks.followers")));
    EXPECT_THAT(open(200, ended), IsEmpty());
}

TEST_F(Lifetimes, OnlyWhileTheSourceIsLeftBehind) {
    migration.phase = routing::Phase::shadow_sync;
    EXPECT_THAT(open(0), IsEmpty());
}

}  // namespace
}  // namespace penumbra::control
