#include "member/fleet_store.h"

#include <random>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "etcd/json_fields.h"
#include "fleet/codec.h"

namespace penumbra::member {

namespace json = boost::json;

namespace {

Result<fleet::Stored> decode_stored(const etcd::KeyValue& entry) {
    if (entry.revision == 0) return fleet::Stored{};
    Reader in(bytes_of(entry.value));
    TRY(auto record, fleet::decode_record(in));
    return fleet::Stored{fleet::Revision(entry.revision), std::make_shared<const fleet::Record>(std::move(record))};
}

}  // namespace

FleetStore::FleetStore(etcd::Options options) : options_(std::move(options)), client_(options_) {}

std::string FleetStore::key(std::string_view below) const {
    return fmt::format("/penumbra/{}/fleet/{}", options_.name, below);
}

Status FleetStore::look_up() {
    TRY(auto addresses, etcd::look_up(options_));
    client_.set_addresses(std::move(addresses));
    return ok();
}

Result<fleet::Stored> FleetStore::read() {
    TRY(const auto entry, client_.get(key("record")));
    return decode_stored(entry);
}

Result<fleet::Stored> FleetStore::write(fleet::Revision compared, const fleet::Record& record) {
    Bytes encoded;
    Writer out(encoded);
    fleet::encode(record, out);
    const auto at = key("record");
    const etcd::Transaction swap{.conditions = {{at, static_cast<etcd::Revision>(compared.value())}},
                                 .then = {etcd::Put{at, std::string(text_of(encoded))}},
                                 .otherwise = {etcd::Get{at}}};
    TRY(const auto result, client_.commit(swap));
    if (!result.succeeded) return decode_stored(result.reads.front());
    return fleet::Stored{fleet::Revision(result.revision), std::make_shared<const fleet::Record>(record)};
}

Status FleetStore::announce(fleet::MemberId self, const Address& address) {
    const json::object told{{"cql", to_string(address.cql)}, {"admin", address.admin}};
    return client_.put(key(fmt::format("proxies/{}", self.value())), json::serialize(told));
}

Result<Addresses> FleetStore::addresses() {
    const auto prefix = key("proxies/");
    TRY(const auto entries, client_.range(prefix));
    Addresses found;
    for (const auto& entry : entries) {
        boost::system::error_code error;
        const auto told = json::parse(entry.value, error);
        const auto cql = etcd::text(told, "cql");
        if (cql.empty())
            return fail(Errc::corrupt,
                        fmt::format("{}: {} is not what penumbra writes", to_string(options_), entry.key));
        TRY(const auto endpoint, Endpoint::parse(cql, 9042));
        const auto id = std::strtoul(entry.key.substr(prefix.size()).c_str(), nullptr, 10);
        found.emplace(fleet::MemberId(static_cast<std::uint32_t>(id)), Address{endpoint, etcd::text(told, "admin")});
    }
    return found;
}

Result<std::string> FleetStore::secret() {
    std::random_device random;
    std::string fresh;
    for (int i = 0; i < 8; ++i) fresh += fmt::format("{:08x}", random());
    const auto at = key("secret");
    const etcd::Transaction create{
        .conditions = {{at, 0}}, .then = {etcd::Put{at, fresh}}, .otherwise = {etcd::Get{at}}};
    TRY(const auto result, client_.commit(create));
    return result.succeeded ? fresh : result.reads.front().value;
}

}  // namespace penumbra::member
