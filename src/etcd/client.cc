#include "etcd/client.h"

#include <algorithm>

#include "etcd/json_fields.h"

namespace penumbra::etcd {

namespace json = boost::json;

namespace {

/// A value can have 1.5 MB, and a response is limited to 256 MB.
constexpr int kKeysPerPage = 100;

std::string range_end(std::string prefix) {
    ++prefix.back();
    return to_base64(prefix);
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
    return {{"request_delete_range", {{"key", to_base64(all.prefix)}, {"range_end", range_end(all.prefix)}}}};
}
json::object encode(const Operation& operation) {
    return std::visit([](const auto& one) { return encode(one); }, operation);
}
json::object encode(const Unchanged& condition) {
    return {{"key", to_base64(condition.key)},
            {"target", "MOD"},
            {"result", "EQUAL"},
            {"mod_revision", std::to_string(condition.revision)}};
}
template <class Item>
json::array encode_all(const std::vector<Item>& items) {
    json::array encoded;
    for (const auto& item : items) encoded.push_back(encode(item));
    return encoded;
}

Result<KeyValue> decode(const json::value& encoded) {
    TRY(auto key, from_base64(text(encoded, "key")));
    TRY(auto value, from_base64(text(encoded, "value")));
    return KeyValue{std::move(key), std::move(value), number(encoded, "mod_revision"), number(encoded, "lease")};
}

}  // namespace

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

Result<KeyValue> Client::get(std::string key) {
    const Get read{std::move(key)};
    TRY(auto result, commit({.then = {read}, .otherwise = {read}}));
    return std::move(result.reads.front());
}

Status Client::put(std::string key, std::string value) {
    TRY(commit({.then = {Put{std::move(key), std::move(value)}}}));
    return ok();
}

Result<std::vector<KeyValue>> Client::range(const std::string& prefix, Revision revision,
                                            std::optional<Nanos> page_timeout) {
    std::vector<KeyValue> entries;
    for (;;) {
        const json::object request{{"key", to_base64(entries.empty() ? prefix : entries.back().key + '\0')},
                                   {"range_end", range_end(prefix)},
                                   {"limit", std::to_string(kKeysPerPage)},
                                   {"revision", std::to_string(revision)}};
        TRY(const json::value page, gateway_.call("/v3/kv/range", request, page_timeout));
        for (const auto& found : list(page, "kvs")) {
            TRY(auto entry, decode(found));
            entries.push_back(std::move(entry));
        }
        if (!flag(page, "more")) return entries;
        if (revision == 0) revision = number(field(page, "header"), "revision");
    }
}

Result<LeaseId> Client::grant_lease(Seconds ttl) {
    TRY(const json::value granted, gateway_.call("/v3/lease/grant", {{"TTL", std::to_string(ttl.count())}}));
    return number(granted, "ID");
}

Status Client::renew_lease(LeaseId lease) {
    TRY(gateway_.call("/v3/lease/keepalive", {{"ID", std::to_string(lease)}}));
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
