#include "member/share_table.h"

#include <algorithm>
#include <utility>

#include "base/inject.h"
#include "fleet/rules.h"
#include "sync/evidence/timestamp_floors.h"

namespace penumbra::member {

using fleet::MemberId;

using routing::ScopeId;

namespace {

/// Beside the numbers of sync::AnnouncedTables.
constexpr std::uint32_t kFollowerIds = 0xB000'0000, kFollowerBits = 0x0FFF'FFFF;

bool is_follower_id(ScopeId id) {
    return (id.value() & ~kFollowerBits) == kFollowerIds;
}

}  // namespace

ScopeId ShareTable::id_of(MemberId follower) {
    return ScopeId(kFollowerIds | (follower.value() & kFollowerBits));
}

void ShareTable::begin_term(fleet::Term term, fleet::Epoch epoch, const std::set<MemberId>& followers,
                            const fleet::Scopes& inherited, SteadyTime now) {
    term_ = term;
    oldest_routes_ = epoch;
    leads_since_.reset();
    followers_.clear();
    released_.clear();
    losses_.clear();
    auto ids = inherited;
    auto writers = std::erase_if(ids, is_follower_id);
    for (const auto id : followers) {
        add(id);
        if (!inherited.contains(id_of(id)) || writers == 0) continue;
        followers_.at(id).lingering.insert(ids.begin(), ids.end());
        --writers;
    }
    if (writers > 0) losses_.push_back({std::move(ids), now + fleet::kRequestLife});
}

void ShareTable::hold_lease(SteadyTime now) {
    if (!leads_since_) leads_since_ = now;
}

bool ShareTable::add(MemberId follower) {
    return followers_.try_emplace(follower).second;
}

bool ShareTable::remove(MemberId follower, SteadyTime now) {
    const auto& one = followers_.at(follower);
    if (one.is_writing() || !leads_since_ || now < one.lease_end.value_or(*leads_since_ + fleet::kSilence))
        return false;
    followers_.erase(follower);
    return true;
}

// ---- calls

bool ShareTable::make_share(MemberId id, Follower& follower, bool has_writes, const Facts& facts) {
    const auto share = std::make_shared<proxy::Share>();
    fleet::Scopes withheld;
    for (const auto& [recalled, recall] : recalls_) {
        if (!sync::AnnouncedTables::is_id(recalled)) withheld.insert(recalled);
    }
    for (const auto& [scope, epoch] : released_) {
        // A follower that has not followed the change yet would read a former primary.
        if (follower.routed < epoch) withheld.insert(scope);
    }
    share->withheld.insert(boost::container::ordered_unique_range, withheld.begin(), withheld.end());
    follower.is_unannounced = false;
    for (const auto wanted : follower.wanted) {
        if (!has_writes || recalls_.contains(wanted) || withheld.contains(wanted)) continue;
        if (facts.is_announced(wanted) && facts.is_announced(id_of(id))) {
            share->writable.insert(share->writable.end(), wanted);
        } else {
            follower.is_unannounced = true;
        }
    }
    const auto before = std::exchange(follower.share, share);
    std::vector<ScopeId> taken;
    std::ranges::set_difference(before->writable, share->writable, std::back_inserter(taken));
    follower.lingering.insert(boost::container::ordered_unique_range, taken.begin(), taken.end());
    follower.version = version_;
    follower.had_writes = has_writes;
    return !std::ranges::includes(before->writable, share->writable);
}

ShareCall ShareTable::next_call(MemberId follower, const Facts& facts, SteadyTime now) {
    auto& one = followers_.at(follower);
    ShareCall call{term_, next_call_++, one.called == one.reported ? one.reported : 0};
    call.is_granted = facts.may_grant && call.echo != 0 && one.routed >= oldest_routes_;
    const bool has_writes = call.is_granted && facts.may_write;
    bool has_grown = false;
    if (one.version != version_ || one.had_writes != has_writes || one.is_unannounced || !one.has_echo) {
        has_grown = make_share(follower, one, has_writes, facts);
        call.share = one.share;
    }
    // No wait has covered the writes of a new share. A floor from the future would make waits as long.
    const bool is_lagging = !has_grown && facts.highest_floor <= facts.wall_micros + kFloorLag;
    const auto floor = is_lagging ? std::min(facts.highest_floor, facts.wall_micros - kFloorLag) : facts.highest_floor;
    const bool was_set_back = one.floor > facts.wall_micros + 4 * sync::TimestampFloors::kMostSkew;
    call.floor = one.floor = was_set_back ? floor : std::max(one.floor, floor);
    one.called = call.number;
    one.was_granted = call.is_granted;
    if (call.is_granted) one.lease_end = now + fleet::kSilence;
    return call;
}

fleet::Scopes ShareTable::on_report(MemberId follower, const ShareReport& report, SteadyTime now) {
    auto& one = followers_.at(follower);
    if (report.use.has_lost_writes) lose(one, now);
    one.reported = one.called;
    one.reported_floor = one.floor;
    one.has_echo = report.has_echo;
    one.silent_since.reset();
    if (!report.has_echo || !one.was_granted) one.lease_end = SteadyTime();
    if (std::exchange(one.routed, report.routed) != report.routed) {
        one.version = 0;
        forget_routed();
    }
    fleet::Scopes added;
    if (report.wanted) {
        std::ranges::set_difference(*report.wanted, one.wanted, std::inserter(added, added.end()));
        if (!added.empty()) added.insert(id_of(follower));
        one.wanted = *report.wanted;
        one.version = 0;
    }
    one.reported_at = report.at;
    one.omitted_since = report.omitted_since;
    one.open = report.use.open;
    if (one.omitted_since == SteadyTime::max()) one.lingering.clear();
    for (const auto& write : one.open)
        one.lingering.insert({write.scope, sync::AnnouncedTables::id_of_open(write.table)});
    return added;
}

void ShareTable::on_failure(MemberId follower, SteadyTime now) {
    auto& one = followers_.at(follower);
    one.has_echo = false;
    if (!one.silent_since) one.silent_since = now;
    if (now >= *one.silent_since + kLostAfter) lose(one, now);
}

void ShareTable::lose(Follower& follower, SteadyTime now) {
    // A lost follower may have sent a write to only one cluster.
    if (follower.is_writing()) {
        fleet::Scopes ids(follower.lingering.begin(), follower.lingering.end());
        ids.insert(follower.share->writable.begin(), follower.share->writable.end());
        losses_.push_back({std::move(ids), now + fleet::kRequestLife});
    }
    // A share that the follower still uses stays until the next call.
    follower.lingering.clear();
    follower.wanted.clear();
    follower.open.clear();
    follower.omitted_since = SteadyTime::max();
    follower.version = 0;
}

void ShareTable::forget_routed() {
    auto routed = fleet::Epoch(UINT64_MAX);
    for (const auto& [id, follower] : followers_) routed = std::min(routed, follower.routed);
    std::erase_if(released_, [&](const auto& scope) {
        if (scope.second <= routed) oldest_routes_ = std::max(oldest_routes_, scope.second);
        return scope.second <= routed;
    });
}

bool ShareTable::is_behind(MemberId follower) const {
    const auto& one = followers_.at(follower);
    return !one.has_echo || one.version != version_ || one.is_unannounced;
}

// ---- recalls

bool ShareTable::concerns(ScopeId id) const {
    return std::ranges::any_of(followers_, [id](const auto& one) {
        return !sync::AnnouncedTables::is_id(id) || one.second.wanted.contains(id) || one.second.writes(id);
    });
}

bool ShareTable::recall(ScopeId id, SteadyTime now) {
    const auto [entry, is_new] = recalls_.try_emplace(id, Recall{0, next_call_, now});
    ++entry->second.count;
    if (!is_new || !concerns(id)) return false;
    ++version_;
    return true;
}

bool ShareTable::share(ScopeId id, fleet::Epoch epoch) {
    if (--recalls_.at(id).count > 0) return false;
    recalls_.erase(id);
    if (!sync::AnnouncedTables::is_id(id)) {
        released_[id] = epoch;
        forget_routed();
    }
    if (!concerns(id)) return false;
    ++version_;
    return true;
}

SteadyTime ShareTable::recalled_at(ScopeId id, std::optional<ScopeId> only_in) const {
    SteadyTime at;
    const auto recall = recalls_.find(id);
    // A leader changes nothing before it has the lease.
    if (!leads_since_ || recall == recalls_.end() || INJECT("fleet.share_is_recalled")) return at;
    // A follower that has not heard of the recall would read a former primary.
    for (const auto& [member, one] : followers_) {
        const bool is_idle =
            sync::AnnouncedTables::is_id(id) && (!one.writes(id) || (only_in && !one.writes(*only_in)));
        if (is_idle || one.reported >= recall->second.first_call) continue;
        const auto latest = std::max(recall->second.at, *leads_since_) + fleet::kSilence;
        at = std::max(at, std::min(latest, one.lease_end.value_or(*leads_since_ + fleet::kSilence)));
    }
    return at;
}

// ---- waits

ShareTable::Wait ShareTable::begin_wait(ScopeId scope, sync::PlacePtr place, std::int64_t floor) const {
    return {scope, std::move(place), next_call_, floor};
}

bool ShareTable::is_over(Wait& wait) const {
    const auto table = wait.place ? sync::table_key(wait.place->keyspace(), wait.place->table()) : sync::kAnyTable;
    const auto table_id = wait.place ? sync::AnnouncedTables::id_of_open(table) : wait.scope;
    const auto is_awaited = [&](const proxy::SharedWrite& write) {
        const cql::Token token(write.token);
        return write.scope == wait.scope &&
               (!wait.place || (write.table == table && (token == cql::kMinToken || wait.place->has(token))));
    };
    bool has_ended = std::ranges::none_of(
        losses_, [&](const Loss& loss) { return loss.ids.contains(wait.scope) && loss.ids.contains(table_id); });
    for (const auto& [id, one] : followers_) {
        if (!one.writes(wait.scope) || !one.writes(table_id)) continue;
        if (one.reported >= wait.first_call && one.reported_floor >= wait.floor)
            wait.marks.try_emplace(id, one.reported_at);
        const auto mark = wait.marks.find(id);
        if (mark == wait.marks.end() || one.omitted_since <= mark->second) {
            has_ended = false;
            continue;
        }
        const auto later = std::ranges::upper_bound(one.open, mark->second, {}, &proxy::SharedWrite::began);
        has_ended &= std::none_of(one.open.begin(), later, is_awaited);
    }
    return has_ended;
}

fleet::Scopes ShareTable::announced() const {
    fleet::Scopes ids;
    for (const auto& [id, one] : followers_) {
        if (one.is_writing() || !one.wanted.empty()) ids.insert(id_of(id));
        for (const auto* some : {&one.wanted, &one.share->writable, &one.lingering})
            ids.insert(some->begin(), some->end());
    }
    for (const auto& loss : losses_) {
        ids.insert(id_of(fleet::kNobody));
        ids.insert(loss.ids.begin(), loss.ids.end());
    }
    return ids;
}

}  // namespace penumbra::member
