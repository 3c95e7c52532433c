#include "sim/etcd/store.h"

#include <algorithm>
#include <utility>

namespace penumbra::sim {

namespace {

using Entry = EtcdStore::Entry;

/// The first version that is newer than `revision`.
auto first_after(const std::vector<Entry>& versions, EtcdStore::Revision revision) {
    return std::ranges::upper_bound(versions, revision, {}, &Entry::modified);
}

}  // namespace

std::size_t EtcdStore::bytes() const {
    std::size_t total = 0;
    for (const auto& [key, versions] : history_) {
        for (const auto& entry : versions) total += key.size() + entry.value.size();
    }
    return total;
}

std::vector<const Entry*> EtcdStore::range(const std::string& key, const std::string& end, Revision at) const {
    const bool is_unbounded = end.size() == 1 && end[0] == '\0';
    const auto bound = end.empty() ? key + '\0' : end;
    std::vector<const Entry*> found;
    for (auto next = history_.lower_bound(key); next != history_.end() && (is_unbounded || next->first < bound);
         ++next) {
        const auto& versions = next->second;
        const auto after = at == 0 ? versions.end() : first_after(versions, at);
        if (after != versions.begin() && std::prev(after)->version != 0) found.push_back(&*std::prev(after));
    }
    return found;
}

void EtcdStore::put(const std::string& key, std::string value, LeaseId lease) {
    auto& versions = history_[key];
    Entry entry{key, std::move(value), revision_ + 1, revision_ + 1, 1, lease};
    if (!versions.empty() && versions.back().version != 0) {
        entry.created = versions.back().created;
        entry.version = versions.back().version + 1;
    }
    versions.push_back(std::move(entry));
    has_changes_ = true;
}

std::size_t EtcdStore::erase(const std::string& key, const std::string& end) {
    const auto found = range(key, end);
    for (const Entry* entry : found) {
        Entry deletion{.key = entry->key, .modified = revision_ + 1};
        auto& versions = history_.at(deletion.key);
        versions.push_back(std::move(deletion));
        has_changes_ = true;
    }
    return found.size();
}

void EtcdStore::commit() {
    if (std::exchange(has_changes_, false)) ++revision_;
}

void EtcdStore::compact(Revision revision) {
    compacted_ = std::max(compacted_, revision);
    for (auto& [key, versions] : history_) {
        auto kept = first_after(versions, revision);
        if (kept != versions.cbegin() && std::prev(kept)->version != 0) --kept;
        versions.erase(versions.cbegin(), kept);
    }
    std::erase_if(history_, [](const auto& key_and_versions) { return key_and_versions.second.empty(); });
}

void EtcdStore::grant(LeaseId id, Seconds ttl, SteadyTime now) {
    leases_[id] = {ttl, now + ttl};
}

const EtcdStore::Lease* EtcdStore::find_lease(LeaseId id) const {
    const auto found = leases_.find(id);
    return found == leases_.end() ? nullptr : &found->second;
}

void EtcdStore::renew(LeaseId id, SteadyTime now) {
    auto& lease = leases_.at(id);
    lease.expires = now + lease.ttl;
}

void EtcdStore::renew_all(SteadyTime now) {
    for (auto& [id, lease] : leases_) lease.expires = now + lease.ttl;
}

void EtcdStore::revoke(LeaseId id) {
    for (const auto& [key, versions] : history_) {
        if (versions.back().lease == id) erase(key, {});
    }
    leases_.erase(id);
    commit();
}

void EtcdStore::expire(SteadyTime now) {
    std::vector<LeaseId> expired;
    for (const auto& [id, lease] : leases_) {
        if (lease.expires <= now) expired.push_back(id);
    }
    for (const LeaseId id : expired) revoke(id);
}

}  // namespace penumbra::sim
