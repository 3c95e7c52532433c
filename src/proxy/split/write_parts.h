#pragma once

#include <deque>
#include <set>
#include <vector>

#include "proxy/plan/binder.h"
#include "proxy/split/list_guard.h"
#include "proxy/split/split_request.h"
#include "sync/pending/owed_write.h"

namespace penumbra::proxy {

/// The statements of a write that share a route.
struct WritePart {  // NOLINT(bugprone-exception-escape): moving a small_vector does not allocate
    Routed route;
    std::vector<cql::BoundText> statements = {};
    std::vector<ListGuard> guards = {};       ///< one for each statement, if the request is repeatable
    std::set<const cql::Table*> tables = {};  ///< in the schema of the request's router
    /// The tenant of a statement is unknown, so the shadow must not receive that statement.
    bool by_resync = false;
    /// The source lacks a table of this part, whose primary is the target.
    bool bypasses_source = false;
};

/// Divides a write by the scopes of its rows. An IN over tenants becomes one statement for each scope.
class WriteParts {
  public:
    explicit WriteParts(SplitRequest& request) : request_(request) {}

    /// Sends no write. An error says why the request cannot be divided.
    Task<Status> divide();

    const std::vector<WritePart>& parts() const { return parts_; }
    bool is_primary(routing::Side side) const;
    /// False for an UNLOGGED or COUNTER batch. One statement over several partitions is not atomic either.
    bool is_logged() const { return type_ == cql::BatchType::logged; }
    Bytes frame_of(const WritePart& part) const { return encode(part.statements); }
    /// The request without the parts that bypass the source. Empty if there are none.
    Bytes frame_without_bypasses() const;
    /// Whether the journal can replay the request on a cluster that may have it already.
    bool is_repeatable() const { return is_repeatable_; }
    /// A repeatable request with all statements whose rows belong on this cluster. Appends the writes that it omits.
    Bytes frame_for(routing::Side side, std::vector<sync::GuardedWrite>& list_writes) const;

  private:
    /// One statement of the request, or one child of a batch.
    struct Child {
        const cql::Statement& statement;
        const PlanPart& plan;
        const Binder& binder;
        const cql::ValuesView& values;
    };
    Task<Status> add(const Child* child);
    Status add_without_tenant(const Child& child);
    /// `tenants` replaces the list of an IN, unless it is empty.
    WritePart& add_to(const Routed& route, const Child& child, const std::vector<cql::CellView>& tenants = {});
    /// Asks a server for the value of a tenant that is an expression.
    Task<std::optional<Tenants>> evaluate_tenants(const Child* child);
    /// Reads the tenants of the rows, in a table whose partition key lacks the tenant column.
    Task<Result<std::optional<Tenants>>> read_tenants(const Child* child);
    /// A null `login` is Penumbra's own user.
    Task<Result<Tenants>> select(routing::Side side, cluster::LoginPtr login, cql::BoundText query);
    Bytes encode(const std::vector<cql::BoundText>& statements) const;

    SplitRequest& request_;
    cql::BatchType type_ = cql::BatchType::unlogged;
    std::int64_t timestamp_ = request_.timestamp;
    bool is_repeatable_ = true;
    bool repeats_statement_ = false;  ///< one statement is in two parts
    std::vector<WritePart> parts_;
    std::deque<Bytes> storage_;  ///< the values that `parts_` binds
};

}  // namespace penumbra::proxy
