#include "sim/fleet/stored_fleet.h"

#include <algorithm>

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "etcd/gateway.h"
#include "etcd/json_fields.h"
#include "fleet/codec.h"

namespace penumbra::sim::incidents {

namespace {

constexpr const char* kRecordKey = "/penumbra/shop/fleet/record";
constexpr const char* kProxiesPrefix = "/penumbra/shop/fleet/proxies/";

}  // namespace

StoredFleet::StoredFleet(EtcdServer& etcd, rounds::History& history) : store_(etcd.store()), history_(history) {
    etcd.observe([this] { read(); });
}

void StoredFleet::read() {
    const auto found = store_.range(kRecordKey, {});
    if (found.empty() || std::exchange(revision_, found.front()->modified) == found.front()->modified) return;
    Reader in(bytes_of(found.front()->value));
    const auto before = std::exchange(record_, fleet::decode_record(in).value());
    last_terms_[record_.leader] = record_.term;
    note_change(before);
    for (const auto& listener : listeners_) listener(before);
}

void StoredFleet::note_change(const fleet::Record& before) {
    if (record_.term == before.term && record_.members == before.members && phase() == phase_in(before) &&
        record_.journals == before.journals)
        return;
    history_.note(fmt::format("    etcd has term {}, leader '{}', {} members, {} former journals, {}",
                              record_.term.value(), address_of(record_.leader), record_.members.size(),
                              record_.journals.size(), to_string(phase())));
}

routing::Phase StoredFleet::phase_in(const fleet::Record& record) {
    for (const auto& [id, scope] : record.scopes) {
        if (id != routing::kDefaultScope) return scope.phase;
    }
    return routing::Phase::source_only;
}

std::string StoredFleet::address_of(fleet::MemberId member) const {
    if (member == fleet::kNobody) return {};
    if (const auto known = addresses_.find(member); known != addresses_.end()) return known->second;
    const auto found = store_.range(kProxiesPrefix + std::to_string(member.value()), {});
    if (found.empty()) return {};
    const auto cql = etcd::text(boost::json::parse(found.front()->value), "cql");
    return addresses_[member] = cql.substr(0, cql.find(':'));
}

bool StoredFleet::is_member(Host proxy) const {
    return std::ranges::any_of(record_.members, [&](auto member) { return address_of(member) == proxy.address(); });
}

std::optional<fleet::Term> StoredFleet::last_term_of(Host proxy) const {
    std::optional<fleet::Term> last;
    for (const auto& [member, term] : last_terms_) {
        if (address_of(member) == proxy.address()) last = std::max(last.value_or(term), term);
    }
    return last;
}

bool StoredFleet::writes_record(std::string_view path, std::string_view body) {
    return path == "/v3/kv/txn" && body.find(etcd::to_base64(kRecordKey)) != std::string_view::npos;
}

}  // namespace penumbra::sim::incidents
