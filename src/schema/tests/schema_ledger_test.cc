#include "schema/schema_ledger.h"

#include <cstdlib>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "schema/owed_schema.h"

namespace penumbra::schema {
namespace {

TEST(SchemaLedger, WhatIsOwedAndSeenOutlivesTheProcess) {
    auto directory = (std::filesystem::temp_directory_path() / "penumbra-ledger-XXXXXX").native();
    ASSERT_NE(::mkdtemp(directory.data()), nullptr);
    cluster::testing::Loop loop;
    {
        const auto ledger = SchemaLedger::open(directory).value();
        OwedSchema owed(ledger.get());
        for (const auto* text : {"DROP TABLE ks.t", "CREATE TABLE ks.t (k int PRIMARY KEY)", "TRUNCATE ks.u"}) {
            OwedSchemaChange change;
            change.statement = text;
            change.other_table = cql::Uuid::random(1, 2);
            change = loop.run<OwedSchemaChange>([&] { return owed.begin(change); });
            change.state = OwedSchemaChange::State::refused;
            change.error = "a view needs it";
            change.creator = "AS 'app' ";
            if (change.id == 1) loop.run_void([&] { return owed.update(change); });
            if (change.id == 3) loop.run_void([&] { return owed.settle(change.id); });
        }
        for (const std::int64_t at : {200, 100})
            EXPECT_TRUE(loop.run<Status>([&] { return ledger->put_removal({{"ks", "v"}, at}); }));
        const std::vector<SeenTable> seen{{routing::Side::target, "ks", "t", "1 v@2"},
                                          {routing::Side::target, "ks", "u", "2"}};
        EXPECT_TRUE(loop.run<Status>([&] { return ledger->put_tables(seen); }));
        EXPECT_TRUE(loop.run<Status>([&] { return ledger->put_tables({{routing::Side::target, "ks", "u", ""}}); }));
    }
    const auto ledger = SchemaLedger::open(directory).value();
    OwedSchema owed(ledger.get());
    EXPECT_TRUE(loop.run<Status>([&] { return owed.load(); }));
    EXPECT_TRUE(owed.was_emptied_since("ks", "v", 200));
    EXPECT_FALSE(owed.was_emptied_since("ks", "v", 201));
    const auto left = owed.list(routing::Side::target);
    ASSERT_EQ(left.size(), 2U);
    EXPECT_EQ(left[0].state, OwedSchemaChange::State::refused);
    EXPECT_EQ(left[0].error, "a view needs it");
    EXPECT_EQ(left[0].creator, "AS 'app' ");
    EXPECT_EQ(left[0].other_table, cql::Uuid::random(1, 2));
    EXPECT_EQ(left[1].statement, "CREATE TABLE ks.t (k int PRIMARY KEY)");
    EXPECT_EQ(left[1].state, OwedSchemaChange::State::asked);
    EXPECT_FALSE(left[1].in_flight) << "no request sees to it any more";
    EXPECT_EQ(owed.problems_of({}).size(), 2U);
    const auto tables = loop.run<Result<std::vector<SeenTable>>>([&] { return ledger->tables(); });
    ASSERT_EQ(tables.value().size(), 1U);
    EXPECT_EQ(tables.value()[0].identity, "1 v@2");
    std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace penumbra::schema
