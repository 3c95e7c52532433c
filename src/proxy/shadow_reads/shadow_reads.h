#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "cluster/pool.h"
#include "journal/journal.h"
#include "proxy/plan/plan.h"
#include "proxy/plan/prepared.h"
#include "proxy/shadow_reads/read_comparison.h"
#include "proxy/shard/proxy_options.h"
#include "proxy/shard/shadow_breaker.h"
#include "proxy/stats/read_reports.h"
#include "runtime/async.h"
#include "runtime/memory_budget.h"

namespace penumbra::proxy {

class ShardServices;

/// A read that was drawn, and what the primary said.
struct DrawnRead {
    explicit DrawnRead(MemoryBudget& budget) : memory(budget) {}

    routing::Side primary = routing::Side::source;
    SteadyTime asked, answered;  ///< the primary
    Bytes answer;                ///< empty: it gave none
    Bytes request;               ///< as the other cluster may be sent it, but for the id of a prepared statement
    PreparedPtr prepared;        ///< null for text
    PlanPtr plan;
    std::optional<cql::Token> token;
    cluster::GroupPtr groups[2];  ///< by Side
    Scopes scopes;
    RowOrder order = RowOrder::none;
    Bytes partition;          ///< its key, if the request says it
    bool shows_keys = false;  ///< the columns of its rows are the table's, by their own names
    MemoryHold memory;
};

/// Asks the other cluster what clients read on the primary, and compares. One per shard.
///
///     drawn → asked there → equal
///                         ↘ pending writes arrive → both asked again → equal: late
///                                                                    ↘ the sampler compares the rows
///
/// The client has its answer before any of this begins. What there is no room for is not compared: neither a slow
/// cluster nor a slow comparison makes anybody wait.
class ShadowReads {
  public:
    ShadowReads(ShardServices& shard, ReadReports& reports, const ShadowReadOptions& options);
    ShadowReads(const ShadowReads&) = delete;

    /// Whether this read is one of the share.
    bool draws(std::uint32_t per_million);
    /// For a read whose request and answer have so many bytes; compare() has to follow. Null: there is no room, or the
    /// other cluster is away.
    std::shared_ptr<DrawnRead> begin(routing::Side primary, std::size_t bytes);
    void compare(std::shared_ptr<const DrawnRead> read);
    /// What is under way ends soon.
    void stop();

    /// Which replicas answer: at ONE two reads of one cluster may differ.
    enum class Replicas : std::uint8_t { as_asked, majority };

    ReadReports& reports() { return reports_; }

  private:
    using ReadPtr = std::shared_ptr<const DrawnRead>;
    /// A frame with rows, or why not.
    struct Answered {
        Result<Bytes> frame;
        SteadyTime asked, answered;
    };

    static Task<void> follow(ShadowReads* self, ReadPtr read);
    Task<ReadResult> judge(ReadPtr read);
    /// Two answers differed: whether they still do when what was pending has arrived.
    Task<ReadResult> look_again(ReadPtr read, Bytes here, Bytes there);
    /// They do: the sampler tells whether their rows differ, and has those resynced.
    Task<ReadResult> judge_rows(ReadPtr read, Bytes here, Bytes there);
    /// What was sent or owed to the other cluster before the call is there.
    Task<bool> all_arrived(ReadPtr read);
    Task<Answered> ask(ReadPtr read, routing::Side side, Replicas replicas);
    Task<Result<Bytes>> send(cluster::CallRequest* request, ReadPtr read, routing::Side side,
                             std::optional<Endpoint> node);
    /// Why there are no rows: the cluster's own word on the statement, or nothing of that kind.
    ReadResult why_no_rows(const DrawnRead& read, const Answered& answered);
    void tell(LogLimit& limit, std::string_view sentence, const DrawnRead& read);

    ShardServices& shard_;
    ReadReports& reports_;
    const ShadowReadOptions options_;
    ShadowBreaker breakers_[2];
    std::size_t under_way_ = 0;
    std::size_t looks_ = 0;
    std::uint64_t random_;
    StopSignal stop_;
    std::set<const OneShot<cluster::CallRequest::Outcome>*> waiting_;
    Log log_{"proxy"};
    LogLimit different_log_{Seconds(10)}, unlike_log_{Seconds(10)}, refused_log_{Seconds(10)};
};

}  // namespace penumbra::proxy
