#include "control/store/etcd_owner.h"

#include <random>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "base/host_name.h"
#include "etcd/json_fields.h"

namespace penumbra::control {

namespace json = boost::json;

namespace {

std::string fresh_id() {
    std::random_device random;
    return fmt::format("{:08x}{:08x}", random(), random());
}

/// Null if the text is not JSON.
json::value json_of(const std::string& text) {
    boost::system::error_code error;
    return json::parse(text, error);
}

std::string describe_owner(const etcd::KeyValue& entry) {
    if (entry.revision == 0) return "another process";
    const auto owner = json_of(entry.value);
    const auto directory = etcd::text(owner, "directory");
    return fmt::format("penumbra on {} (process {}{}{})", etcd::text(owner, "host"), etcd::number(owner, "process"),
                       directory.empty() ? "" : ", --data ", directory);
}

etcd::Unchanged still(const etcd::KeyValue& entry) {
    if (entry.revision == 0) return {entry.key};
    return {entry.key, entry.revision, entry.value};
}

}  // namespace

Error older_etcd(std::string_view etcd, std::string_view directory) {
    return {Errc::corrupt, fmt::format("{0} is older than the state that was served from {1}: etcd was restored or "
                                       "emptied. Run `penumbra state rebuild --state {0} --data {1}`, then start again",
                                       etcd, directory)};
}

EtcdOwner::EtcdOwner(EtcdKeys& keys, OwnerRole role) : keys_(keys), role_(role), id_(fresh_id()) {}

Error EtcdOwner::in_use(const etcd::KeyValue& owner) {
    std::string wait;
    if (const auto ttl = keys_.client().lease_ttl(owner.lease)) wait = fmt::format(" in {} s", ttl.value().count() + 1);
    return {
        Errc::conflict,
        fmt::format(
            "{} is in use by {}; stop that process, or use a different NAME for this one. If it has died, try again{}",
            keys_.name(), describe_owner(owner), wait)};
}

Error EtcdOwner::went_back() const {
    if (role_ == OwnerRole::single) return older_etcd(keys_.name(), etcd::text(json_of(owner_value_), "directory"));
    return {Errc::corrupt, fmt::format("{0} is older than the state that this process has seen: etcd was restored or "
                                       "emptied. Run `penumbra state rebuild --state {0}`",
                                       keys_.name())};
}

Status EtcdOwner::inspect(const storage::StateDirectory* directory) {
    const auto host = host_name();
    std::string path, directory_id;
    if (directory) {
        path = std::filesystem::absolute(directory->path()).lexically_normal().string();
        TRY(directory_id, directory->id());
    }
    owner_value_ = json::serialize(json::object{
        {"id", id_}, {"host", host}, {"process", ::getpid()}, {"directory", path}, {"directory_id", directory_id}});
    TRY(known_, keys_.ownership());
    for (const auto* entry : {&known_.owner, &known_.head}) {
        if (entry->revision == 0 || json_of(entry->value).is_object()) continue;
        return fail(Errc::corrupt, fmt::format("{}: {} has a value that penumbra did not write: '{}'", keys_.name(),
                                               entry->key, entry->value.substr(0, 80)));
    }
    const auto owner = json_of(known_.owner.value);
    const auto head = json_of(known_.head.value);
    const bool was_here = directory && etcd::text(owner, "directory_id") == directory_id &&
                          etcd::text(owner, "host") == host && etcd::text(owner, "directory") == path;
    if (known_.owner.revision != 0 && !was_here && !evicts()) return fail(in_use(known_.owner));

    was_cut_off_ = known_.head.revision != 0 && !etcd::flag(head, "ended");
    if (etcd::text(head, "directory_id") != directory_id) other_journal_ = etcd::text(head, "directory");
    last_run_ = etcd::text(head, "run");
    const bool has_journal = role_ == OwnerRole::single || role_ == OwnerRole::leader;
    head_ = {{"writer", id_},
             {"change", 0},
             {"ended", false},
             {"directory", has_journal ? fmt::format("{}:{}", host, path) : ""},
             {"directory_id", has_journal ? directory_id : ""},
             {"run", has_journal && directory ? storage::without_device(directory->run()) : ""}};
    return ok();
}

Result<etcd::Revision> EtcdOwner::confirm() {
    if (lost_) return fail(*lost_);
    TRY(auto seen, keys_.ownership());
    if (relies_on_rows_ || !evicts()) {
        const bool is_same_head = seen.head.value == known_.head.value;
        const bool has_other_writer = !is_same_head && etcd::text(json_of(seen.head.value), "writer") != id_;
        const bool has_other_owner =
            seen.owner.revision != 0 && seen.owner.value != owner_value_ && seen.owner.value != known_.owner.value;
        if (!is_same_head && seen.head.revision <= known_.head.revision) {
            lost_ = went_back();
        } else if (has_other_writer || has_other_owner) {
            lost_ = {Errc::conflict,
                     fmt::format("{}: {} has taken this state over. This process can no longer change it", keys_.name(),
                                 describe_owner(seen.owner))};
        }
        if (lost_) return fail(*lost_);
    }
    known_ = std::move(seen);
    return known_.revision;
}

/// Errc::conflict if `owner` or `head` has changed.
Status EtcdOwner::attempt(std::vector<etcd::Operation> operations, const std::string& head) {
    const bool releases = head_.at("ended").as_bool();
    etcd::LeaseId lease = 0;
    if (releases) {
        operations.emplace_back(etcd::Delete{known_.owner.key});
    } else if (known_.owner.value != owner_value_) {
        TRY(lease, keys_.client().grant_lease(std::chrono::ceil<Seconds>(keys_.options().lease)));
        operations.emplace_back(etcd::Put{known_.owner.key, owner_value_, lease});
    }
    operations.emplace_back(etcd::Put{known_.head.key, head});
    TRY(const auto answer, keys_.client().commit({{still(known_.owner), still(known_.head)}, std::move(operations)}));
    if (!answer.succeeded) return fail(Errc::conflict, fmt::format("{} keeps changing; try again", keys_.name()));
    relies_on_rows_ = true;
    known_.head = {known_.head.key, head, answer.revision};
    if (lease != 0) known_.owner = {known_.owner.key, owner_value_, answer.revision, lease};
    return ok();
}

Status EtcdOwner::commit(const std::vector<etcd::Operation>& operations) {
    if (lost_) return fail(*lost_);
    head_["change"] = ++changes_;
    const auto head = json::serialize(head_);
    // A comparison fails after a late transaction of ours, an expired lease, or a write of the owner that we evict.
    constexpr int kAttempts = 8;
    for (int attempts = 1;; ++attempts) {
        auto done = attempt(operations, head);
        if (done || (done.error().code != Errc::conflict && !etcd::is_full(done.error()))) return done;
        // etcd may have applied it: through a member whose answer was lost, or as the write that crossed the quota.
        TRY(confirm());
        if (known_.head.value == head) return ok();
        if (etcd::is_full(done.error()) || attempts == kAttempts) return done;
    }
}

Status EtcdOwner::renew() {
    TRY(confirm());
    if (known_.owner.value != owner_value_) return commit({});
    return keys_.client().renew_lease(known_.owner.lease);
}

Status EtcdOwner::release() {
    head_["ended"] = true;
    return commit({});  // the lease has no key then, and expires
}

}  // namespace penumbra::control
