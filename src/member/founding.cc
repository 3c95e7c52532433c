#include "member/founding.h"

#include <fstream>

#include "member/state_replica.h"
#include "storage/file_system.h"
#include "storage/whole_file.h"

namespace penumbra::member {

namespace {
constexpr std::string_view kGenerationFile = "fleet.generation";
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
