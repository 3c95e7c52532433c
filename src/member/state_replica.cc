#include "member/state_replica.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include <fmt/format.h>

#include "storage/whole_file.h"

namespace penumbra::member {

Error older_etcd(const etcd::Options& etcd) {
    return {Errc::conflict, fmt::format("etcd is older than the state on the proxies' disks: it was emptied or "
                                        "restored from a snapshot. Run `penumbra state rebuild --state {}`",
                                        to_string(etcd))};
}

Result<FleetCopy> load_fleet_copy(const std::filesystem::path& directory) {
    const auto path = directory / kFleetCopyFile;
    if (std::error_code error; !std::filesystem::exists(path, error) && !error) return FleetCopy();
    std::ostringstream bytes;
    bytes << std::ifstream(path, std::ios::binary).rdbuf();
    auto copy = decode_fleet_copy(bytes.view());
    if (copy) return copy;
    return fail(Errc::corrupt, fmt::format("{} cannot be read ({}); if etcd is intact, delete the file", path.string(),
                                           copy.error().what));
}

StateReplica::StateReplica(const etcd::Options& etcd, std::filesystem::path directory, fleet::MemberId self)
    : directory_(std::move(directory)), self_(self), store_(etcd), reader_(etcd) {}

Status StateReplica::load() {
    if (!state_ && directory_.empty()) state_ = std::make_shared<const control::RoutingState>();
    if (state_) return ok();
    TRY(copy_, load_fleet_copy(directory_));
    TRY(auto state, control::load_routing_copy(directory_));
    saved_copy_ = encode(copy_);
    saved_state_ = state_ = std::make_shared<const control::RoutingState>(std::move(state));
    state_generation_ = copy_.record.generation;
    return ok();
}

/// A disk that fails must not stop the routing. The other proxies have copies too.
void StateReplica::save() {
    if (directory_.empty()) return;
    Status saved = ok();
    if (state_ != saved_state_) saved = control::save_routing_copy(directory_, *state_);
    if (saved) saved_state_ = state_;
    auto bytes = encode(copy_);
    if (saved && bytes != saved_copy_) saved = storage::write_whole(directory_ / kFleetCopyFile, bytes);
    if (saved) saved_copy_ = std::move(bytes);
    if (!std::exchange(disk_fails_, !saved) && !saved)
        log_.error(
            "cannot write the local copy of the fleet state; this proxy may not detect an etcd that was restored from "
            "a snapshot",
            {kv("error", saved.error())});
}

Result<StateReplica::View> StateReplica::refresh(const fleet::Stored& known, const std::optional<Address>& address) {
    TRY(load());
    if (known.revision != fleet::Revision(0) && known.record->descends_from(copy_.record)) copy_.record = *known.record;
    save();
    if (!is_connected_) {
        TRY(store_.look_up());
    }
    auto view = compare(known.revision, address);
    is_connected_ = view.has_value();
    save();
    return view;
}

Result<bool> StateReplica::read_state(const fleet::Record& record) {
    TRY(auto state, reader_.read());
    if (record.generation == state_generation_ && control::is_older(*state, *state_)) return false;
    state_ = std::move(state);
    state_generation_ = record.generation;
    return true;
}

Result<StateReplica::View> StateReplica::compare(fleet::Revision known, const std::optional<Address>& address) {
    View view;
    TRY(const auto stored, store_.read());
    TRY(const auto copies, store_.copies());
    view.is_older = !copies.empty() || stored.revision < known || !stored.record->descends_from(copy_.record);
    if (!view.is_older) {
        TRY(const bool is_current, read_state(*stored.record));
        view.is_older = !is_current;
    }
    if (view.is_older && !copies.contains(self_) && !directory_.empty()) {
        TRY(store_.upload(self_, copy_, control::encode(*state_)));
    } else if (!view.is_older) {
        TRY(copy_.secret, store_.secret());
    }
    if (address) {
        // A member that restarts on a full etcd is known by its former announcement.
        if (auto announced = store_.announce(self_, *address); !announced && !etcd::is_full(announced.error()))
            return fail(announced.error());
    }
    TRY(view.addresses, store_.addresses());
    view.state = state_;
    view.secret = copy_.secret;
    view.is_behind =
        std::ranges::any_of(copies, [this](const auto& one) { return !copy_.record.descends_from(one.second.record); });
    return view;
}

}  // namespace penumbra::member
