#include "etcd/client.h"

#include <algorithm>

#include "etcd/json_fields.h"

namespace penumbra::etcd {

namespace json = boost::json;

namespace {

/// A value can have 1.5 MB, and a response is limited to 256 MB.
constexpr std::size_t kSafePageKeys = 100;
constexpr std::size_t kPageBytes = 16 << 20;
constexpr std::size_t kPageGrowth = 32;

/// etcd walks all remaining keys for each page, so pages of a fixed small size take quadratic time.
std::size_t next_page_keys(std::size_t keys, std::size_t bytes) {
    return std::clamp(keys * kPageBytes / std::max<std::size_t>(bytes, 1), kSafePageKeys, keys * kPageGrowth);
}

json::object encode(const Get& get) {
    return {{"request_range", {{"key", to_base64(get.key)}}}};
}
json::object encode(const Put& put) {
    return {{"request_put",
             {{"key", to_base64(put.key)}, {"value", to_base64(put.value)}, {"lease", std::to_string(put.lease)}}}};
}
json::object encode(const Delete& one) {
    return {{"request_delete_range", {{"key", to_base64(one.key)}}}};
}
json::object encode(const DeletePrefix& all) {
    return {
        {"request_delete_range", {{"key", to_base64(all.prefix)}, {"range_end", to_base64(prefix_end(all.prefix))}}}};
}
json::object encode(const Operation& operation) {
    return std::visit([](const auto& one) { return encode(one); }, operation);
}
json::array encode_all(const std::vector<Unchanged>& conditions) {
    json::array encoded;
    for (const auto& condition : conditions) {
        const auto equal = [&](std::string_view target, std::string_view name, const std::string& value) {
            encoded.push_back(json::object{
                {"key", to_base64(condition.key)}, {"target", target}, {"result", "EQUAL"}, {name, value}});
        };
        equal("MOD", "mod_revision", std::to_string(condition.revision));
        if (condition.value) equal("VALUE", "value", to_base64(*condition.value));
    }
    return encoded;
}
json::array encode_all(const std::vector<Operation>& operations) {
    json::array encoded;
    for (const auto& operation : operations) encoded.push_back(encode(operation));
    return encoded;
}

Result<KeyValue> decode(const json::value& encoded) {
    TRY(auto key, from_base64(text(encoded, "key")));
    TRY(auto value, from_base64(text(encoded, "value")));
    return KeyValue{std::move(key), std::move(value), number(encoded, "mod_revision"), number(encoded, "lease")};
}

}  // namespace

std::string prefix_end(std::string prefix) {
    ++prefix.back();
    return prefix;
}

Result<TransactionResult> Client::commit(const Transaction& transaction) {
    TRY(const json::value answer, gateway_.call("/v3/kv/txn", {{"compare", encode_all(transaction.conditions)},
                                                               {"success", encode_all(transaction.then)},
                                                               {"failure", encode_all(transaction.otherwise)}}));
    TransactionResult result{flag(answer, "succeeded"), number(field(answer, "header"), "revision"), {}};
    const auto& branch = result.succeeded ? transaction.then : transaction.otherwise;
    const auto& responses = list(answer, "responses");
    for (std::size_t i = 0; i < branch.size(); ++i) {
        const auto* read = std::get_if<Get>(&branch[i]);
        if (!read) continue;
        if (i >= responses.size()) return fail(Errc::malformed, "etcd: the response lacks the key " + read->key);
        auto& entry = result.reads.emplace_back(KeyValue{read->key, {}});
        for (const auto& found : list(field(responses[i], "response_range"), "kvs")) {
            TRY(entry, decode(found));
        }
    }
    return result;
}

Result<KeyValue> Client::get(std::string key, Revision revision) {
    TRY(auto found, scan({key, key + '\0', revision}));
    if (found.entries.empty()) return KeyValue{std::move(key), {}};
    return std::move(found.entries.front());
}

Status Client::put(std::string key, std::string value) {
    TRY(commit({.then = {Put{std::move(key), std::move(value)}}}));
    return ok();
}

Result<std::vector<KeyValue>> Client::range(const std::string& prefix, Revision revision,
                                            std::optional<Nanos> page_timeout) {
    TRY(auto found,
        scan({.from = prefix, .to = prefix_end(prefix), .revision = revision, .page_timeout = page_timeout}));
    return std::move(found.entries);
}

Result<ScanResult> Client::scan(const Scan& keys) {
    ScanResult result{{}, keys.revision};
    auto& entries = result.entries;
    for (std::size_t limit = kSafePageKeys;;) {
        const json::object request{{"key", to_base64(entries.empty() ? keys.from : entries.back().key + '\0')},
                                   {"range_end", to_base64(keys.to)},
                                   {"limit", std::to_string(limit)},
                                   {"revision", std::to_string(result.revision)},
                                   {"min_mod_revision", std::to_string(keys.modified_since)},
                                   {"keys_only", keys.keys_only}};
        auto answer = gateway_.call("/v3/kv/range", request, keys.page_timeout);
        if (!answer && answer.error().code == Errc::timeout && limit > kSafePageKeys) {
            limit = kSafePageKeys;  // the page may have been too large
            continue;
        }
        TRY(const json::value page, std::move(answer));
        if (entries.empty()) result.count = static_cast<std::size_t>(number(page, "count"));
        if (result.revision == 0) result.revision = number(field(page, "header"), "revision");
        std::size_t bytes = 0;
        for (const auto& found : list(page, "kvs")) {
            TRY(auto entry, decode(found));
            bytes += entry.key.size() + entry.value.size();
            entries.push_back(std::move(entry));
        }
        if (!flag(page, "more")) return result;
        limit = next_page_keys(limit, bytes);
    }
}

Result<Health> Client::health(const std::string& own_key) {
    if (hides_status_) {
        // No key has this revision, so the Put never runs. A full etcd refuses the transaction all the same.
        const auto tried = commit({.conditions = {{own_key, INT64_MAX}}, .then = {Put{own_key, {}}}});
        if (!tried && !is_full(tried.error())) return fail(tried.error());
        return Health{!tried};
    }
    auto answer = gateway_.call("/v3/maintenance/status", {});
    hides_status_ = !answer && is_denied(answer.error());
    if (hides_status_) return health(own_key);
    TRY(const json::value status, std::move(answer));
    if (text(status, "leader").empty())
        return fail(Errc::unavailable, "etcd has no leader. Start a majority of its members");
    const bool has_alarm = std::ranges::any_of(list(status, "errors"), [](const json::value& error) {
        return error.is_string() && error.get_string().find("NOSPACE") != json::string::npos;
    });
    return Health{has_alarm, static_cast<std::uint64_t>(number(status, "dbSize"))};
}

Result<LeaseId> Client::grant_lease(Seconds ttl) {
    TRY(const json::value granted, gateway_.call("/v3/lease/grant", {{"TTL", std::to_string(ttl.count())}}));
    return number(granted, "ID");
}

Status Client::renew_lease(LeaseId lease) {
    TRY(const json::value answer, gateway_.call("/v3/lease/keepalive", {{"ID", std::to_string(lease)}}));
    if (number(field(answer, "result"), "TTL") <= 0) return fail(Errc::not_found, "etcd: the lease has expired");
    return ok();
}

Status Client::revoke_lease(LeaseId lease) {
    TRY(gateway_.call("/v3/lease/revoke", {{"ID", std::to_string(lease)}}));
    return ok();
}

Result<Seconds> Client::lease_ttl(LeaseId lease) {
    TRY(const json::value answer, gateway_.call("/v3/lease/timetolive", {{"ID", std::to_string(lease)}}));
    return Seconds(std::max<std::int64_t>(number(answer, "TTL"), 0));
}

}  // namespace penumbra::etcd
