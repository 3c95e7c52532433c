#include "sync/replay/next_step.h"

#include <gtest/gtest.h>

#include "sync/tests/fake_session.h"

namespace penumbra::sync {
namespace {

class NextStepTest : public ::testing::Test {
  protected:
    using Kind = Item::Kind;
    using Delivery = ItemProgress::Delivery;
    using Stage = ItemProgress::Stage;
    using Mode = ItemFacts::Mode;
    using Scope = ItemFacts::Scope;

    struct Case {
        const char* name;
        Item item;
        ItemProgress progress;
        ItemFacts facts;
        Step expected;  ///< Its reason is a part of the real one.
    };
    static void check(std::initializer_list<Case> cases) {
        for (const auto& one : cases) {
            SCOPED_TRACE(one.name);
            const auto step = next_step(one.item, one.progress, one.facts);
            EXPECT_EQ(step.action, one.expected.action);
            EXPECT_EQ(step.awaits, one.expected.awaits);
            EXPECT_EQ(step.until, one.expected.until);
            EXPECT_EQ(step.item, one.expected.item);
            EXPECT_NE(step.reason.find(one.expected.reason), std::string_view::npos) << step.reason;
        }
    }
    static Item make(Kind kind, journal::Tags tags = 0) {
        Item item;
        item.kind = kind;
        item.entry.tags = tags;
        item.rows.push_back({"app", "rows", Bytes{1}});
        item.is_accepted = item.is_statement() && kind != Kind::unconfirmed;
        return item;
    }
    template <class Member, class Value>
    static Item with(Item item, Member member, Value value) {
        item.*member = std::move(value);
        return item;
    }
    static Step rejects(std::string_view why) { return {.action = Action::reject, .reason = why}; }

    const Item mutation = make(Kind::mutation), unconfirmed = make(Kind::unconfirmed), batch = make(Kind::batch);
    const Item list_write = make(Kind::list_write), resync = make(Kind::resync), follow_up = make(Kind::follow_up);
    const journal::EntryId other{5};
    const SteadyTime later{Seconds(9)};
    const Step for_other{.awaits = Step::Awaits::item, .item = other};
    const Step for_later{.awaits = Step::Awaits::time, .until = later};
    const Step for_state{.awaits = Step::Awaits::state};
    const Step for_load{.awaits = Step::Awaits::load};
    const ItemProgress sent{.delivery = Delivery::sent};
    const ItemProgress resynced{.stage = Stage::resynced};
};

TEST_F(NextStepTest, AnyItem) {
    const ItemProgress rejected{.is_rejected = true, .error = "no"};
    const auto delayed = with(follow_up, &Item::due, later);
    check({
        {"in a pause", mutation, {.not_before = later}, {}, for_later},
        {"not due", delayed, {}, {}, for_later},
        {"due", delayed, {}, {.now = later}, {Action::claim}},
        {"no rows",
         with(follow_up, &Item::rows, std::vector<Rows>()),
         {},
         {.mode = Mode::suspended},
         {Action::acknowledge}},
        {"suspended", mutation, rejected, {.mode = Mode::suspended}, for_state},
        {"rejected", resync, rejected, {}, rejects("no")},
        {"rejected follow-up", follow_up, rejected, {}, {Action::requeue}},
    });
}

TEST_F(NextStepTest, AResyncThatIsHeldBack) {
    ItemProgress held{.stage = Stage::drained};
    record_outcome(held, Action::compare, {.kind = StepOutcome::Kind::held_back, .losses_version = 7}, {}, {});
    const auto compared = with(resync, &Item::effect, std::optional(Effect::State::delivered));
    const ItemFacts behind_held{.is_claimant_held_back = true, .claimant = other};
    check({
        {"held back", resync, held, {.losses_version = 7}, for_state},
        {"after a change", resync, held, {.losses_version = 8}, {Action::drain}},
        {"in a failover", resync, held, {.mode = Mode::promotion, .losses_version = 7}, {Action::promote}},
        {"after a switch", resync, held, {.is_primary = true, .losses_version = 7}, {Action::reverse}},
        {"another comparison of its rows", compared, {}, behind_held, {Action::acknowledge}},
        {"another write of its rows", resync, {}, behind_held, for_other},
    });
}

TEST_F(NextStepTest, AMutation) {
    const ItemProgress refused{.delivery = Delivery::refused, .error = "no"};
    auto retried = mutation;
    retried.entry.is_retried = true;
    check({
        {"new", mutation, {}, {}, {Action::send}},
        {"sent", mutation, sent, {}, {Action::acknowledge}},
        {"behind a schema change", mutation, {}, {.awaits_schema = true}, for_state},
        {"behind a younger retry", retried, {}, {.is_primary = true, .younger_retry = other}, for_other},
        {"refused", mutation, refused, {}, {Action::claim}},
        {"refused by a primary", mutation, refused, {.is_primary = true}, rejects("no")},
        {"refused, no rows", with(mutation, &Item::rows, std::vector<Rows>()), refused, {}, rejects("no")},
        {"too old", mutation, {}, {.is_too_old = true}, {Action::claim}},
        {"an old renewal", mutation, {.renews_marker = true}, {.is_too_old = true}, {Action::send}},
        {"a sent renewal", mutation, {.delivery = Delivery::sent, .renews_marker = true}, {}, {Action::claim}},
        {"an old renewal after a switch",
         mutation,
         {.renews_marker = true},
         {.is_primary = true, .is_too_old = true, .is_recovered = true},
         {Action::reverse}},
        {"too old for a primary", mutation, {}, {.is_primary = true, .is_too_old = true}, rejects("gc_grace")},
        {"and recovered",
         mutation,
         {},
         {.is_primary = true, .is_too_old = true, .is_recovered = true},
         {Action::reverse}},
        {"overtaken", mutation, {}, {.is_overtaken = true}, {Action::claim}},
        {"overtaken, for a primary", mutation, {}, {.is_primary = true, .is_overtaken = true}, rejects("TRUNCATE")},
        {"overtaken and recovered",
         mutation,
         {},
         {.is_primary = true, .is_overtaken = true, .is_recovered = true},
         {Action::reverse}},
        {"retried after a restart",
         retried,
         {},
         {.is_primary = true, .is_overtaken = true, .is_recovered = true},
         rejects("TRUNCATE")},
        {"retried", retried, sent, {}, {Action::claim}},
        {"retried on a primary", retried, sent, {.is_primary = true}, {Action::reverse}},
        {"retried on an only cluster",
         retried,
         sent,
         {.scope = ItemFacts::Scope::unshadowed, .is_primary = true},
         {Action::acknowledge}},
    });
}

TEST_F(NextStepTest, AnUnconfirmedWrite) {
    const ItemProgress replaced{.delivery = Delivery::withdrawn, .stage = Stage::resynced};
    auto followed = replaced;
    followed.has_follow_up = true;
    const auto accepted = with(unconfirmed, &Item::is_accepted, true);
    check({
        {"new", unconfirmed, {}, {}, {Action::send_to_primary}},
        {"on the primary", unconfirmed, {.delivery = Delivery::on_primary}, {}, {Action::send}},
        {"on both", unconfirmed, sent, {}, {Action::acknowledge}},
        {"overtaken", unconfirmed, {}, {.is_overtaken = true}, {Action::claim}},
        {"too old", unconfirmed, {}, {.is_too_old = true}, {Action::claim}},
        {"withdrawn", unconfirmed, {.delivery = Delivery::withdrawn}, {}, {Action::add_follow_up}},
        {"has its follow-up",
         unconfirmed,
         {.delivery = Delivery::withdrawn, .has_follow_up = true},
         {},
         {Action::claim}},
        {"expired", accepted, {.delivery = Delivery::withdrawn}, {}, {Action::claim}},
        {"timed out again",
         accepted,
         {.delivery = Delivery::withdrawn, .backoff = Millis(100)},
         {},
         {Action::add_follow_up}},
        {"followed up", unconfirmed, followed, {}, {Action::acknowledge}},
        {"accepted", accepted, replaced, {}, {Action::acknowledge}},
        {"scope gone", unconfirmed, replaced, {.scope = Scope::gone}, {Action::acknowledge}},
    });
}

TEST_F(NextStepTest, AListWrite) {
    check({
        {"new", list_write, {}, {}, {Action::send_without_elements}},
        {"sent", list_write, sent, {}, {Action::claim}},
        {"too old", list_write, {}, {.is_primary = true, .is_too_old = true}, {Action::reverse}},
        {"overtaken", list_write, {}, {.is_primary = true, .is_overtaken = true}, {Action::reverse}},
    });
}

TEST_F(NextStepTest, ALoggedBatch) {
    const auto with_lists = with(batch, &Item::has_list_elements, true);
    check({
        {"new", batch, {}, {.late_window = Seconds(10)}, {Action::complete_batch}},
        {"completed", batch, sent, {}, {Action::acknowledge}},
        {"without an acceptance", with(batch, &Item::is_accepted, false), {}, {}, {Action::abandon_batch}},
        {"too old", batch, {}, {.is_too_old = true}, rejects("logged batch")},
        {"overtaken", batch, {}, {.is_overtaken = true}, {Action::abandon_batch}},
        {"young lists", with_lists, {}, {.age = Seconds(1), .late_window = Seconds(10)}, for_later},
        {"old lists", with_lists, {}, {.age = Seconds(10), .late_window = Seconds(10)}, {Action::complete_batch}},
    });
}

TEST_F(NextStepTest, AResync) {
    const ItemProgress claimed{.stage = Stage::claimed}, drained{.stage = Stage::drained};
    auto serial = resync;
    serial.rows[0].first_read = cql::Consistency::local_serial;
    check({
        {"new", resync, {}, {}, {Action::claim}},
        {"scope gone", resync, {}, {.scope = Scope::gone}, {Action::acknowledge}},
        {"unshadowed", resync, {}, {.scope = Scope::unshadowed}, rejects("not part of a shadowed migration")},
        {"unshadowed follow-up", follow_up, {}, {.scope = Scope::unshadowed}, {Action::acknowledge}},
        {"for a primary", resync, drained, {.is_primary = true}, {Action::reverse}},
        {"claimed by another", resync, {}, {.claimant = other}, for_other},
        {"claimed", resync, claimed, {}, {Action::drain}},
        {"of a counter", resync, claimed, {.is_counter = true}, {Action::probe_replicas}},
        {"provisional",
         resync,
         {.stage = Stage::claimed, .is_provisional = true},
         {.is_counter = true},
         {Action::drain}},
        {"of a conditional write", serial, claimed, {}, {Action::read_serial}},
        {"prepared", serial, {.stage = Stage::prepared}, {.is_counter = true}, {Action::drain}},
        {"behind a statement", resync, drained, {.older_statement = other}, for_other},
        {"behind spilled ones", resync, drained, {.has_spilled_statements = true}, for_load},
        {"drained", resync, drained, {}, {Action::compare}},
        {"resynced", resync, resynced, {.older_effect = other, .refused_follow_up = other}, {Action::acknowledge}},
        {"behind an effect", make(Kind::resync, tag::kEffect), resynced, {.older_effect = other}, for_other},
        {"at risk", make(Kind::resync, tag::kAtRisk), resynced, {.refused_follow_up = other}, for_other},
        {"alone", make(Kind::resync, tag::kEffect | tag::kAtRisk), resynced, {}, {Action::acknowledge}},
    });
}

TEST_F(NextStepTest, APromotion) {
    const auto change = with(resync, &Item::has_list_or_counter_change, true);
    const auto delivered = with(resync, &Item::effect, Effect::State::delivered);
    const auto mode = Mode::promotion;
    check({
        {"idempotent",
         mutation,
         {},
         {.mode = mode, .older_statement = other, .older_effect = other},
         {Action::promote}},
        {"promoted", mutation, {.is_promoted = true}, {.mode = mode}, {Action::acknowledge}},
        {"behind a schema change", mutation, {}, {.mode = mode, .awaits_schema = true}, for_state},
        {"a change", change, {}, {.mode = mode}, {Action::promote}},
        {"behind a statement", change, {}, {.mode = mode, .older_statement = other}, for_other},
        {"behind spilled ones", change, {}, {.mode = mode, .has_spilled_statements = true}, for_load},
        {"behind an effect", change, {}, {.mode = mode, .older_effect = other}, for_other},
        {"delivered", delivered, {}, {.mode = mode, .older_effect = other}, for_other},
    });
}

class OutcomeTest : public ::testing::Test {
  protected:
    using Kind = StepOutcome::Kind;
    using Delivery = ItemProgress::Delivery;
    using Stage = ItemProgress::Stage;

    ItemProgress after(Action action, Kind kind, ItemProgress progress = {}) const {
        record_outcome(progress, action, {kind, "why"}, policy, context);
        return progress;
    }

    RetryPolicy policy{Seconds(1), Seconds(4), 3, 2};
    RetryContext context{SteadyTime(Seconds(100))};
};

TEST_F(OutcomeTest, EachErrorHasItsKind) {
    using cql::ErrorCode;
    using testing::server_says;
    const std::vector<std::pair<Error, Kind>> cases{
        {Error(Errc::timeout, "late"), Kind::outage},
        {Error(Errc::unavailable, "down"), Kind::outage},
        {Error(Errc::cancelled, "stopped"), Kind::outage},
        {Error(Errc::shutting_down, "stopped"), Kind::outage},
        {server_says(ErrorCode::overloaded), Kind::outage},
        {server_says(ErrorCode::bad_credentials), Kind::outage},
        {server_says(ErrorCode::write_failure), Kind::replicas_failed},
        {server_says(ErrorCode::read_failure), Kind::replicas_failed},
        {server_says(ErrorCode::server_error), Kind::unclear},
        {Error(Errc::conflict, "differs"), Kind::unclear},
        {server_says(ErrorCode::invalid), Kind::refused},
        {server_says(ErrorCode::unauthorized), Kind::refused},
        {Error(Errc::malformed, "damaged"), Kind::refused},
    };
    for (const auto& [error, kind] : cases) {
        EXPECT_EQ(outcome_of(error).kind, kind) << to_string(error) << ", detail " << error.detail;
        EXPECT_EQ(outcome_of(error).is_failure(), kind != Kind::refused);
    }
}

TEST_F(OutcomeTest, ARefusedLoginNeverRejectsAnItem) {
    const auto outcome = outcome_of(testing::server_says(cql::ErrorCode::bad_credentials));
    for (const auto action : {Action::send, Action::send_to_primary, Action::complete_batch, Action::compare}) {
        ItemProgress progress;
        for (context.successes = 0; context.successes < 100; ++context.successes)
            record_outcome(progress, action, outcome, policy, context);
        EXPECT_FALSE(progress.is_rejected);
        EXPECT_EQ(progress.delivery, Delivery::unsent);
    }
}

TEST_F(OutcomeTest, ASuccessAdvancesTheItem) {
    EXPECT_EQ(after(Action::send_to_primary, Kind::done).delivery, Delivery::on_primary);
    for (const auto action :
         {Action::send, Action::send_without_elements, Action::complete_batch, Action::abandon_batch})
        EXPECT_EQ(after(action, Kind::done).delivery, Delivery::sent);
    for (const auto action : {Action::read_serial, Action::probe_replicas})
        EXPECT_EQ(after(action, Kind::done).stage, Stage::prepared);
    for (const auto action : {Action::compare, Action::reverse, Action::requeue})
        EXPECT_EQ(after(action, Kind::done).stage, Stage::resynced);
    EXPECT_FALSE(after(Action::requeue, Kind::done, {.is_rejected = true}).is_rejected);
    EXPECT_TRUE(after(Action::add_follow_up, Kind::done).has_follow_up);
    EXPECT_TRUE(after(Action::promote, Kind::done).is_promoted);

    ItemProgress progress;
    record_outcome(progress, Action::probe_replicas, {.delay = Seconds(5)}, policy, context);
    EXPECT_EQ(progress.not_before, context.now + Seconds(5));
}

TEST_F(OutcomeTest, ARefusalRejectsOnlyWhatNoResyncReplaces) {
    EXPECT_EQ(after(Action::send, Kind::refused).delivery, Delivery::refused);
    for (const auto action : {Action::send_to_primary, Action::send_without_elements}) {
        EXPECT_EQ(after(action, Kind::refused).delivery, Delivery::withdrawn);
        EXPECT_EQ(after(action, Kind::withdrawn).delivery, Delivery::withdrawn);
        EXPECT_FALSE(after(action, Kind::refused).is_rejected);
    }
    for (const auto action : {Action::compare, Action::complete_batch, Action::promote}) {
        EXPECT_TRUE(after(action, Kind::refused).is_rejected);
        EXPECT_EQ(after(action, Kind::refused).error, "why");
    }
}

TEST_F(OutcomeTest, AFailedResyncBeginsAgainWithItsStatement) {
    const auto failed = after(Action::compare, Kind::schema_differs, {Delivery::refused, Stage::drained});
    EXPECT_EQ(failed.delivery, Delivery::unsent);
    EXPECT_EQ(failed.stage, Stage::unclaimed);
    EXPECT_FALSE(after(Action::compare, Kind::outage, {.is_provisional = true}).is_provisional);
    EXPECT_EQ(after(Action::add_follow_up, Kind::outage, {.stage = Stage::resynced}).stage, Stage::resynced);
    EXPECT_EQ(after(Action::compare, Kind::not_yet).backoff, Nanos(0));
}

TEST_F(OutcomeTest, PausesDoubleAndGrowFurtherForAnItemThatFailsAlone) {
    ItemProgress progress;
    for (const int seconds : {1, 2, 4, 4}) {
        progress = after(Action::send, Kind::outage, progress);
        EXPECT_EQ(progress.not_before, context.now + Seconds(seconds));
    }
    for (const int seconds : {8, 16, 32, 48, 48}) {
        ++context.successes;
        progress = after(Action::send, Kind::outage, progress);
        EXPECT_EQ(progress.not_before, context.now + Seconds(seconds));
    }
}

TEST_F(OutcomeTest, UnclearFailuresEndAsARefusal) {
    ItemProgress write, unconfirmed;
    for (std::size_t i = 0; i < policy.unclear_attempts; ++i) {
        EXPECT_FALSE(write.is_rejected);
        write = after(Action::send, Kind::unclear, write);
        unconfirmed = after(Action::send_to_primary, Kind::unclear, unconfirmed);
    }
    EXPECT_TRUE(write.is_rejected);
    EXPECT_FALSE(unconfirmed.is_rejected);
    EXPECT_EQ(unconfirmed.delivery, Delivery::withdrawn);
}

TEST_F(OutcomeTest, FailuresOfReplicasCountOnlyWhileOtherItemsSucceed) {
    ItemProgress progress;
    for (int i = 0; i < 50; ++i) progress = after(Action::send, Kind::replicas_failed, progress);
    for (std::size_t i = 0; i <= policy.replica_attempts; ++i) {
        EXPECT_FALSE(progress.is_rejected);
        ++context.successes;
        progress = after(Action::send, Kind::replicas_failed, progress);
    }
    EXPECT_TRUE(progress.is_rejected);
}

}  // namespace
}  // namespace penumbra::sync
