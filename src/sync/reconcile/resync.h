#pragma once

#include <string>

#include "base/result.h"
#include "runtime/async.h"
#include "runtime/task.h"
#include "sync/io/options.h"
#include "sync/pending/key_only_ends.h"
#include "sync/pending/owed_write.h"
#include "sync/rows/report.h"
#include "sync/rows/table_shape.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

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

/// The table as a resync needs it: with all columns that the primary has. Errc::not_found: a cluster lacks the table;
/// Errc::conflict: they have it otherwise, or the shadow lacks a column. Either may be a schema change that has not
/// come to both yet.
Result<ShapePtr> shape_for_resync(const Schemas& schemas, const routing::Scope& scope,
                                  const routing::TenantColumns& tenant_column, const OwedResync& rows);

/// Makes a part of the shadow equal to the primary, deletions included. Report::differences is what was found,
/// Report::repaired what is equal now. Lives on the shard of the pair.
class Resync {
  public:
    /// A range or table is read by a Scan with these options. It resumes from their checkpoint.
    Resync(Pair pair, WorkOptions options = {}, ScanOptions scan = {});
    Resync(const Resync&) = delete;

    /// Makes the primary finish what conditional writes of unknown outcome have left there, if the order says so.
    Task<Status> finish_conditional(ShapePtr shape, OwedResync order, StopSignal& stop);
    /// Gives the shadow the scope's INSERTs that `ends` has for a table or range. Call it before run(), which deletes
    /// those that the primary has deleted since.
    Task<Status> send_inserts(ShapePtr shape, OwedResync range, KeyOnlyEnds* ends, StopSignal& stop);
    /// Repairs the rows of the scope that the order is about. It first waits until other work has written what it has
    /// read of them. The caller waits for the clients' requests and for pending statements.
    Task<Result<Report>> run(ShapePtr shape, OwedResync order, StopSignal& stop);
    /// Whether run() has failed in the middle of repairing a row or a partition.
    bool is_half_done() const { return is_half_done_; }

  private:
    const Pair pair_;
    const WorkOptions options_;
    const ScanOptions scan_;
    bool is_half_done_ = false;
};

}  // namespace penumbra::sync
