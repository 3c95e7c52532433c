#include "sync/replay/next_step.h"

#include <algorithm>
#include <utility>

#include "base/inject.h"
#include "sync/guard/loss_guard.h"
#include "sync/io/requester.h"

namespace penumbra::sync {

namespace {

using Delivery = ItemProgress::Delivery;
using Stage = ItemProgress::Stage;

Step wait_until(SteadyTime time) {
    return {.awaits = Step::Awaits::time, .until = time};
}

Step wait_for(journal::EntryId item) {
    return {.awaits = Step::Awaits::item, .item = item};
}

Step reject_because(std::string_view reason) {
    return {.action = Action::reject, .reason = reason};
}

constexpr Step kAwaitState{.awaits = Step::Awaits::state};

std::optional<Step> await_statements(const ItemFacts& facts) {
    if (INJECT("sync.orders_overtake")) return std::nullopt;
    if (facts.older_statement) return wait_for(*facts.older_statement);
    if (facts.has_spilled_statements) return Step{.awaits = Step::Awaits::load};
    return std::nullopt;
}

Step batch_step(const Item& item, const ItemFacts& facts) {
    // Penumbra's own user completes a batch, so its sender must have had the permissions.
    if (!item.is_accepted) return {Action::abandon_batch};
    if (facts.is_too_old)
        return reject_because(
            "the logged batch is older than gc_grace_seconds or tombstone_gc allows, so a replay could restore deleted "
            "data");
    if (facts.is_overtaken) return {Action::abandon_batch};
    // Elements that a cluster applies late would stand beside those that are sent again.
    if (item.has_list_elements && facts.age < facts.late_window)
        return wait_until(facts.now + (facts.late_window - facts.age));
    return {Action::complete_batch};
}

// No retry can apply these writes.
constexpr std::string_view kTooOld =
    "the write is older than gc_grace_seconds or tombstone_gc allows, so a replay could restore deleted data; run its "
    "statement from `penumbra rejected export` if it is still wanted, and then `penumbra rejected drop`";
constexpr std::string_view kOvertaken =
    "the write is older than a TRUNCATE or DROP, so a replay could undo that; run its statement from "
    "`penumbra rejected export` if it is still wanted, and then `penumbra rejected drop`";

/// Nothing if the statement has been sent, or if a resync replaces it. No resync can bring a write to a primary.
std::optional<Step> delivery_step(const Item& item, const ItemProgress& progress, const ItemFacts& facts) {
    if (progress.delivery == Delivery::refused && (item.rows.empty() || facts.is_primary))
        return reject_because(progress.error);
    if (progress.delivery > Delivery::on_primary) return std::nullopt;
    if (item.kind == Item::Kind::batch) return batch_step(item, facts);
    // A statement from before a restart may have been applied already, unless it was rejected.
    const bool is_missing =
        facts.is_primary && item.kind != Item::Kind::list_write && (!facts.is_recovered || item.entry.is_retried);
    if (facts.is_too_old && is_missing) return reject_because(kTooOld);
    if (facts.is_overtaken && is_missing && item.kind == Item::Kind::mutation) return reject_because(kOvertaken);
    if ((facts.is_too_old && (facts.is_primary || !progress.renews_marker)) || facts.is_overtaken) return std::nullopt;
    // Until the primary is known to have the write, a resync of its rows would delete it from the shadow.
    if (item.kind == Item::Kind::unconfirmed && progress.delivery == Delivery::unsent)
        return Step{Action::send_to_primary};
    if (facts.awaits_schema) return kAwaitState;
    // Clients read the primary, so it gets a deletion before the write that the deletion covers.
    if (facts.younger_retry) return wait_for(*facts.younger_retry);
    return Step{item.kind == Item::Kind::list_write ? Action::send_without_elements : Action::send};
}

bool needs_resync(const Item& item, const ItemProgress& progress, const ItemFacts& facts) {
    if (progress.stage == Stage::resynced || facts.scope == ItemFacts::Scope::gone || INJECT("sync.drop_resync"))
        return false;
    if (item.kind == Item::Kind::batch || item.rows.empty()) return false;
    if (!item.is_statement() || progress.renews_marker) return true;
    if (progress.delivery != Delivery::sent) return true;
    // Resyncs do not wait for a rejected write. They may have left no tombstone over it on a shadow, or have deleted it
    // from the former primary.
    const bool has_one_cluster = facts.is_primary && facts.scope != ItemFacts::Scope::shadowed;
    return item.entry.is_retried && !has_one_cluster;
}

/// Both clusters have the item's write, and a failover does not need its entry.
bool only_compares(const Item& item) {
    return item.kind == Item::Kind::resync && item.effect == Effect::State::delivered && !item.has(tag::kEffect);
}

Step resync_step(const Item& item, const ItemProgress& progress, const ItemFacts& facts) {
    if (facts.scope == ItemFacts::Scope::unshadowed) {
        if (item.kind == Item::Kind::follow_up) return {Action::acknowledge};
        return reject_because("the write is not part of a shadowed migration, so the primary for its rows is unknown");
    }
    // It comes first, so that a switch sees either the follow-up or a resync that has yet to read the primary.
    const bool may_arrive = item.kind == Item::Kind::unconfirmed && progress.delivery == Delivery::withdrawn &&
                            (!item.is_accepted || progress.backoff > Nanos(0));
    if (may_arrive && !progress.has_follow_up) return {Action::add_follow_up};
    // The cluster has writes by now that the other one lacks, and a resync would delete them.
    if (facts.is_primary) return {Action::reverse};
    if (progress.held_back_at == facts.losses_version) return kAwaitState;
    // The claimant will read the rows again. A busy row must not fill the journal while an operator decides.
    if (facts.is_claimant_held_back && only_compares(item) && !facts.older_effect) return {Action::acknowledge};
    if (progress.stage == Stage::unclaimed) return facts.claimant ? wait_for(*facts.claimant) : Step{Action::claim};
    if (progress.stage == Stage::claimed) {
        const auto is_serial = [](const Rows& rows) { return rows.first_read && cql::is_serial(*rows.first_read); };
        if (facts.is_counter && !progress.is_provisional) return {Action::probe_replicas};
        if (std::ranges::any_of(item.rows, is_serial)) return {Action::read_serial};
    }
    if (progress.stage != Stage::drained) return {Action::drain};
    // A row that the primary has deleted leaves no tombstone on the shadow, so an older statement would restore it.
    return await_statements(facts).value_or(Step{Action::compare});
}

Step last_step(const Item& item, const ItemFacts& facts) {
    // A failover would otherwise apply an INSERT without the DELETE that followed it.
    if (item.has(tag::kEffect) && facts.older_effect) return wait_for(*facts.older_effect);
    // The rows stay at risk while the shadow may apply a write that the primary has refused.
    if (item.has(tag::kAtRisk) && facts.refused_follow_up) return wait_for(*facts.refused_follow_up);
    return {Action::acknowledge};
}

Step promotion_step(const Item& item, const ItemProgress& progress, const ItemFacts& facts) {
    if (progress.is_promoted) return {Action::acknowledge};
    if (facts.awaits_schema) return kAwaitState;
    // Idempotent writes commute. A change of a list or counter comes after them, and after all older changes.
    if (item.has_list_or_counter_change || item.effect == Effect::State::delivered) {
        if (const auto waits = await_statements(facts)) return *waits;
        if (facts.older_effect && !INJECT("sync.promote_out_of_order")) return wait_for(*facts.older_effect);
    }
    return {Action::promote};
}

void record_success(ItemProgress& progress, Action action) {
    if (action == Action::send_to_primary) {
        progress.delivery = Delivery::on_primary;
    } else if (action >= Action::send && action <= Action::abandon_batch) {
        progress.delivery = Delivery::sent;
    } else if (action == Action::read_serial || action == Action::probe_replicas) {
        progress.stage = Stage::prepared;
    } else if (action == Action::add_follow_up) {
        progress.has_follow_up = true;
    } else if (action == Action::promote) {
        progress.is_promoted = true;
    } else {
        progress.stage = Stage::resynced;
        progress.is_rejected = false;
    }
}

void record_refusal(ItemProgress& progress, Action action, bool is_clear) {
    if (action == Action::send_to_primary || (action == Action::send_without_elements && is_clear)) {
        progress.delivery = Delivery::withdrawn;  // The primary's rows decide.
    } else if (action == Action::send && is_clear) {
        progress.delivery = Delivery::refused;
    } else {
        progress.is_rejected = true;
    }
}

}  // namespace

Step next_step(const Item& item, const ItemProgress& progress, const ItemFacts& facts) {
    if (const auto due = std::max(item.due, progress.not_before); facts.now < due) return wait_until(due);
    if (item.kind == Item::Kind::follow_up && item.rows.empty()) return {Action::acknowledge};
    if (facts.mode == ItemFacts::Mode::suspended) return kAwaitState;
    // Only an ordinary entry can be rejected, where an operator sees it.
    if (progress.is_rejected)
        return item.kind == Item::Kind::follow_up ? Step{Action::requeue} : reject_because(progress.error);
    if (facts.mode == ItemFacts::Mode::promotion) return promotion_step(item, progress, facts);
    if (item.is_statement() || item.kind == Item::Kind::list_write) {
        if (const auto step = delivery_step(item, progress, facts)) return *step;
    }
    return needs_resync(item, progress, facts) ? resync_step(item, progress, facts) : last_step(item, facts);
}

StepOutcome outcome_of(const Error& error) {
    using enum StepOutcome::Kind;
    if (is_held_back(error)) return {held_back, to_string(error)};
    auto kind = classify(error) == Failure::passing ? outage : refused;
    if (error.code == Errc::cancelled || error.code == Errc::shutting_down) kind = outage;
    if (kind == outage && replicas_fail(error)) kind = replicas_failed;
    if ((error.code == Errc::server && error.detail == 0) || error.code == Errc::conflict) kind = unclear;
    return {kind, to_string(error)};
}

void record_outcome(ItemProgress& progress, Action action, StepOutcome outcome, const RetryPolicy& policy,
                    const RetryContext& context) {
    using enum StepOutcome::Kind;
    progress.not_before = context.now + outcome.delay;
    if (outcome.kind == done) return record_success(progress, action);
    if (outcome.kind == withdrawn) {
        progress.delivery = Delivery::withdrawn;
        return;
    }
    // The item keeps its claim, so the others of its rows read nothing meanwhile.
    if (outcome.kind == held_back) {
        progress.held_back_at = outcome.losses_version;
        progress.stage = Stage::claimed;
        return;
    }
    // The repair of a counter may have an unknown outcome.
    progress.is_provisional = false;
    const bool fails_alone = std::exchange(progress.successes_seen, context.successes) != context.successes;
    progress.unclear_failures += outcome.kind == unclear ? 1 : 0;
    progress.replica_failures += outcome.kind == replicas_failed && fails_alone ? 1 : 0;
    progress.error = std::move(outcome.error);
    if (outcome.kind == refused || progress.unclear_failures >= policy.unclear_attempts ||
        progress.replica_failures > policy.replica_attempts) {
        progress.unclear_failures = progress.replica_failures = 0;
        return record_refusal(progress, action, outcome.kind == refused);
    }
    if (progress.stage != Stage::resynced) progress.stage = Stage::unclaimed;
    // The schema change that the resync waits for may let the statement pass.
    if (progress.delivery == Delivery::refused) progress.delivery = Delivery::unsent;
    if (outcome.kind == not_yet) return;
    constexpr int kAloneFactor = 12;
    const bool is_own_outage = fails_alone && (outcome.kind == outage || outcome.kind == replicas_failed);
    const auto longest = policy.longest_pause * (is_own_outage ? kAloneFactor : 1);
    progress.backoff = std::min(std::max(progress.backoff * 2, policy.first_pause), longest);
    progress.not_before = std::max(progress.not_before, context.now + progress.backoff);
}

}  // namespace penumbra::sync
