#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cql/protocol/write_error.h"
#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

// Questions about a planned request: whether it is refused, where it goes, and what the clusters make of it. No
// function here changes anything. A refusal is the message for the client, or empty if the request may run.
namespace penumbra::proxy {

/// Whether each cluster runs ScyllaDB. Nothing for a cluster that has not been reached since the start.
struct ServerKinds {
    std::optional<bool> source_is_scylla;
    std::optional<bool> target_is_scylla;

    static ServerKinds of(const ShardServices& shard);
    bool is_scylla(routing::Side side) const {
        return (side == routing::Side::source ? source_is_scylla : target_is_scylla).value_or(false);
    }
};

// Refusals.

/// The request touches closed rows.
std::string_view closed_rows_refusal(const ClientRequest& request);
/// The tombstones of a cleanup would hide the write on the target.
std::string cleanup_refusal(const ClientRequest& request, const routing::Router& router);
/// A write from before the copy, on a primary that got its rows by that copy. No read shows the original's tombstones.
std::string old_write_refusal(const ClientRequest& request, ShardServices& shard);
/// The clusters cannot execute the write as the application expects.
std::string_view unsafe_write_refusal(const ClientRequest& request, const routing::Router& router, ServerKinds servers);
/// The primary would ignore a condition that the source honours. Requires Traits::has_json_condition.
std::string_view lost_condition_refusal(const ClientRequest& request, ServerKinds servers);
/// A read of a CDC log would miss changes.
std::string_view cdc_refusal(const ClientRequest& request, const routing::Router& router);

// Routes.

/// Whether the rows of the request go to different clusters: see proxy/split.
bool needs_split(const ClientRequest& request, const Phases& phases);
/// Whether each cluster is the primary of some rows in every table of the statement.
bool has_two_primaries(const Plan& plan);
/// The phase whose primary answers a PREPARE. That is the cluster that will execute it, unless values decide.
routing::Phase preparing_phase(const Plan& plan, const ShardServices& shard);
/// Whether the other cluster is up, serves rows of a table of the plan, and has a column there that `side` lacks.
bool lacks_columns(routing::Side side, const Plan& plan, const ShardServices& shard);
/// Why neither cluster can prepare a batch although each of its tables exists. Empty otherwise.
std::string divided_batch_refusal(const Plan& plan, const ShardServices& shard);
/// The phase for a read of size estimates. Nothing if the usual route applies.
std::optional<routing::Phase> estimating_phase(const Piece& piece, const ProxyContext& context);
/// The consistency level that replaces the client's on that cluster, if any.
inline std::optional<cql::Consistency> level_on(Role role, const ClientRequest& request, const ProxyOptions& options) {
    return role == Role::shadow && !request.is_read() ? options.shadow_consistency : std::nullopt;
}

// Results.

/// What an error of that cluster means for the request.
cql::WriteError error_meaning(const ClientRequest& request, cql::ErrorCode code, routing::Side side,
                              ServerKinds servers);
/// Whether the clusters may read different times from bound JSON, or only one of them writes its static columns.
bool json_differs(const ClientRequest& request, ServerKinds servers);
/// Whether sync::WriteAudit has seen the clusters store different rows for one of the statements.
bool is_known_to_differ(const ClientRequest& request, const sync::WriteSamples& samples);
/// Whether the write may meet other tombstones or timestamps on each cluster: see sync::TimestampFloors.
bool is_backdated(const ClientRequest& request, ShardServices& shard);
/// Why the write must not run: the primary got a later timestamp while it was the shadow. Empty if it may run.
std::string_view stray_timestamp_refusal(const ClientRequest& request, ShardServices& shard);
/// Whether USING TIMESTAMP is in the future. A resync could not remove such a write without hiding later ones.
bool is_postdated(const ClientRequest& request, const Clock& clock);

}  // namespace penumbra::proxy
