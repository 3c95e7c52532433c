#include "control/record/entries.h"

#include <algorithm>
#include <random>

#include <boost/describe/class.hpp>
#include <boost/json.hpp>
#include <fmt/format.h>

#include "control/model/listing.h"

namespace penumbra::control {

// The names of these members are stored in the clusters.
BOOST_DESCRIBE_STRUCT(SourceMark, (), (is_here, hosts))
BOOST_DESCRIBE_STRUCT(RecordHead, (),
                      (state, generation, serial, source, is_complete, has_default_on_target, successor))
BOOST_DESCRIBE_STRUCT(Heartbeat, (),
                      (process, group, place, state, generation, is_restored, count, has_clients, user, host, addresses,
                       source))
BOOST_DESCRIBE_STRUCT(TableClaims, (), (moved, shadowed, moved_keyspaces, shadowed_keyspaces))

namespace {

constexpr std::string_view kHeadItems = "state/", kHeartbeatItems = "running/", kBypassItems = "bypass/";
constexpr std::size_t kKeptSerials = 32;

/// A later release may add or drop members.
template <class Entry>
Entry entry_from(const std::string& text) {
    const auto parsed = boost::json::parse(text);
    auto known = boost::json::value_from(Entry());
    for (auto& member : known.as_object()) {
        if (const auto* given = parsed.as_object().if_contains(member.key())) member.value() = *given;
    }
    return boost::json::value_to<Entry>(known);
}

/// `read` may throw.
template <class Read>
Status read_record_rows(const RecordRows& rows, Read read) {
    for (const auto& [item, value] : rows) {
        try {
            TRY(read(item, value));
        } catch (const std::exception& error) {
            return fail(Errc::corrupt,
                        fmt::format("its item '{}' is damaged ({}); delete that row", item, error.what()));
        }
    }
    return ok();
}

/// FNV-1a, which is the same in every build.
std::uint64_t stable_hash(std::string_view kind, std::string_view text) {
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const auto part : {kind, text}) {
        for (const char letter : part) hash = (hash ^ static_cast<unsigned char>(letter)) * 0x100000001b3;
    }
    // Sums of these must not collide for similar names.
    hash = (hash ^ (hash >> 32)) * 0xd6e8feb86659fd93;
    return hash ^ (hash >> 32);
}

/// The order of the tenants and patterns does not matter.
std::uint64_t selection_hash(const routing::Scope& scope) {
    std::uint64_t sum = 0;
    for (const auto& tenant : scope.tenants) sum += stable_hash("t", tenant);
    for (const auto& pattern : scope.allow) sum += stable_hash("+", pattern.text());
    for (const auto& pattern : scope.deny) sum += stable_hash("-", pattern.text());
    return sum;
}

std::string table_flags(const routing::Scope& scope) {
    std::string flags = scope.is_rest ? " --rest" : "";
    for (const auto& pattern : scope.allow) flags += fmt::format(" --table '{}'", pattern.text());
    for (const auto& pattern : scope.deny) flags += fmt::format(" --exclude-table '{}'", pattern.text());
    return flags;
}

}  // namespace

std::string RecordHead::item() const {
    return std::string(kHeadItems) + part();
}

std::string RecordHead::part() const {
    return fmt::format("{}/{}", state, generation);
}

std::string Heartbeat::item() const {
    return std::string(kHeartbeatItems) + process;
}

std::string RecordIndex::bypass_item(std::string_view state) {
    return std::string(kBypassItems).append(state);
}

Result<RecordIndex> RecordIndex::decode(const RecordRows& rows) {
    RecordIndex index;
    TRY(read_record_rows(rows, [&index](const std::string& item, const std::string& value) -> Status {
        if (item.starts_with(kHeadItems)) index.heads.push_back(entry_from<RecordHead>(value));
        if (item.starts_with(kHeartbeatItems)) index.heartbeats.push_back(entry_from<Heartbeat>(value));
        if (item.starts_with(kBypassItems)) index.bypasses[item.substr(kBypassItems.size())] = value;
        return ok();
    }));
    return index;
}

Result<RecordBody> RecordBody::decode(const RecordRows& rows) {
    RecordBody body;
    TRY(read_record_rows(rows, [&body](const std::string& item, const std::string& value) -> Status {
        if (item == TableClaims::kItem) {
            body.claims = entry_from<TableClaims>(value);
            return ok();
        }
        const auto space = value.find(' ');
        TRY(const auto phase, routing::parse_phase(value.substr(0, space)));
        body.scopes[item] = {phase, value.substr(space + 1)};
        return ok();
    }));
    return body;
}

std::string to_record_value(const RecordHead& head) {
    return boost::json::serialize(boost::json::value_from(head));
}

std::string to_record_value(const Heartbeat& heartbeat) {
    return boost::json::serialize(boost::json::value_from(heartbeat));
}

std::string to_record_value(const TableClaims& claims) {
    return boost::json::serialize(boost::json::value_from(claims));
}

std::string to_record_value(const RecordedScope& scope) {
    return fmt::format("{} {}", routing::to_string(scope.phase), scope.text);
}

void TableClaims::add(const routing::Scope& scope, routing::Phase phase, const TableRecords& tables) {
    if (phase == routing::Phase::source_only) return;
    const bool is_moved = routing::primary_of(phase) == routing::Side::target;
    for (const auto& [name, record] : tables) {
        const auto& identity = record.identity[0];
        const bool can_select = scope.all_tenants() || scope.splits_partitions || !record.tenant_key.empty();
        if (identity.empty() || !can_select || !scope.names(name.first, name.second)) continue;
        (is_moved ? moved : shadowed).insert(identity.substr(0, identity.find(' ')));
        (is_moved ? moved_keyspaces : shadowed_keyspaces).insert(name.first);
    }
}

void TableClaims::merge(TableClaims other) {
    moved.merge(other.moved);
    shadowed.merge(other.shadowed);
    moved_keyspaces.merge(other.moved_keyspaces);
    shadowed_keyspaces.merge(other.shadowed_keyspaces);
}

std::string scope_key(const routing::Scope& scope) {
    auto sum = selection_hash(scope);
    for (const auto& other : scope.except) {
        // See leave_out_foreign().
        if (!other.is_rest) sum += stable_hash("x", std::to_string(selection_hash(other)));
    }
    return fmt::format("{:016x}", sum);
}

RecordBody body_of(const std::vector<const Migration*>& migrations, const TableRecords& tables) {
    constexpr std::size_t kNamedTenants = 3;
    RecordBody body;
    std::set<std::string> kinds;  // Thousands of tenants share their patterns.
    for (const auto* migration : migrations) {
        const auto& scope = migration->scope;
        if (migration->phase == routing::Phase::source_only) continue;
        const auto flags = table_flags(scope);
        const auto tenants =
            scope.all_tenants() ? "" : " --tenant " + first_names(scope.tenants, kNamedTenants, " --tenant ");
        body.scopes[scope_key(scope)] = {migration->phase, fmt::format("{}{}{}", migration->name, tenants, flags)};
        const auto kind = fmt::format("{} {} {}{}", routing::to_string(migration->phase), scope.except.size(),
                                      scope.splits_partitions, flags);
        if (scope.all_tenants() || kinds.insert(kind).second) body.claims.add(scope, migration->phase, tables);
    }
    return body;
}

std::string random_token() {
    std::random_device random;
    return fmt::format("{:08x}{:08x}{:08x}{:08x}", random(), random(), random(), random());
}

void advance_serial(StateIdentity& own, std::uint64_t at_least) {
    own.serial = std::max(own.serial + 1, at_least);
    own.serials.push_back(own.serial);
    if (own.serials.size() > kKeptSerials) own.serials.erase(own.serials.begin());
}

std::string why_superseded(const StateIdentity& own, const RecordHead& head) {
    if (own.is_restored || head.generation < own.generation) return {};
    if (head.generation > own.generation) return "another state has taken over its tables";
    const bool is_own = own.serials.empty()
                            ? own.serial > 0
                            : head.serial < own.serials.front() || std::ranges::contains(own.serials, head.serial);
    return is_own ? "" : "a copy of this state has made changes that this one lacks";
}

}  // namespace penumbra::control
