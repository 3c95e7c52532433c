#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "runtime/async.h"
#include "runtime/task.h"
#include "sync/io/options.h"
#include "sync/pending/owed_write.h"
#include "sync/rows/report.h"
#include "sync/rows/table_shape.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

class SharedDrain;

/// Both clusters' schemas, seen at one time.
struct Schemas {
    cql::SchemaPtr from, to;
    static Task<Result<Schemas>> as_of(GuardedSession from, GuardedSession to, SteadyTime when, Deadline by);
    static Task<Result<Schemas>> anew(GuardedSession from, GuardedSession to);
    /// Whether a table is the same one here as there, with the same columns. Both may lack it.
    bool same_table(const Schemas& other, const std::string& keyspace, const std::string& table) const;
    /// Neither cluster has it.
    bool lack(const std::string& keyspace, const std::string& table) const;
};

/// Makes a part of the shadow equal to the primary, deletions included. Report::differences is what was found,
/// Report::repaired what is equal now. Lives on the shard of the pair.
class Resync {
  public:
    /// A range or table is read by a Scan with these options. It resumes from their checkpoint.
    Resync(Pair pair, WorkOptions options = {}, ScanOptions scan = {});
    ~Resync();
    Resync(const Resync&) = delete;

    /// The table as a resync needs it: with all columns that the primary has. Errc::not_found: a cluster lacks the
    /// table; Errc::conflict: they have it otherwise, or the shadow lacks a column. Either may be a schema change that
    /// has not come to both yet.
    Result<ShapePtr> shape_of(const Schemas& schemas, const std::string& keyspace, const std::string& table) const;

    /// Before run(): makes the primary finish what conditional writes of unknown fate have left there, if the order
    /// says so, and waits until what was sent to the clusters or read on the primary before has arrived. What is
    /// missing on the shadow then is either owed as a statement or run()'s to find.
    Task<Status> ready(ShapePtr shape, OwedResync order, StopSignal& stop, SharedDrain* drain = nullptr);
    /// The rows of the scope that the order is about.
    Task<Result<Report>> run(ShapePtr shape, OwedResync order, StopSignal& stop);
    /// Whether run() has failed in the middle of repairing a row or a partition.
    bool is_half_done() const { return is_half_done_; }

  private:
    struct State;
    std::unique_ptr<State> state_;
    bool is_half_done_ = false;
};

}  // namespace penumbra::sync
