#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "cql/protocol/write_error.h"
#include "runtime/async.h"
#include "runtime/permits.h"
#include "sync/io/options.h"
#include "sync/rows/report.h"
#include "sync/rows/row_writes.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// What a failed request means for the one who made it.
enum class Failure : std::uint8_t {
    passing,  ///< the cluster is slow, busy or away: the same request may do later
    refused,  ///< the server does not take this request for what it holds, now or later
    fatal,    ///< nothing of the kind will do: no right, no such table, our own mistake, or time to stop
};
Failure classify(const Error& error);
/// The cluster refuses the login. That counts as an outage: it says nothing about the request, and a new password or a
/// quorum of the role table ends it.
bool is_refused_login(const Error& error);
/// Replicas answer, and fail at what was asked: too many tombstones, too large a value.
bool replicas_fail(const Error& error);
/// Nothing came in time: the cluster may be away, or this request too much for it.
bool is_late(const Error& error);
/// Clients went on before a read under a hold had ended.
bool is_expired_hold(const Error& error);
/// A read at ALL failed because a replica is down or a guardrail forbids that level.
bool rules_out_all(const Error& error);
/// ScyllaDB refuses the timestamp, because the table has CDC and no stream is that old.
bool is_too_old_for_cdc(const Error& error);
/// The server says that it did nothing: even what must not happen twice may be sent again. `kind`: counter, or plain.
bool surely_not_done(const Error& error, cql::WriteKind kind, const GuardedSession& by);

/// Runs the tasks at once and returns the first error.
Task<Status> all_succeed(std::vector<Task<Status>> tasks);

/// The time that TTLs count from.
std::int64_t wall_seconds();

/// The major release of the oldest node.
int major_release(const GuardedSession& session);
/// Cassandra shows times inside collections from 5.0 on. `release_version` is that of the oldest node, so all of them
/// do.
ElementTimes element_times(const GuardedSession& session);

/// Reads of copy, verify and resync from one cluster, with deadlines and growing pauses. It cannot write: see
/// RowWriter. Lives on the shard of its session.
class Requester {
  public:
    enum class TooMuch : std::uint8_t { try_on, tell };

    /// `side`: which of the two clusters it is, for the report.
    Requester(GuardedSession session, routing::Side side, const WorkOptions& options, StopSignal& stop, Report& report)
        : session_(session), side_(side), options_(options), stop_(stop), report_(report) {}

    /// The rows that the budgets allow in a quarter of a second.
    std::uint64_t max_page_rows() const;
    /// Waits for the budgets before a page of up to `rows` rows. Call release() after the read.
    Task<void> reserve(std::uint64_t rows);
    void release(std::uint64_t rows);

    /// At the consistency of the options, unless another one is named. If the cluster has remote writers, the
    /// options' LOCAL_QUORUM becomes a quorum of every data centre.
    Task<Result<cql::Rows>> read(std::string text, std::vector<cql::Cell> values, Bytes paging_state,
                                 std::int32_t page_size, std::optional<cql::Consistency> consistency = std::nullopt,
                                 TooMuch too_much = TooMuch::try_on);
    /// A page of several rows. What the replicas fail at, or do not answer in time though others do, comes back at
    /// once: the caller asks for less.
    Task<Result<cql::Rows>> read_page(std::string text, std::vector<cql::Cell> values, Bytes paging_state,
                                      std::int32_t page_size,
                                      std::optional<cql::Consistency> consistency = std::nullopt) {
        return read(std::move(text), std::move(values), std::move(paging_state), page_size, consistency, TooMuch::tell);
    }
    /// One attempt on this node and no other, without paging. `at` replaces the server's time: see select_frame().
    Task<Result<cql::Rows>> read_on(Endpoint node, std::string text, std::vector<cql::Cell> values,
                                    std::optional<std::int32_t> at = std::nullopt);

    /// Reads that name no consistency are at ALL first. Null: at that of the options.
    void ask(AllReplicas* all) { all_ = all; }
    /// See WorkOptions::needs_shadow_replicas.
    void require_all() { requires_all_ = true; }
    /// See QueryOptions::datacenter.
    void read_in(std::string datacenter) { datacenter_ = std::move(datacenter); }

    const GuardedSession& session() const { return session_; }
    /// As the cluster was when this object was made.
    ElementTimes times() const { return times_; }
    Report& report() { return report_; }
    /// How many rows of that table went into the last page: where another page of it begins.
    std::int32_t& page_rows(const std::string& table) { return page_rows_[table]; }

  protected:
    static constexpr Nanos kFirstPause = Millis(50);
    using Send = std::function<Task<Result<cql::Rows>>(const Write&, cluster::QueryOptions)>;

    /// Repeats a request that may be repeated. Without `send` it is a read: a `statement` without a timestamp and TTL.
    Task<Result<cql::Rows>> attempt(Write statement, cluster::QueryOptions options, TooMuch too_much = TooMuch::try_on,
                                    const Send* send = nullptr);
    /// Options that report each request to the pacer and the budgets.
    cluster::QueryOptions observed() const;
    /// Between two attempts.
    Nanos longest_pause() const;
    /// One of these is notified whenever the guard may allow a write that it has withheld.
    std::array<const Notifier*, 2> guard_notifiers() const {
        return {&options_.evidence.guard->changed(), options_.evidence.clusters_changed.get()};
    }

    const GuardedSession session_;
    const routing::Side side_;
    const WorkOptions& options_;
    StopSignal& stop_;
    Report& report_;
    std::uint64_t answered_ = 0;  ///< requests, of the whole run

  private:
    /// Nothing: no run wants it, or not every replica answers.
    Task<std::optional<Result<cql::Rows>>> read_at_all(const std::string* text, const std::vector<cql::Cell>* values,
                                                       cluster::QueryOptions options);
    /// attempt() for the cluster of WorkOptions::every_replica.
    Task<Result<cql::Rows>> read_every_replica(Write query, cluster::QueryOptions options, TooMuch too_much);
    /// One attempt of that read.
    Task<Result<cql::Rows>> ask_every_replica(const Write* query, cluster::QueryOptions options);
    /// Whether a node answers the smallest question there is.
    Task<bool> answers();
    /// Charges the budgets, and fails a read that outlasted its hold.
    Result<cql::Rows> received(Result<cql::Rows> rows);

    const ElementTimes times_ = element_times(session_);
    AllReplicas* all_ = nullptr;
    bool requires_all_ = false;
    std::string datacenter_;
    std::map<std::string, std::int32_t> page_rows_;
};

}  // namespace penumbra::sync
