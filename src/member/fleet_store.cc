#include "member/fleet_store.h"

#include <random>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "etcd/json_fields.h"
#include "fleet/codec.h"
#include "journal/crc32c.h"
#include "sync/pending/payload.h"
#include "upgrade/state/fleet_record.h"

namespace penumbra::member {

namespace json = boost::json;

namespace {

/// A rebuilt etcd counts from a lower revision, so the generation forms the high bits of a fleet::Revision.
constexpr int kGenerationShift = 48;

std::string encoded(const fleet::Record& record) {
    Bytes bytes;
    Writer out(bytes);
    fleet::encode(record, out);
    return std::string(text_of(bytes));
}

/// The fleet's Release has the key of a proxy that cannot exist.
constexpr std::string_view kReleaseKey = "proxies/0";

fleet::Revision revision_of(const fleet::Record& record, const etcd::KeyValue& entry) {
    return fleet::Revision(std::uint64_t{record.generation} << kGenerationShift |
                           static_cast<std::uint64_t>(entry.revision));
}

Result<fleet::Record> decode_stored(BytesView stored) {
    TRY(const auto bytes, upgrade::fleet_record(stored));
    Reader in(bytes);
    return fleet::decode_record(in);
}

fleet::MemberId member_of(const etcd::KeyValue& entry) {
    return fleet::MemberId(static_cast<std::uint32_t>(std::strtoul(&entry.key[entry.key.rfind('/') + 1], nullptr, 10)));
}

}  // namespace

/// The secret and the record as runs, then a CRC-32C of both.
std::string encode(const FleetCopy& copy) {
    Bytes bytes;
    Writer out(bytes);
    sync::write_run(out, copy.secret);
    sync::write_run(out, encoded(copy.record));
    out.u32(journal::crc32c(bytes));
    return std::string(text_of(bytes));
}

Result<FleetCopy> decode_fleet_copy(std::string_view bytes) {
    Reader in(bytes_of(bytes));
    FleetCopy copy;
    TRY(copy.secret, sync::read_text(in));
    TRY(const auto record, sync::read_run(in));
    TRY(const auto sum, in.u32());
    if (sum != journal::crc32c(bytes_of(bytes.substr(0, bytes.size() - sizeof sum))))
        return fail(Errc::corrupt, "the checksum is wrong");
    TRY(copy.record, decode_stored(record));
    return copy;
}

FleetStore::FleetStore(etcd::Options options) : options_(std::move(options)), client_(options_) {}

std::string FleetStore::key(std::string_view below) const {
    return fmt::format("/penumbra/{}/fleet/{}", options_.name, below);
}

Status FleetStore::look_up() {
    TRY(auto addresses, etcd::look_up(options_));
    client_.set_addresses(std::move(addresses));
    return ok();
}

Result<fleet::Stored> FleetStore::see(etcd::KeyValue entry) {
    if (entry.revision == 0) {
        stored_ = {};
    } else if (entry.revision != entry_.revision || entry.value != entry_.value) {
        TRY(auto record, decode_stored(bytes_of(entry.value)));
        stored_.revision = revision_of(record, entry);
        stored_.record = std::make_shared<const fleet::Record>(std::move(record));
    }
    entry_ = std::move(entry);
    return stored_;
}

Result<fleet::Stored> FleetStore::read() {
    TRY(auto entry, client_.get(key("record")));
    return see(std::move(entry));
}

Result<fleet::Stored> FleetStore::write(fleet::Revision compared, const fleet::Record& record) {
    if (compared != stored_.revision) {
        TRY(read());
        if (compared != stored_.revision) return stored_;
    }
    const etcd::Put put{key("record"), encoded(record)};
    etcd::Unchanged unchanged{put.key, entry_.revision};
    if (entry_.revision != 0) unchanged.value = entry_.value;
    TRY(const auto result, client_.commit({{unchanged}, {put}, {etcd::Get{put.key}}}));
    return see(result.succeeded ? etcd::KeyValue{put.key, put.value, result.revision} : result.reads.front());
}

Result<StoreAnswer> FleetStore::ask(const fleet::Ask& ask) {
    if (!ask.record) {
        TRY(auto stored, read());
        TRY(const auto health, client_.health(key("probe")));
        return StoreAnswer{std::move(stored), health.is_full ? fleet::Room::full : fleet::Room::free, health.bytes};
    }
    auto written = write(ask.compared, *ask.record);
    if (written) return StoreAnswer{std::move(written).value()};
    if (!etcd::is_full(written.error())) {
        undecided_write_ = ask.record->write;
        return fail(written.error());
    }
    // The write that exceeds the quota may be applied all the same.
    TRY(auto stored, read());
    return StoreAnswer{std::move(stored),
                       undecided_write_ == ask.record->write ? fleet::Room::full : fleet::Room::refused};
}

Status FleetStore::announce(fleet::MemberId self, const Address& address) {
    if (lease_ != 0) {
        auto renewed = client_.renew_lease(lease_);
        if (renewed || renewed.error().code != Errc::not_found) return renewed;
    }
    TRY(const auto lease, client_.grant_lease(kPresenceTtl));
    const json::object told{{"cql", to_string(address.cql)},
                            {"admin", address.admin},
                            {"seat", address.seat},
                            {"version", address.version},
                            {"datacenter", address.datacenter},
                            {"commit", address.commit},
                            {"worker", address.is_worker},
                            {"host", address.host},
                            {"protocol", address.protocol}};
    TRY(client_.commit({.then = {etcd::Put{key(fmt::format("proxies/{}", self.value())), json::serialize(told),
                                           address.is_worker ? lease : 0},
                                 etcd::Put{key(fmt::format("present/{}", self.value())), "", lease}}}));
    lease_ = lease;
    return ok();
}

Result<Addresses> FleetStore::addresses() {
    const auto prefix = key("proxies/");
    TRY(const auto entries, client_.range(prefix));
    Addresses found;
    for (const auto& entry : entries) {
        if (member_of(entry) == fleet::kNobody) continue;
        boost::system::error_code error;
        const auto told = json::parse(entry.value, error);
        const auto cql = etcd::text(told, "cql");
        if (cql.empty())
            return fail(Errc::corrupt, fmt::format("{}: the key {} does not have a valid Penumbra value",
                                                   to_string(options_), entry.key));
        TRY(const auto endpoint, Endpoint::parse(cql, 9042));
        const auto seat = etcd::text(told, "seat");
        found.emplace(member_of(entry), Address{.cql = endpoint,
                                                .admin = etcd::text(told, "admin"),
                                                .seat = seat.empty() ? cql : seat,
                                                .version = etcd::text(told, "version"),
                                                .datacenter = etcd::text(told, "datacenter"),
                                                .is_worker = etcd::flag(told, "worker"),
                                                .host = etcd::text(told, "host"),
                                                .commit = etcd::text(told, "commit"),
                                                .protocol = static_cast<int>(etcd::number(told, "protocol"))});
    }
    TRY(const auto present, client_.range(key("present/")));
    for (const auto& entry : present) {
        const auto one = found.find(member_of(entry));
        if (one == found.end()) continue;
        one->second.is_present = true;
        one->second.present_since = revision_of(*stored_.record, entry);
    }
    return found;
}

Result<Release> FleetStore::release() {
    TRY(const auto entry, client_.get(key(kReleaseKey)));
    boost::system::error_code error;
    const auto told = json::parse(entry.value, error);
    return Release{etcd::text(told, "version"), static_cast<int>(etcd::number(told, "protocol"))};
}

Status FleetStore::set_release(const Release& release) {
    // Penumbra 0.1.0 compares no protocols. It exits at an invalid address, and prints it if it has no colon.
    const auto refusal =
        fmt::format("This fleet runs Penumbra {}, and refuses 0.1.0. {}", release.version, kUpgradeStep);
    const json::object told{{"version", release.version}, {"protocol", release.protocol}, {"cql", refusal}};
    // It reads the copies before the state, whose format it would refuse without a remedy. It prints this key.
    TRY(client_.commit({.then = {etcd::Put{key(kReleaseKey), json::serialize(told)},
                                 etcd::Put{key("copies/fleet/0 " + refusal), ""}}}));
    return ok();
}

Result<std::string> FleetStore::secret() {
    // A full etcd refuses the transaction below.
    TRY(const auto present, client_.get(key("secret")));
    if (present.revision != 0) return present.value;
    std::random_device random;
    std::string fresh;
    for (int i = 0; i < 8; ++i) fresh += fmt::format("{:08x}", random());
    const auto at = key("secret");
    const etcd::Transaction create{
        .conditions = {{at, 0}}, .then = {etcd::Put{at, fresh}}, .otherwise = {etcd::Get{at}}};
    TRY(const auto result, client_.commit(create));
    return result.succeeded ? fresh : result.reads.front().value;
}

Status FleetStore::upload(fleet::MemberId self, const FleetCopy& copy, std::string_view state) {
    constexpr std::size_t kPartBytes = 512 << 10;  // etcd takes 1.5 MiB in one request
    const auto prefix = key(fmt::format("copies/state/{}/", self.value()));
    TRY(client_.commit({.then = {etcd::DeletePrefix{prefix}}}));
    for (std::size_t at = 0; at < state.size(); at += kPartBytes) {
        TRY(client_.put(fmt::format("{}{:06}", prefix, at / kPartBytes), std::string(state.substr(at, kPartBytes))));
    }
    return client_.put(key(fmt::format("copies/fleet/{}", self.value())), encode(copy));
}

Result<std::map<fleet::MemberId, FleetCopy>> FleetStore::copies() {
    TRY(const auto entries, client_.range(key("copies/fleet/")));
    std::map<fleet::MemberId, FleetCopy> found;
    for (const auto& entry : entries) {
        if (member_of(entry) == fleet::kNobody) continue;
        auto copy = decode_fleet_copy(entry.value);
        if (!copy) return fail(copy.error().in(entry.key));
        // An upload may have crossed a rebuild.
        if (copy.value().record.generation >= stored_.record->generation)
            found.emplace(member_of(entry), std::move(copy).value());
    }
    return found;
}

Result<std::string> FleetStore::state_copy(fleet::MemberId of) {
    TRY(const auto parts, client_.range(key(fmt::format("copies/state/{}/", of.value())), 0, Seconds(30)));
    std::string state;
    for (const auto& part : parts) state += part.value;
    return state;
}

Status FleetStore::install(const FleetCopy& copy) {
    etcd::Transaction install{
        .then = {etcd::Put{key("record"), encoded(copy.record)}, etcd::DeletePrefix{key("copies/")}}};
    if (!copy.secret.empty()) install.then.emplace_back(etcd::Put{key("secret"), copy.secret});
    TRY(client_.commit(install));
    return ok();
}

Status FleetStore::remove_record() {
    TRY(client_.commit({.then = {etcd::Delete{key("record")}}}));
    return ok();
}

}  // namespace penumbra::member
