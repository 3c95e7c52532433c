#pragma once

#include <cstdint>

#include <boost/container/small_vector.hpp>

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// Whether the request may write the tables that it names. If not, their announcement has been requested.
/// A successor doubts only the tables that were announced: see sync::AnnouncedTables.
bool may_write_tables(ShardServices& shard, const ClientRequest& request);

/// The partitions of one shadowed write in the ring of its shard: see sync::RecentWrites.
class WriteRecord {
  public:
    using State = storage::RecordedWrite::State;

    /// Call it before any cluster can get the write.
    void begin(ShardServices& shard, const ClientRequest& request);
    bool has_begun() const { return !places_.empty(); }
    /// `sides` are the clusters that may have applied the write. An open write stays so until the process ends.
    void end(ShardServices& shard, const ClientRequest& request, std::uint8_t sides, State state);

  private:
    boost::container::small_vector<storage::WriteRing::Place, 4> places_;
};

/// A follower reports the partitions of a write to the leader instead: see ShareUse.
void add_shared_writes(ShardServices& shard, const ClientRequest& request, SteadyTime began,
                       std::vector<SharedWrite>& out);
void end_shared_write(ShardServices& shard, const ClientRequest& request, SteadyTime began, ShardShare::End how);

}  // namespace penumbra::proxy
