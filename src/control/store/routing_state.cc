#include "control/store/routing_state.h"

#include <fmt/format.h>

#include "control/store/record_rows.h"
#include "control/store/row_archive.h"
#include "storage/whole_file.h"

namespace penumbra::control {

namespace {
constexpr std::string_view kRoutingKind = "penumbra-routing-state";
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
