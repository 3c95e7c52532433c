#include "control/model/surroundings.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::control {
namespace {

using JournalOwedTest = sync::testing::Replaying;

TEST_F(JournalOwedTest, ARepairTakesASpilledStatementForAnUnconfirmedWrite) {
    window = 1;
    reopen();
    const OwedWrites owed(*journal, *orders, *follow_ups, [](const auto&, auto) { return false; });
    sync::WorkOptions work;
    ask_journal(owed, routing::ScopeId(kScope), routing::Side::target, work);
    const auto row = [](int key) { return sync::Rows{"app", "rows", cql::encode_int(key)}; };
    const auto append_unconfirmed = [&](int key) {
        Bytes payload;
        sync::encode_owed_statement(sync::testing::kAccepted, "app", {}, {row(key)}, cql::encode_int(0), payload,
                                    sync::AddsToLists::no, sync::ForBoth::yes);
        append(payload);
        await_appends();
    };
    append_unconfirmed(1);
    EXPECT_FALSE(loop.on([&] { return work.is_undecided(row(2)); }));
    append_unconfirmed(2);
    ASSERT_TRUE(journal->spilled(1, kScope).untagged);
    EXPECT_TRUE(loop.on([&] { return work.is_undecided(row(2)); }));
}

TEST_F(JournalOwedTest, OnlyARangeIsAGapForACopy) {
    const OwedWrites owed(*journal, *orders, *follow_ups, [](const auto&, auto) { return false; });
    const auto has_gaps = [&] {
        await_appends();
        return has_journal_gaps(owed, routing::ScopeId(kScope), routing::Side::target);
    };
    Bytes payload;
    sync::encode_owed_statement(sync::testing::kAccepted, "app", {}, {{"app", "rows", cql::encode_int(1)}},
                                cql::encode_int(0), payload, sync::AddsToLists::yes);
    append(payload);
    EXPECT_FALSE(has_gaps());
    ASSERT_EQ(journal->owed_of(1, kScope).tagged(sync::tag::kAtRisk), 1U);
    owe({"app", "rows"});
    EXPECT_TRUE(has_gaps());
}

TEST_F(JournalOwedTest, LostTtlsAreForgottenByScope) {
    const OwedWrites owed(*journal, *orders, *follow_ups, [](const auto&, auto) { return false; });
    const routing::ScopeId one(1), other(2);
    for (const auto scope : {one, other}) orders->ends().lose(scope);
    owed.key_only_ends().forget_losses(one);
    EXPECT_EQ(owed.key_only_ends().lost(one), 0U);
    EXPECT_EQ(owed.key_only_ends().lost(other), 1U);
}

}  // namespace
}  // namespace penumbra::control
