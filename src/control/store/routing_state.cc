#include "control/store/routing_state.h"

#include <algorithm>

#include <fmt/format.h>

#include "control/store/record_rows.h"
#include "control/store/row_archive.h"
#include "storage/whole_file.h"

namespace penumbra::control {

namespace {
constexpr std::string_view kRoutingKind = "penumbra-routing-state";
}

Status check_keyspace_map(const RoutingState& stored, const cql::KeyspaceMap* map) {
    const auto given = map ? *map : cql::KeyspaceMap();
    if (given.text() == stored.keyspace_map) return ok();
    TRY(const auto before, cql::KeyspaceMap::parse(stored.keyspace_map));
    const auto is_renamed_in_use = [&](const std::string& keyspace) {
        const auto uses_it = [&keyspace](const Migration& migration) {
            return has_ever_begun(migration) && migration.scope.reaches_keyspace(keyspace);
        };
        return before.to_target()(keyspace) != given.to_target()(keyspace) &&
               (stored.default_phase.value_or(routing::Phase::source_only) != routing::Phase::source_only ||
                std::ranges::any_of(stored.migrations, uses_it));
    };
    for (const auto* one : {&before, &given}) {
        for (const auto& [source, target] : one->pairs()) {
            if (!is_renamed_in_use(source) && !is_renamed_in_use(target)) continue;
            return fail(Errc::conflict,
                        fmt::format("--map-keyspace is '{}', but the keyspace {} is in a scope that has begun to move "
                                    "with the map '{}'. Start with that map, and give a new keyspace the same name on "
                                    "both clusters. The map can change once the keyspace's migrations are cancelled "
                                    "and deleted, and --phase is source_only",
                                    given.text(), is_renamed_in_use(source) ? source : target, stored.keyspace_map));
        }
    }
    return ok();
}

bool is_older(const RoutingState& state, const RoutingState& than) {
    return std::pair(state.epoch, state.version) < std::pair(than.epoch, than.version);
}

std::string encode(const RoutingState& state) {
    return pack_rows(kRoutingKind, rows_of(state));
}

Result<RoutingState> decode_routing_state(std::string_view bytes) {
    TRY(const auto rows, unpack_rows(kRoutingKind, bytes));
    return routing_state_in(rows);
}

std::filesystem::path routing_copy_path(const std::filesystem::path& directory) {
    return directory / "routing-state";
}

Status save_routing_rows(const std::filesystem::path& directory, const Rows& rows) {
    return storage::write_whole(routing_copy_path(directory), pack_rows(kRoutingKind, rows));
}

Status save_routing_copy(const std::filesystem::path& directory, const RoutingState& state) {
    return save_routing_rows(directory, rows_of(state));
}

Status remove_routing_copy(const std::filesystem::path& directory) {
    const auto file = routing_copy_path(directory);
    std::error_code error;
    std::filesystem::remove(file, error);
    if (error) return fail(system_error("remove", file.string(), error.value()));
    return ok();
}

Result<RoutingState> load_routing_copy(const std::filesystem::path& directory) {
    const auto file = routing_copy_path(directory);
    auto read = storage::read_whole(file);
    if (!read && read.error().detail == ENOENT) return RoutingState();
    TRY(const auto bytes, std::move(read));
    auto state = decode_routing_state(bytes);
    if (state) return state;
    return fail(state.error().code, fmt::format("{}: {}. If etcd has the current state, remove this file",
                                                file.string(), state.error().what));
}

}  // namespace penumbra::control
