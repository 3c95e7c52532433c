#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "proxy/mirror/row_copy.h"
#include "proxy/request/merge_rule.h"
#include "proxy/shard/partition_order.h"

namespace penumbra::proxy {

class ShardServices;
struct ClientRequest;

/// A conditional write of a shadowed scope: its turn on the partition, the timestamp of its effect, and the copy of its
/// cells to the shadow. It may outlive its request, and calls nothing after cancel().
class ConditionalWrite : public std::enable_shared_from_this<ConditionalWrite> {
  public:
    /// `request` must have its token, and must live until cancel().
    ConditionalWrite(ShardServices& shard, const ClientRequest& request);

    /// True if it has the turn now. Otherwise `granted` runs when it has.
    bool take_turn(Job granted);
    bool is_waiting() const { return state_ == State::waiting; }
    /// Lets the next write go, and fixes effect_timestamp(). `ballot` is the timestamp on the primary.
    void end_turn(std::optional<std::int64_t> ballot = std::nullopt);
    /// Call it when the write is sent to the primary. Without a ballot, an effect that goes to the shadow at once gets
    /// the lowest ballot that the primary can choose now. Its resync then raises the cells to the real ballot.
    void date_before_paxos();
    /// The same for a write that has changed nothing.
    void pass_turn();
    /// The primary is slow, and must not block the partition. The order of this write is unknown from now on.
    void forfeit_turn();
    bool is_ordered() const { return is_ordered_; }
    std::int64_t effect_timestamp() const { return effect_timestamp_; }

    struct Levels {
        RowCopy::Level read;
        RowCopy::Level write;
    };
    /// Runs the RowCopy and ends the turn. `ended` gets the outcome on the shadow.
    void copy(RowCopy row, routing::Side primary, Levels levels, std::function<void(LegOutcome)> ended);
    /// Ends a copy without waiting for a cluster.
    void abort_copy();
    bool is_copying() const { return static_cast<bool>(copy_ended_); }
    bool has_sent_copy() const { return is_sent_; }
    void cancel();

  private:
    enum class State : std::uint8_t { waiting, has_turn, over };

    static Task<void> run_copy(std::shared_ptr<ConditionalWrite> self, RowCopy row, routing::Side primary,
                               Levels levels);
    void end_copy(LegOutcome outcome);

    ShardServices& shard_;
    const ClientRequest& request_;
    const std::shared_ptr<PartitionOrder> order_;
    const PartitionOrder::Key key_;
    State state_ = State::waiting;
    bool is_ordered_ = true;
    bool is_sent_ = false;  ///< to the shadow
    std::int64_t effect_timestamp_ = 0;
    std::optional<std::int64_t> before_paxos_;
    std::function<void(LegOutcome)> copy_ended_;
};

}  // namespace penumbra::proxy
