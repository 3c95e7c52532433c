#include "control/store/etcd_owner.h"

#include <array>
#include <charconv>
#include <random>

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

namespace penumbra::control {

namespace json = boost::json;

namespace {

json::string_view view(std::string_view text) {
    return {text.data(), text.size()};
}

/// etcd writes numbers of 64 bits as texts, and leaves out zeros.
std::int64_t number(const json::object& object, std::string_view name) {
    std::int64_t value = 0;
    const auto* found = object.if_contains(view(name));
    if (!found) return value;
    if (found->is_int64()) return found->get_int64();
    if (found->is_string())
        std::from_chars(found->get_string().data(), found->get_string().data() + found->get_string().size(), value);
    return value;
}
std::string text(const json::object& object, std::string_view name) {
    const auto* found = object.if_contains(view(name));
    return found && found->is_string() ? std::string(found->get_string()) : std::string();
}
bool flag(const json::object& object, std::string_view name) {
    const auto* found = object.if_contains(view(name));
    return found && found->is_bool() && found->get_bool();
}
const json::object& part(const json::object& object, std::string_view name) {
    static const json::object kNone;
    const auto* found = object.if_contains(view(name));
    return found && found->is_object() ? found->get_object() : kNone;
}
const json::array& list(const json::object& object, std::string_view name) {
    static const json::array kNone;
    const auto* found = object.if_contains(view(name));
    return found && found->is_array() ? found->get_array() : kNone;
}

json::object compare(const std::string& key, std::int64_t revision) {
    return {{"key", etcd::to_base64(key)},
            {"target", "MOD"},
            {"result", "EQUAL"},
            {"mod_revision", std::to_string(revision)}};
}
json::object put(const std::string& key, std::string_view value, std::int64_t lease = 0) {
    return {{"request_put",
             {{"key", etcd::to_base64(key)}, {"value", etcd::to_base64(value)}, {"lease", std::to_string(lease)}}}};
}
json::object remove(const std::string& key) {
    return {{"request_delete_range", {{"key", etcd::to_base64(key)}}}};
}
/// The first key behind all that begin with `prefix`, which ends with '/'.
std::string behind(std::string prefix) {
    ++prefix.back();
    return prefix;
}
json::object remove_below(const std::string& prefix) {
    return {
        {"request_delete_range", {{"key", etcd::to_base64(prefix)}, {"range_end", etcd::to_base64(behind(prefix))}}}};
}

std::string host_name() {
    std::array<char, 256> name{};
    return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "an unknown host";
}
std::string fresh_id() {
    std::random_device random;
    return fmt::format("{:08x}{:08x}", random(), random());
}

bool is_unclear(const Error& error) {
    return error.code == Errc::timeout || error.code == Errc::closed || error.code == Errc::unavailable;
}

}  // namespace

struct EtcdOwner::Seen {
    std::int64_t owner_revision = 0, owner_lease = 0, head_revision = 0;
    json::object owner, head;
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
json::object EtcdOwner::compare_owner() const {
    return compare(key("owner"), owner_revision_);
}
json::object EtcdOwner::compare_head() const {
    return compare(key("head"), head_revision_);
}
json::object EtcdOwner::put_owner() const {
    const json::object owner{{"id", id_},
                             {"host", host_},
                             {"process", static_cast<std::int64_t>(::getpid())},
                             {"directory", path_},
                             {"directory_id", directory_id_}};
    return put(key("owner"), json::serialize(owner), lease_);
}
json::object EtcdOwner::put_head(bool ended) const {
    const json::object head{{"writer", id_},
                            {"change", static_cast<std::int64_t>(change_)},
                            {"ended", ended},
                            {"directory", fmt::format("{}:{}", host_, path_)},
                            {"directory_id", directory_id_}};
    return put(key("head"), json::serialize(head));
}
json::array EtcdOwner::look() const {
    return {{{"request_range", {{"key", etcd::to_base64(key("owner"))}}}},
            {{"request_range", {{"key", etcd::to_base64(key("head"))}}}}};
}

Result<EtcdOwner::Seen> EtcdOwner::see(const json::array& responses) const {
    Seen seen;
    const auto read = [&](std::size_t at, std::int64_t* revision, json::object* value) -> Status {
        if (at >= responses.size() || !responses[at].is_object())
            return fail(Errc::malformed, fmt::format("{}: an answer has a part too few", to_string(options_)));
        const auto& found = list(part(responses[at].get_object(), "response_range"), "kvs");
        if (found.empty()) return ok();
        const auto& one = found[0].as_object();
        *revision = number(one, "mod_revision");
        if (at == 0) seen.owner_lease = number(one, "lease");
        TRY(const auto stored, etcd::from_base64(text(one, "value")));
        boost::system::error_code error;
        const auto parsed = json::parse(stored, error);
        if (error || !parsed.is_object()) {
            return fail(Errc::corrupt, fmt::format("{}: {} is not what penumbra writes: '{}'", to_string(options_),
                                                   key(at == 0 ? "owner" : "head"), stored.substr(0, 80)));
        }
        *value = parsed.get_object();
        return ok();
    };
    TRY(read(0, &seen.owner_revision, &seen.owner));
    TRY(read(1, &seen.head_revision, &seen.head));
    return seen;
}

Error EtcdOwner::refusal(const Seen& seen) {
    std::string wait;
    if (const auto lease = client_.call("/v3/lease/timetolive", {{"ID", std::to_string(seen.owner_lease)}}))
        wait = fmt::format(" in {} s", std::max<std::int64_t>(number(lease.value(), "TTL"), 0) + 1);
    return {
        Errc::conflict,
        fmt::format("{} is in use by {}; stop that one, or give this one a NAME of its own. If it is dead, try again{}",
                    to_string(options_), seen.who(), wait)};
}

Result<std::unique_ptr<EtcdOwner>> EtcdOwner::find(etcd::Options options, storage::StateDirectory& directory,
                                                   Found* found) {
    TRY(auto directory_id, directory.id());
    std::unique_ptr<EtcdOwner> made(new EtcdOwner(std::move(options), directory, std::move(directory_id)));
    TRY(auto addresses, etcd::Gateway::look_up(made->options_));
    made->client_.set_addresses(std::move(addresses));
    TRY(const auto answer, made->client_.call("/v3/kv/txn", {{"success", made->look()}}));
    TRY(const auto seen, made->see(list(answer, "responses")));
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
    TRY(made->read_rows(number(part(answer, "header"), "revision"), &found->rows));
    return made;
}

Status EtcdOwner::read_rows(std::int64_t revision, std::vector<StoredRow>* rows) {
    const auto prefix = key("rows/");
    auto next = prefix;
    for (;;) {
        const json::object range{{"key", etcd::to_base64(next)},
                                 {"range_end", etcd::to_base64(behind(prefix))},
                                 {"limit", "100"},
                                 {"revision", std::to_string(revision)}};
        TRY(const auto page, client_.call("/v3/kv/range", range, Seconds(30)));  // 100 rows can be 150 MB
        for (const auto& one : list(page, "kvs")) {
            TRY(next, etcd::from_base64(text(one.as_object(), "key")));
            TRY(auto value, etcd::from_base64(text(one.as_object(), "value")));
            rows->push_back({next.substr(prefix.size()), std::move(value)});
        }
        if (!flag(page, "more")) return ok();
        next += '\0';
    }
}

Status EtcdOwner::grant_lease() {
    const auto seconds = std::chrono::ceil<Seconds>(options_.lease).count();
    TRY(const auto granted, client_.call("/v3/lease/grant", {{"TTL", std::to_string(seconds)}}));
    lease_ = number(granted, "ID");
    return ok();
}

Status EtcdOwner::take() {
    const std::lock_guard lock(mutex_);
    TRY(grant_lease());
    TRY(const auto answer, client_.call("/v3/kv/txn", {{"compare", {compare_owner(), compare_head()}},
                                                       {"success", {put_owner(), put_head(false)}},
                                                       {"failure", look()}}));
    if (!flag(answer, "succeeded")) {
        TRY(const auto seen, see(list(answer, "responses")));
        const bool taken = seen.owner_revision != 0 && seen.owner_revision != owner_revision_;
        if (taken && text(seen.owner, "id") != id_) return fail(refusal(seen));
        if (!taken)
            return fail(Errc::conflict, fmt::format("{} changed while it was read; start again", to_string(options_)));
        owner_revision_ = seen.owner_revision;  // a first try came through, and its answer did not
        head_revision_ = seen.head_revision;
    } else {
        owner_revision_ = head_revision_ = number(part(answer, "header"), "revision");
    }
    renewer_ = std::thread([this] { keep_renewing(); });
    return ok();
}

Status EtcdOwner::own_again(const Seen& seen) {
    TRY(grant_lease());
    TRY(const auto answer,
        client_.call("/v3/kv/txn", {{"compare", {compare(key("owner"), 0), compare(key("head"), seen.head_revision)}},
                                    {"success", {put_owner()}}}));
    if (!flag(answer, "succeeded")) return ok();  // our caller looks again
    owner_revision_ = number(part(answer, "header"), "revision");
    head_revision_ = seen.head_revision;
    log_.info("the lease had ended while etcd was away; nobody took the state over", {kv("state", options_.name)});
    return ok();
}

Status EtcdOwner::commit(json::array operations, bool ended) {
    if (lost_) return fail(*lost_);
    ++change_;
    operations.push_back(put_head(ended));
    // The first may find that an earlier change came late, the second that the lease has ended.
    constexpr int kTries = 4;
    for (int tried = 0; tried < kTries; ++tried) {
        TRY(const auto answer, client_.call("/v3/kv/txn", {{"compare", {compare_owner(), compare_head()}},
                                                           {"success", operations},
                                                           {"failure", look()}}));
        if (flag(answer, "succeeded")) {
            head_revision_ = number(part(answer, "header"), "revision");
            return ok();
        }
        TRY(const auto seen, see(list(answer, "responses")));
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
    json::array back;
    for (const auto& change : doubtful_) {
        // Portions of a copy that are gone are copied once more.
        if (change.all_below) continue;
        const auto at = key("rows/" + change.key);
        back.push_back(change.before ? put(at, *change.before) : remove(at));
    }
    TRY(commit(std::move(back), false));
    doubtful_.clear();
    log_.info("a change that etcd had not confirmed is undone", {kv("state", options_.name)});
    return ok();
}

Status EtcdOwner::write(const std::vector<RowChange>& changes) {
    const std::lock_guard lock(mutex_);
    TRY(settle());
    json::array operations;
    for (const auto& change : changes) {
        const auto at = key("rows/" + change.key);
        operations.push_back(change.all_below ? remove_below(at) : change.after ? put(at, *change.after) : remove(at));
    }
    auto written = commit(std::move(operations), false);
    if (!written && is_unclear(written.error())) {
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
    TRY(client_.call("/v3/lease/keepalive", {{"ID", std::to_string(lease_)}}));
    TRY(const auto answer, client_.call("/v3/kv/txn", {{"success", look()}}));
    TRY(const auto seen, see(list(answer, "responses")));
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
            auto addresses = etcd::Gateway::look_up(options_);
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
    if (ended) ended = commit({remove(key("owner"))}, true);
    if (ended) {
        (void)client_.call("/v3/lease/revoke", {{"ID", std::to_string(lease_)}});  // it ends by itself otherwise
    } else {
        log_.warn("etcd was not told that this process ends; the next one has verifies repeated",
                  {kv("error", ended.error())});
    }
}

}  // namespace penumbra::control
