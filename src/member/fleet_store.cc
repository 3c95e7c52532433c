#include "member/fleet_store.h"

#include <random>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "fleet/codec.h"

namespace penumbra::member {

namespace json = boost::json;
using etcd::from_base64;
using etcd::to_base64;

namespace {

constexpr std::size_t kMostProxies = 1000;

// etcd's JSON gateway writes 64 bit numbers as strings, and leaves out what is zero, false or empty.
std::uint64_t number(const json::object& object, const char* name) {
    const auto* found = object.if_contains(name);
    if (!found) return 0;
    if (found->is_string()) return std::strtoull(found->get_string().c_str(), nullptr, 10);
    return found->is_int64() ? static_cast<std::uint64_t>(found->get_int64()) : 0;
}
const json::object& part(const json::object& object, const char* name) {
    static const json::object kNone;
    const auto* found = object.if_contains(name);
    return found && found->is_object() ? found->get_object() : kNone;
}
const json::array& list(const json::object& object, const char* name) {
    static const json::array kNone;
    const auto* found = object.if_contains(name);
    return found && found->is_array() ? found->get_array() : kNone;
}
Result<std::string> text(const json::object& object, const char* name) {
    const auto* found = object.if_contains(name);
    if (!found || !found->is_string()) return std::string();
    return from_base64({found->get_string().data(), found->get_string().size()});
}
json::object range(const std::string& key) {
    return {{"request_range", {{"key", to_base64(key)}}}};
}
json::object put(const std::string& key, std::string_view value) {
    return {{"request_put", {{"key", to_base64(key)}, {"value", to_base64(value)}}}};
}
json::object unchanged_since(const std::string& key, std::uint64_t revision) {
    return {
        {"key", to_base64(key)}, {"target", "MOD"}, {"result", "EQUAL"}, {"mod_revision", std::to_string(revision)}};
}
bool succeeded(const json::object& answer) {
    const auto* found = answer.if_contains("succeeded");
    return found && found->is_bool() && found->get_bool();
}

}  // namespace

FleetStore::FleetStore(etcd::Options options) : options_(std::move(options)), client_(options_) {}

std::string FleetStore::key(std::string_view below) const {
    return fmt::format("/penumbra/{}/fleet/{}", options_.name, below);
}

Status FleetStore::look_up() {
    TRY(auto addresses, etcd::Gateway::look_up(options_));
    client_.set_addresses(std::move(addresses));
    return ok();
}

namespace {
/// What the first response has.
Result<fleet::Stored> stored_in(const json::object& answer) {
    const auto& responses = list(answer, "responses");
    if (responses.empty()) return fail(Errc::malformed, "etcd did not say what the fleet's record is");
    const auto& found = list(part(responses[0].as_object(), "response_range"), "kvs");
    if (found.empty()) return fleet::Stored{};
    const auto& one = found[0].as_object();
    TRY(const auto value, text(one, "value"));
    Reader in(bytes_of(value));
    TRY(auto record, fleet::decode_record(in));
    return fleet::Stored{fleet::Revision(number(one, "mod_revision")),
                         std::make_shared<const fleet::Record>(std::move(record))};
}
}  // namespace

Result<fleet::Stored> FleetStore::read() {
    TRY(const auto answer, client_.call("/v3/kv/txn", {{"success", json::array{range(key("record"))}}}));
    return stored_in(answer);
}

Result<fleet::Stored> FleetStore::write(fleet::Revision compared, const fleet::Record& record) {
    Bytes encoded;
    Writer out(encoded);
    fleet::encode(record, out);
    const auto at = key("record");
    TRY(const auto answer, client_.call("/v3/kv/txn", {{"compare", {unchanged_since(at, compared.value())}},
                                                       {"success", json::array{put(at, text_of(encoded))}},
                                                       {"failure", json::array{range(at)}}}));
    if (!succeeded(answer)) return stored_in(answer);
    return fleet::Stored{fleet::Revision(number(part(answer, "header"), "revision")),
                         std::make_shared<const fleet::Record>(record)};
}

Status FleetStore::announce(fleet::MemberId self, const Address& address) {
    const json::object told{{"cql", to_string(address.cql)}, {"admin", address.admin}};
    const auto at = key(fmt::format("proxies/{}", self.value()));
    TRY(client_.call("/v3/kv/txn", {{"success", json::array{put(at, json::serialize(told))}}}));
    return ok();
}

Result<Addresses> FleetStore::addresses() {
    const auto prefix = key("proxies/");
    TRY(const auto answer, client_.call("/v3/kv/range", {{"key", to_base64(prefix)},
                                                         {"range_end", to_base64(key("proxies0"))},
                                                         {"limit", std::to_string(kMostProxies)}}));
    Addresses found;
    for (const auto& one : list(answer, "kvs")) {
        TRY(const auto name, text(one.as_object(), "key"));
        TRY(const auto value, text(one.as_object(), "value"));
        boost::system::error_code error;
        const auto told = json::parse(value, error);
        const auto* cql = !error && told.is_object() ? told.get_object().if_contains("cql") : nullptr;
        const auto* admin = !error && told.is_object() ? told.get_object().if_contains("admin") : nullptr;
        if (!cql || !cql->is_string())
            return fail(Errc::corrupt, fmt::format("{}: {} is not what penumbra writes", to_string(options_), name));
        TRY(const auto endpoint, Endpoint::parse(std::string_view(cql->get_string()), 9042));
        const auto id = std::strtoul(name.substr(prefix.size()).c_str(), nullptr, 10);
        found.emplace(fleet::MemberId(static_cast<std::uint32_t>(id)),
                      Address{endpoint, admin && admin->is_string() ? std::string(admin->get_string()) : ""});
    }
    return found;
}

Result<std::string> FleetStore::secret() {
    std::random_device random;
    std::string fresh;
    for (int i = 0; i < 8; ++i) fresh += fmt::format("{:08x}", random());
    const auto at = key("secret");
    TRY(const auto answer, client_.call("/v3/kv/txn", {{"compare", {unchanged_since(at, 0)}},
                                                       {"success", json::array{put(at, fresh)}},
                                                       {"failure", json::array{range(at)}}}));
    if (succeeded(answer)) return fresh;
    const auto& responses = list(answer, "responses");
    const auto& found =
        responses.empty() ? json::array() : list(part(responses[0].as_object(), "response_range"), "kvs");
    if (found.empty())
        return fail(Errc::unavailable, fmt::format("{}: the fleet's secret is gone", to_string(options_)));
    return text(found[0].as_object(), "value");
}

}  // namespace penumbra::member
