#include "member/founding.h"

#include <algorithm>
#include <charconv>
#include <fstream>

#include <fmt/format.h>

#include "member/state_replica.h"
#include "storage/file_system.h"
#include "storage/whole_file.h"

namespace penumbra::member {

namespace {
constexpr std::string_view kGenerationFile = "fleet.generation";
}

Result<fleet::MemberId> member_id(const storage::StateDirectory& directory) {
    TRY(const auto text, directory.id());
    std::uint32_t id = 0;
    std::from_chars(text.data(), text.data() + std::min<std::size_t>(text.size(), 8), id, 16);
    return fleet::MemberId(id);
}

Result<FleetActivity> look_for_fleet(const etcd::Options& etcd) {
    FleetStore store(etcd);
    TRY(store.look_up());
    TRY(const auto stored, store.read());
    TRY(const auto copies, store.copies());
    if (!copies.empty()) return FleetActivity::running;
    if (stored.revision == fleet::Revision(0)) return FleetActivity::absent;
    TRY(const auto addresses, store.addresses());
    for (const auto& [id, address] : addresses) {
        if (address.is_present && !address.is_worker) return FleetActivity::running;
    }
    const auto state = control::RoutingReader(etcd).read();
    if (!state && state.error().code != Errc::conflict) return fail(state.error());
    return state ? FleetActivity::stopped : FleetActivity::absent;
}

Status check_fleet_has_stopped(const control::StatePlace& place) {
    FleetStore store(*place.etcd);
    TRY(store.look_up());
    TRY(const auto stored, store.read());
    if (stored.revision == fleet::Revision(0)) return ok();
    TRY(const auto directory, storage::StateDirectory::open(place.directory));
    TRY(const auto self, member_id(*directory));
    TRY(const auto copy, control::load_routing_copy(place.directory));
    TRY(const auto addresses, store.addresses());
    const auto& record = *stored.record;
    std::vector<routing::ScopeId> shadowed;
    if (copy.default_phase && routing::is_shadowed(*copy.default_phase)) shadowed.push_back(routing::kDefaultScope);
    for (const auto& [id, scope] : record.scopes) {
        if (routing::is_shadowed(scope.phase)) shadowed.push_back(id);
    }
    for (const auto& entry : addresses) {
        if (entry.first == self || entry.second.is_worker) continue;
        const auto proxy = to_string(entry.second.cql);
        if (entry.second.is_present)
            return fail(Errc::conflict, fmt::format("the proxy {} still runs. Stop it, and try again after {} s", proxy,
                                                    kPresenceTtl.count()));
        if (std::ranges::any_of(shadowed, [&](auto id) { return record.awaits(id, entry.first); }))
            return fail(
                Errc::conflict,
                fmt::format(
                    "the proxy {} has not handed its journal over. Start the fleet again, and stop this proxy last",
                    proxy));
    }
    return ok();
}

fleet::Record first_record(const control::RoutingState& state, fleet::MemberId self) {
    fleet::Record record;
    auto& journal = record.journals[record.term];
    journal = {self, fleet::FormerJournal::State::orderly};
    for (const auto& migration : state.migrations) {
        if (migration.phase == routing::Phase::source_only) continue;
        record.scopes[migration.id].phase = migration.phase;
        if (!routing::is_shadowed(migration.phase)) continue;
        record.scopes[migration.id].forwarded = record.epoch;
        journal.scopes.insert(migration.id);
    }
    return record;
}

Status dissolve_fleet(const control::StatePlace& place) {
    TRY(const auto copy, load_fleet_copy(place.directory));
    std::optional<FleetStore> store;
    fleet::Stored stored;
    if (place.etcd) {
        TRY(store.emplace(*place.etcd).look_up());
        TRY(stored, store->read());
    }
    const bool has_record = stored.revision != fleet::Revision(0);
    if (!has_record && copy.record.term == fleet::Term(0)) return ok();
    TRY(storage::write_whole(place.directory / kGenerationFile,
                             std::to_string(std::max(copy.record.generation, stored.record->generation) + 1)));
    TRY(storage::write_whole(place.directory / kFleetCopyFile, encode(FleetCopy())));
    return has_record ? store->remove_record() : ok();
}

Status found_fleet_again(const control::StatePlace& place, fleet::MemberId self) {
    std::uint32_t generation = 0;
    if (!(std::ifstream(place.directory / kGenerationFile) >> generation)) return ok();
    FleetStore store(*place.etcd);
    TRY(store.look_up());
    TRY(const auto stored, store.read());
    if (stored.revision == fleet::Revision(0)) {
        TRY(const auto state, control::RoutingReader(*place.etcd).read());
        TRY(const auto own, control::load_routing_copy(place.directory));
        if (control::is_older(*state, own))
            return fail(Errc::conflict, older_etcd(*place.etcd).what + " with this proxy's --data");
        FleetCopy first{{}, first_record(*state, self)};
        first.record.generation = generation;
        TRY(store.install(first));
    }
    return storage::FileSystem::system().remove(place.directory / kGenerationFile);
}

}  // namespace penumbra::member
