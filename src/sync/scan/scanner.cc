#include "sync/scan/scanner.h"

#include <algorithm>
#include <vector>

namespace penumbra::sync {

namespace {

/// The keys that may wait in the scans of one table. A scan that has no room reads them again later.
constexpr std::size_t kMaxWaitingKeys = 500'000;

struct KeyClaim {
    Scanner::SubscriptionPtr subscription;
    std::vector<TokenRange> ranges;
};

/// Whether a read of the rows may succeed although the keys could not be listed. A job handles all its errors there.
bool may_read_rows(const Error& error, const Work& work) {
    if (error.code == Errc::cancelled || error.code == Errc::shutting_down) return false;
    return work.is_job() || replicas_fail(error) || is_late(error) || classify(error) != Failure::passing;
}

/// Whether the keys that `lister` reads come from the replicas that `other` asks for.
bool lists_replicas_of(const Scanner::Subscription& lister, const Scanner::Subscription& other) {
    const auto& given = lister.every_replica;
    const auto& wanted = other.every_replica;
    return !wanted || (given && given->side == wanted->side && (given->is_required || !wanted->is_required));
}

}  // namespace

void Scanner::subscribe(const SubscriptionPtr& subscription) {
    subscriptions_[subscription->table.shape()->cql_name()].insert(subscription);
}

void Scanner::unsubscribe(const SubscriptionPtr& subscription) {
    const auto found = subscriptions_.find(subscription->table.shape()->cql_name());
    found->second.erase(subscription);
    if (found->second.empty()) subscriptions_.erase(found);
}

Task<Status> Scanner::share_keys(Work* work, SubscriptionPtr own) {
    // The wait comes before the claims, so other scans never wait for this one's budget.
    const auto allowed = std::max<std::uint64_t>(work->from.max_page_rows(), 2);
    const auto limit = std::min(own->table.key_limit(), static_cast<std::int32_t>(allowed));
    std::vector<Requester*> clusters(1, &work->from);
    if (own->reads == Reads::both) clusters.push_back(&work->to);
    for (auto* cluster : clusters) co_await cluster->reserve(static_cast<std::uint64_t>(limit));
    const auto release = [&] {
        for (auto* cluster : clusters) cluster->release(static_cast<std::uint64_t>(limit));
    };
    const auto range = own->table.needs_keys() ? own->table.next_key_range(limit) : std::nullopt;
    if (!range) {
        release();
        co_return ok();
    }

    const auto shape = own->table.shape();
    const auto& subscribers = subscriptions_.at(shape->cql_name());
    const auto room = kMaxWaitingKeys / subscribers.size();
    std::vector<KeyClaim> claims;
    for (const auto& other : subscribers) {
        const bool is_alike = own->shares_keys && other->shares_keys && shape->selects_partitions() &&
                              other->primary == own->primary && other->reads == own->reads &&
                              lists_replicas_of(*own, *other) && other->table.shape()->table().id == shape->table().id;
        if (other == own || (is_alike && other->table.wants_keys(*range, room)))
            claims.push_back({other, other->table.claim(*range)});
    }
    const auto began = Shard::here().clock().now();
    auto page = co_await read_keys(work, &own->loads, shape, own->reads, *range, limit);
    const auto took = (Shard::here().clock().now() - began) * static_cast<int>(clusters.size());
    release();

    std::vector<Bytes> tenants;
    if (page && shape->selects_partitions()) {
        tenants.reserve(page.value().keys.size());
        for (const auto& partition : page.value().keys) tenants.push_back(shape->tenant_of(partition.key));
    }
    for (const auto& claim : claims) {
        if (page) {
            claim.subscription->table.add_keys(claim.ranges, page.value(), tenants,
                                               claim.subscription == own ? took : Nanos(0));
        } else {
            claim.subscription->table.unclaim(claim.ranges);
        }
        claim.subscription->changed->notify();
    }
    if (page) co_return ok();
    if (!may_read_rows(page.error(), *work))
        co_return fail(std::move(page.error()).in("listing the partitions of " + shape->cql_name()));
    own->table.skip_keys(*range);
    co_return ok();
}

Scanner::Share Scanner::share_of_job() {
    // Each split has a page in memory. A wider window therefore goes to the writes of each split.
    constexpr std::size_t kMaxSplits = 64, kMaxWrites = 8;
    const auto window = pacer_->window();
    const auto jobs = std::max<std::size_t>(jobs_, 1);
    return {(std::min(window, kMaxSplits) + jobs - 1) / jobs,
            std::clamp<std::size_t>(window / kMaxSplits, 1, kMaxWrites)};
}

Scanner::Share Scanner::share_of_resync() {
    constexpr std::size_t kParts = 32, kMaxSplits = 8;
    return {std::clamp<std::size_t>(pacer_->window() / kParts, 1, kMaxSplits)};
}

}  // namespace penumbra::sync
