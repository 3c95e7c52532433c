#pragma once

#include "control/store/migration_store.h"
#include "control/store/state_store.h"

namespace penumbra::control {

/// A place that this process owns.
struct OpenPlace {
    std::unique_ptr<RowStore> rows;
    std::unique_ptr<MigrationStore> migrations;
};

enum class OpenFor : std::uint8_t { serving, moving_out };

/// Takes the place, after checking that its state is complete, current, and belongs to the journal in `directory`.
/// It then stores the upgrade of an earlier format, and outside a fleet the consequences of a crash or a lost journal.
/// The caller then begins the run of `directory`.
Result<OpenPlace> open_place(const StatePlace& place, storage::StateDirectory& directory, OpenFor purpose);

/// Marks the backend as incomplete, with `origin` as the cause, and makes its rows equal `wanted`. `stored` has its
/// current rows; checkpoints may be left out. The backend does not open until finish_replacing().
Status begin_replacing(Backend& backend, std::string_view origin, Rows stored, const Rows& wanted);
Status finish_replacing(Backend& backend);

}  // namespace penumbra::control
