#pragma once

#include <string>

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

// What the control plane learns from mirrored writes.
namespace penumbra::proxy {

/// Offers a write that both clusters have acknowledged to sync::WriteAudit.
void sample_write(ShardServices& shard, const ClientRequest& request, routing::Side primary);

/// Records the key-only rows of an applied write that the shadow has, or will get as a statement.
void report_inserted_rows(ShardServices& shard, const ClientRequest& request);

/// Notes the rows that a write may leave without cells, in a buffer of the shard.
void note_cell_removals(ShardServices& shard, const ClientRequest& request);
/// Moves that buffer to sync::CellRemovals. It takes a lock, so no request calls it.
void report_cell_removals(ShardServices& shard);
/// The same for the buffer of a follower.
Status take_cell_removals(BytesView noted, sync::CellRemovals& record);

/// Records that the shadow has refused a statement which the primary executed. `kind` is `refused` or `forbidden`.
void report_shadow_refusal(ShardServices& shard, const ClientRequest& request, routing::Side shadow,
                           Incident::Kind kind, const std::string& message);

}  // namespace penumbra::proxy
