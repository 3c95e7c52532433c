#include "control/store/etcd_owner.h"

#include <array>
#include <random>

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "etcd/json_fields.h"

namespace penumbra::control {

namespace json = boost::json;

namespace {

using etcd::flag;
using etcd::number;
using etcd::text;

etcd::Operation assign(const std::string& key, const std::optional<std::string>& value) {
    if (value) return etcd::Put{key, *value};
    return etcd::Delete{key};
}

std::string host_name() {
    std::array<char, 256> name{};
    return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "an unknown host";
}
std::string fresh_id() {
    std::random_device random;
    return fmt::format("{:08x}{:08x}", random(), random());
}

}  // namespace

struct EtcdOwner::Seen {
    std::int64_t owner_revision = 0, owner_lease = 0, head_revision = 0;
    json::value owner, head;
    std::string who() const {
        return fmt::format("penumbra on {} (process {}, --data {})", text(owner, "host"), number(owner, "process"),
                           text(owner, "directory"));
    }
};

EtcdOwner::EtcdOwner(etcd::Options options, storage::StateDirectory& directory, std::string directory_id)
    : options_(std::move(options)),
      host_(host_name()),
      path_(std::filesystem::absolute(directory.path()).lexically_normal().string()),
      directory_id_(std::move(directory_id)),
      id_(fresh_id()),
      client_(options_) {}

std::string EtcdOwner::key(std::string_view below) const {
    return fmt::format("/penumbra/{}/{}", options_.name, below);
}
std::vector<etcd::Unchanged> EtcdOwner::unchanged() const {
    return {{key("owner"), owner_revision_}, {key("head"), head_revision_}};
}
etcd::Put EtcdOwner::put_owner() const {
    const json::object owner{{"id", id_},
                             {"host", host_},
                             {"process", static_cast<std::int64_t>(::getpid())},
                             {"directory", path_},
                             {"directory_id", directory_id_}};
    return {key("owner"), json::serialize(owner), lease_};
}
etcd::Put EtcdOwner::put_head(bool ended) const {
    const json::object head{{"writer", id_},
                            {"change", static_cast<std::int64_t>(change_)},
                            {"ended", ended},
                            {"directory", fmt::format("{}:{}", host_, path_)},
                            {"directory_id", directory_id_}};
    return {key("head"), json::serialize(head)};
}
std::vector<etcd::Operation> EtcdOwner::look() const {
    return {etcd::Get{key("owner")}, etcd::Get{key("head")}};
}

Result<EtcdOwner::Seen> EtcdOwner::see(const std::vector<etcd::KeyValue>& reads) const {
    if (reads.size() != 2)
        return fail(Errc::malformed, fmt::format("{}: a response is incomplete", to_string(options_)));
    const auto parse = [&](const etcd::KeyValue& entry, json::value& into) -> Status {
        if (entry.revision == 0) return ok();
        boost::system::error_code error;
        into = json::parse(entry.value, error);
        if (!error && into.is_object()) return ok();
        return fail(Errc::corrupt, fmt::format("{}: {} is not what penumbra writes: '{}'", to_string(options_),
                                               entry.key, entry.value.substr(0, 80)));
    };
    Seen seen{.owner_revision = reads[0].revision, .owner_lease = reads[0].lease, .head_revision = reads[1].revision};
    TRY(parse(reads[0], seen.owner));
    TRY(parse(reads[1], seen.head));
    return seen;
}

Error EtcdOwner::refusal(const Seen& seen) {
    std::string wait;
    if (const auto ttl = client_.lease_ttl(seen.owner_lease)) wait = fmt::format(" in {} s", ttl.value().count() + 1);
    return {
        Errc::conflict,
        fmt::format("{} is in use by {}; stop that one, or give this one a NAME of its own. If it is dead, try again{}",
                    to_string(options_), seen.who(), wait)};
}

Result<std::unique_ptr<EtcdOwner>> EtcdOwner::find(etcd::Options options, storage::StateDirectory& directory,
                                                   Found* found) {
    TRY(auto directory_id, directory.id());
    std::unique_ptr<EtcdOwner> made(new EtcdOwner(std::move(options), directory, std::move(directory_id)));
    TRY(auto addresses, etcd::look_up(made->options_));
    made->client_.set_addresses(std::move(addresses));
    TRY(const auto answer, made->client_.commit({.then = made->look()}));
    TRY(const auto seen, made->see(answer.reads));
    if (seen.owner_revision != 0) {
        const bool was_here = text(seen.owner, "directory_id") == made->directory_id_ &&
                              text(seen.owner, "host") == made->host_ && text(seen.owner, "directory") == made->path_;
        if (!was_here && !made->options_.take_over) return fail(made->refusal(seen));
    }
    made->owner_revision_ = seen.owner_revision;
    made->head_revision_ = seen.head_revision;
    found->cut_off = seen.head_revision != 0 && !flag(seen.head, "ended");
    found->directory_id = text(seen.head, "directory_id");
    found->directory = text(seen.head, "directory");
    TRY(made->read_rows(answer.revision, &found->rows));
    return made;
}

Status EtcdOwner::read_rows(std::int64_t revision, std::vector<StoredRow>* rows) {
    const auto prefix = key("rows/");
    TRY(auto entries, client_.range(prefix, revision, Seconds(30)));  // a page can be 150 MB
    for (auto& entry : entries) rows->push_back({entry.key.substr(prefix.size()), std::move(entry.value)});
    return ok();
}

Status EtcdOwner::grant_lease() {
    TRY(lease_, client_.grant_lease(std::chrono::ceil<Seconds>(options_.lease)));
    return ok();
}

Status EtcdOwner::take() {
    const std::lock_guard lock(mutex_);
    TRY(grant_lease());
    TRY(const auto answer, client_.commit({unchanged(), {put_owner(), put_head(false)}, look()}));
    if (!answer.succeeded) {
        TRY(const auto seen, see(answer.reads));
        const bool taken = seen.owner_revision != 0 && seen.owner_revision != owner_revision_;
        if (taken && text(seen.owner, "id") != id_) return fail(refusal(seen));
        if (!taken)
            return fail(Errc::conflict, fmt::format("{} changed while it was read; start again", to_string(options_)));
        owner_revision_ = seen.owner_revision;  // a first try came through, and its answer did not
        head_revision_ = seen.head_revision;
    } else {
        owner_revision_ = head_revision_ = answer.revision;
    }
    renewer_ = std::thread([this] { keep_renewing(); });
    return ok();
}

Status EtcdOwner::own_again(const Seen& seen) {
    TRY(grant_lease());
    TRY(const auto answer, client_.commit({{{key("owner"), 0}, {key("head"), seen.head_revision}}, {put_owner()}}));
    if (!answer.succeeded) return ok();  // our caller looks again
    owner_revision_ = answer.revision;
    head_revision_ = seen.head_revision;
    log_.info("the lease had ended while etcd was away; nobody took the state over", {kv("state", options_.name)});
    return ok();
}

Status EtcdOwner::commit(std::vector<etcd::Operation> operations, bool ended) {
    if (lost_) return fail(*lost_);
    ++change_;
    operations.push_back(put_head(ended));
    // The first may find that an earlier change came late, the second that the lease has ended.
    constexpr int kTries = 4;
    for (int tried = 0; tried < kTries; ++tried) {
        TRY(const auto answer, client_.commit({unchanged(), operations, look()}));
        if (answer.succeeded) {
            head_revision_ = answer.revision;
            return ok();
        }
        TRY(const auto seen, see(answer.reads));
        const bool by_us = text(seen.head, "writer") == id_;
        if (by_us && number(seen.head, "change") == static_cast<std::int64_t>(change_)) {
            head_revision_ = seen.head_revision;  // another member had done it when the first one's answer was lost
            return ok();
        }
        if (!by_us || (seen.owner_revision != 0 && text(seen.owner, "id") != id_)) {
            lost_ = {Errc::conflict,
                     fmt::format("{}: {} has taken this state over while this process could not renew its lease. This "
                                 "one decides nothing any more",
                                 to_string(options_), seen.owner_revision != 0 ? seen.who() : "another process")};
            wake_.notify_all();
            return fail(*lost_);
        }
        if (seen.owner_revision == 0) {
            TRY(own_again(seen));
        } else {
            owner_revision_ = seen.owner_revision;
            head_revision_ = seen.head_revision;
        }
    }
    return fail(Errc::conflict, fmt::format("{} changes under our hands; try again", to_string(options_)));
}

Status EtcdOwner::settle() {
    if (doubtful_.empty()) return ok();
    std::vector<etcd::Operation> back;
    for (const auto& change : doubtful_) {
        // Portions of a copy that are gone are copied once more.
        if (change.all_below) continue;
        const auto at = key("rows/" + change.key);
        back.push_back(assign(at, change.before));
    }
    TRY(commit(std::move(back), false));
    doubtful_.clear();
    log_.info("a change that etcd had not confirmed is undone", {kv("state", options_.name)});
    return ok();
}

Status EtcdOwner::write(const std::vector<RowChange>& changes) {
    const std::lock_guard lock(mutex_);
    TRY(settle());
    std::vector<etcd::Operation> operations;
    for (const auto& change : changes) {
        const auto at = key("rows/" + change.key);
        operations.push_back(change.all_below ? etcd::DeletePrefix{at} : assign(at, change.after));
    }
    auto written = commit(std::move(operations), false);
    if (!written && etcd::may_have_applied(written.error())) {
        doubtful_ = changes;
        wake_.notify_all();
    }
    return written;
}

void EtcdOwner::when_lost(std::function<void(const Error&)> tell) {
    const std::lock_guard lock(mutex_);
    tell_lost_ = std::move(tell);
    if (lost_) wake_.notify_all();
}

Status EtcdOwner::renew() {
    TRY(settle());
    if (auto renewed = client_.renew_lease(lease_); !renewed && renewed.error().code != Errc::not_found) return renewed;
    TRY(const auto answer, client_.commit({.then = look()}));
    TRY(const auto seen, see(answer.reads));
    // A change of nothing finds out what happened, and gets the name back where no other process has it.
    return seen.owner_revision == owner_revision_ ? ok() : commit({}, false);
}

void EtcdOwner::keep_renewing() {
    std::unique_lock lock(mutex_);
    bool away = false;
    while (!ending_) {
        if (lost_) {
            if (const auto tell = std::exchange(tell_lost_, nullptr)) {
                lock.unlock();
                tell(*lost_);  // written once, before this
                lock.lock();
            }
            wake_.wait(lock);
            continue;
        }
        wake_.wait_for(lock, away ? std::min<Nanos>(Seconds(1), options_.lease / 4) : options_.lease / 4);
        if (ending_ || lost_) continue;
        const auto renewed = renew();
        if (!renewed && !lost_) {
            if (!std::exchange(away, true))
                log_.warn("no migration can change until etcd answers; applications are served as before",
                          {kv("error", renewed.error())});
            lock.unlock();
            auto addresses = etcd::look_up(options_);
            lock.lock();
            if (addresses) client_.set_addresses(std::move(addresses).value());
        } else if (renewed && std::exchange(away, false)) {
            log_.info("etcd answers again", {kv("state", options_.name)});
        }
    }
}

EtcdOwner::~EtcdOwner() {
    {
        const std::lock_guard lock(mutex_);
        ending_ = true;
        wake_.notify_all();
    }
    if (!renewer_.joinable()) return;  // it was never ours
    renewer_.join();
    if (lost_) return;
    auto ended = settle();
    if (ended) ended = commit({etcd::Delete{key("owner")}}, true);
    if (ended) {
        (void)client_.revoke_lease(lease_);  // it ends by itself otherwise
    } else {
        log_.warn("etcd was not told that this process ends; the next one has verifies repeated",
                  {kv("error", ended.error())});
    }
}

}  // namespace penumbra::control
