#include "sync/pending/item_index.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

TEST(ItemRows, WhichHaveRowsInCommon) {
    const auto key = cql::encode_int(7);
    const OwedResync partition{"ks", "t", key}, other_partition{"ks", "t", cql::encode_int(8)}, table{"ks", "t", {}},
        other_table{"ks", "u", {}};
    OwedResync row = partition, other_row = partition, serial = partition, around = table, elsewhere = table;
    row.clustering = {cql::encode_int(1)};
    other_row.clustering = {cql::encode_int(2)};
    serial.first_read = cql::Consistency::serial;
    around.range = TokenRange::of(cql::murmur3_token(key));
    elsewhere.range = TokenRange::of(cql::murmur3_token(other_partition.partition_key));
    for (const auto& one : {partition, row, other_row, serial, table, around}) {
        EXPECT_TRUE(have_common_rows(one, row));
        EXPECT_TRUE(have_common_rows(row, one));
    }
    for (const auto& one : {other_partition, other_table, elsewhere}) {
        EXPECT_FALSE(have_common_rows(one, row));
        EXPECT_FALSE(have_common_rows(row, one));
    }
    EXPECT_TRUE(have_common_rows(around, table));
    EXPECT_FALSE(have_common_rows(around, elsewhere));
}

class ItemIndexTest : public testing::Replaying {
  protected:
    using Group = ItemIndex::Group;

    static Rows row(int key) { return {"app", "rows", cql::encode_int(key)}; }
    static Bytes statement(const std::vector<Rows>& rows, AddsToLists adds = AddsToLists::no,
                           ForBoth both = ForBoth::no) {
        Bytes payload;
        encode_owed_statement(testing::kAccepted, "app", {}, rows, cql::encode_int(0), payload, adds, both);
        return payload;
    }
    static Bytes resync(const Rows& rows) {
        Bytes payload;
        encode_owed_resync(rows, payload);
        return payload;
    }
    static Bytes effect(int key, std::int64_t sequence) {
        Bytes payload;
        encode_with_effect(resync(row(key)), {Effect::State::unsent, sequence, {{.row = row(key)}}}, payload);
        return payload;
    }
    ItemIndex::Changes refresh() {
        await_appends();
        return loop.on([this] { return index.refresh(ItemIndex::Sweep::at_once); });
    }
    const Item* add(const Bytes& payload) {
        append(payload);
        return refresh().added.at(0).get();
    }

    const routing::ScopeId scope{kScope};
    ItemIndex index{*journal, 1};
};

TEST_F(ItemIndexTest, ItFindsTheYoungestStatementOfAPartition) {
    const auto* older = add(statement({row(1), row(2)}));
    const auto* younger = add(statement({row(1)}));
    EXPECT_EQ(index.find(Group::statements, scope, row(1)), younger);
    EXPECT_EQ(index.find(Group::statements, scope, row(2)), older);
    EXPECT_EQ(index.find(Group::statements, scope, row(1), {}, {0, younger->id()}), older);
    EXPECT_EQ(index.find(Group::statements, scope, row(1), [&](const Item& item) { return &item != younger; }), older);
    EXPECT_EQ(index.find(Group::statements, scope, {"app", "rows", {}}, {}, {0, younger->id()}), older);
    EXPECT_EQ(index.find(Group::statements, scope, row(3)), nullptr);
    EXPECT_EQ(index.find(Group::statements, scope, {"app", "other", {}}), nullptr);
    EXPECT_EQ(index.find(Group::statements, routing::ScopeId(kScope + 1), row(1)), nullptr);
    EXPECT_EQ(index.find(Group::resyncs, scope, row(1)), nullptr);
    const auto* anywhere = add(statement({}));
    EXPECT_EQ(index.find(Group::statements, scope, row(3)), anywhere);
}

TEST_F(ItemIndexTest, ItFindsTheNextRetryOfAPartitionByTheTimeOfItsWrite) {
    const auto retry = [this](const Bytes& payload, std::int64_t written_at) {
        const auto id = loop.run<Result<journal::EntryId>>(
            [&] { return append_entry(journal.get(), 1, kScope, payload, written_at); });
        journal->set_aside(id.value(), "no");
        journal->retry_set_aside(id.value());
        return refresh().added.at(0).get();
    };
    const auto* third = retry(statement({row(1)}), 30);
    const auto* first = retry(statement({row(1), row(2)}), 10);
    const auto* second = retry(statement({row(1)}), 20);
    retry(resync(row(2)), 40);
    retry(statement({row(3)}), 50);
    add(statement({row(1)}));
    const ItemIndex::Filter any = [](const Item&) { return true; };
    EXPECT_EQ(index.next_retry(*first, row(1), any), second);
    EXPECT_EQ(index.next_retry(*first, row(1), [&](const Item& item) { return &item != second; }), third);
    EXPECT_EQ(index.next_retry(*third, row(1), any), nullptr);
    EXPECT_EQ(index.next_retry(*first, row(2), any), nullptr);
}

TEST_F(ItemIndexTest, ARangeMeetsThePartitionsInIt) {
    Rows around{"app", "rows", {}};
    around.range = tokens_of(row(1));
    const auto* range = add(resync(around));
    EXPECT_EQ(index.find(Group::resyncs, scope, row(1)), range);
    EXPECT_EQ(index.find(Group::resyncs, scope, row(2)), nullptr);
    const auto* first = add(resync(row(1)));
    const auto* second = add(resync(row(1)));
    EXPECT_EQ(index.with_same_rows(*first), (std::vector{first, second}));
    EXPECT_EQ(index.resyncs_of(scope).size(), 3U);
}

TEST_F(ItemIndexTest, EffectsAreInTheOrderOfTheirSequences) {
    const auto* late = add(effect(1, 20));
    const auto* early = add(effect(1, 10));
    EXPECT_EQ(index.find(Group::effects, scope, row(1), {}, {late->sequence, late->id()}), early);
    EXPECT_EQ(index.find(Group::effects, scope, row(1), {}, {early->sequence, early->id()}), nullptr);
    EXPECT_EQ(index.find(Group::unacknowledged, scope, row(1)), nullptr);
}

TEST_F(ItemIndexTest, ItFollowsTheJournal) {
    const auto id = add(statement({row(1)}))->id();
    EXPECT_TRUE(refresh().added.empty());
    loop.on([&] {
        journal->set_aside(id, "as the test said");
        journal->retry_set_aside(id);
    });
    const auto retried = refresh();
    EXPECT_EQ(retried.removed.size(), 1U);
    EXPECT_TRUE(retried.added.at(0)->entry.is_retried);
    loop.on([&] { journal->forget_scope(kScope); });
    EXPECT_EQ(refresh().removed.size(), 1U);
    EXPECT_EQ(index.find(Group::statements, scope, row(1)), nullptr);
    append(Bytes{0xFF});
    EXPECT_EQ(refresh().unreadable.size(), 1U);
}

TEST_F(ItemIndexTest, PendingRowsTellsWhichRowsWillBeCompared) {
    const auto is_awaited = [this](int key) {
        return loop.on([&] { return follow_ups->rows().awaits_resync(routing::Side::target, scope, row(key)); });
    };
    EXPECT_FALSE(is_awaited(7));
    const auto id = add(resync(row(7)))->id();
    add(statement({row(8)}, AddsToLists::yes));
    add(statement({row(9)}));
    add(statement({row(10)}, AddsToLists::no, ForBoth::yes));
    EXPECT_TRUE(is_awaited(7));
    EXPECT_TRUE(is_awaited(8));
    EXPECT_FALSE(is_awaited(9)) << "a statement repairs only its own cells";
    EXPECT_TRUE(is_awaited(10));
    EXPECT_FALSE(is_awaited(11));
    journal->settle(id);
    EXPECT_FALSE(is_awaited(7));
}

}  // namespace
}  // namespace penumbra::sync
