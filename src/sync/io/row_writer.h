#pragma once

#include <memory>
#include <span>
#include <vector>

#include "sync/io/requester.h"

namespace penumbra::sync {

/// A write and the row it is for. The guard checks the row, and a refusal names it.
struct KeyedWrite {
    ShapePtr shape;
    RowKey key;
    Write write;
    bool* is_refused = nullptr;  ///< write_all() sets it if it counts a refusal and goes on
};

/// A Requester that also writes, for one purpose. It asks the WriteGuard before every attempt. A job waits while the
/// guard withholds a write, unless it has a hold. Lives on the shard of its session.
class RowWriter : public Requester {
  public:
    RowWriter(GuardedSession session, WritePurpose purpose, const WorkOptions& options, StopSignal& stop,
              Report& report)
        : Requester(session, purpose.side(), options, stop, report), purpose_(purpose) {}

    /// What a node holds of them at once, several times over.
    static constexpr std::size_t kMaxWriteBytes = 8 << 20;

    /// Whether the guard would allow a write of the row now.
    Status may_write(const TableShape& shape, const RowKey& key) const;
    /// The same, but a job waits while the guard withholds the write.
    Task<Status> await_guard(ShapePtr shape, const RowKey* key);

    /// Until it is applied. Errc::server whose classify() is refused is the caller's to count.
    Task<Status> write(KeyedWrite one);
    enum class Together : std::uint8_t { no, yes };
    /// All of them, some at once, bounded by their number and bytes. Statements that the server refuses are counted,
    /// named in the report and passed over. `yes`: neighbours go as one batch (WriteBatch).
    Task<Status> write_all(std::shared_ptr<const std::vector<KeyedWrite>> writes, Together together = Together::no);
    /// For what must not happen twice: asked again only where the server says that it did nothing.
    Task<Status> write_once(KeyedWrite one, cql::WriteKind kind);
    /// The same for writes to one row, as one batch if there are several: see WriteBatch::count_in_partition().
    Task<Status> write_once(std::span<const KeyedWrite> writes, cql::WriteKind kind);
    enum class Fate : std::uint8_t { done, not_done, unknown };
    /// Several such writes, neighbours as one batch. What became of each.
    Task<std::vector<Fate>> write_all_once(std::shared_ptr<const std::vector<KeyedWrite>> writes);

  private:
    struct Lanes;
    static Task<Status> lane(RowWriter* self, std::shared_ptr<Lanes> lanes);
    /// One of write_all(), alone.
    Task<Status> write_keyed(const KeyedWrite* one);
    /// As one batch, and once.
    Task<Fate> write_together(std::span<const KeyedWrite> writes);
    static Task<Status> write_together_into(RowWriter* self, std::span<const KeyedWrite> writes, std::span<Fate> fates);
    Result<WritePermit> permit(const TableShape& shape, const RowKey& key) const;
    /// One attempt to write `statement` to the row of `one`.
    Task<Result<cql::Rows>> send(const KeyedWrite& one, const Write& statement, cluster::QueryOptions options) const;
    Task<Status> send_together(std::span<const KeyedWrite> writes, cluster::QueryOptions options) const;
    /// Whether the table has no longer the columns that a refused statement names.
    Task<bool> has_changed(ShapePtr shape);
    Permits& write_bytes() { return options_.write_bytes ? *options_.write_bytes : bytes_; }

    const WritePurpose purpose_;
    Permits bytes_{kMaxWriteBytes};  ///< of writes under way
};

}  // namespace penumbra::sync
