#pragma once

#include <array>
#include <string>
#include <vector>

#include "cluster/clients.h"
#include "control/model/listing.h"
#include "control/model/workflow.h"
#include "sync/evidence/evidence.h"

/// The gates that judge the data and the applications of a migration. Pure.
namespace penumbra::control {

using Tables = std::vector<const cql::Table*>;

/// Tables that may purge a tombstone sooner are named by `check` and the gate.
inline constexpr Seconds kShortGcGrace{3600};
/// A read that no application has sent for so long is forgotten.
inline constexpr std::chrono::days kReadShapeRetention{7};

/// Describes each table whose tombstones are short-lived on either cluster.
std::vector<std::string> short_gc_grace(const Tables& source, const cql::Schema& target);
GateResult tombstones_gate(const Tables& source, const cql::Schema& target);

/// The setting `unmergeable-reads`.
enum class UnmergeableReads : std::uint8_t { gate, refuse, source };
/// `tables` are those of the migration in which the source is the primary of other rows.
GateResult reads_gate(const Tables& tables, const sync::Observations::Seen& seen, UnmergeableReads choice,
                      WallMicros now);

/// By Side.
using ClientsOfClusters = std::array<cluster::OtherClients, 2>;
/// Describes each client that is not expected, and each cluster whose list is incomplete.
std::vector<std::string> unexpected_clients(const ClientsOfClusters& clients, const std::vector<std::string>& expected);
/// It is closed while such a client is connected. The doubt that follows closes other gates.
GateResult clients_gate(const SyncRecord& record);

/// The gate source_compared before the verify of `complete`: whether that verify can open it.
GateResult compared_gate(const Migration& migration, bool source_is_up);
/// The same gate for the change itself. `since` is the start of the command's own verify, if it has one.
GateResult compared_since_gate(const Migration& migration, std::optional<WallMicros> since);

/// The part of clocks_agree that is about cells from the future. A server dates a conditional write by its Paxos
/// ballot, which follows earlier ballots only on the same cluster. On the new primary such a write would lose against
/// these cells, and still report [applied]. The gate therefore closes for the tables in `conditional`, and names the
/// others. The detail is empty if there are none.
GateResult future_cells_gate(const Tables& tables, const Tables& conditional, const Migration& migration,
                             routing::Side new_primary, const sync::Observations::Seen& seen, WallMicros now);

}  // namespace penumbra::control
