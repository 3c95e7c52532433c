#include "sim/cluster/state/coordinator.h"

#include <algorithm>
#include <utility>

#include "sim/cluster/auth/role_commands.h"
#include "sim/cluster/state/node_tables.h"
#include "sim/store/errors.h"
#include "sim/store/query/select.h"
#include "sim/store/system/schema_rows.h"

namespace penumbra::sim {

namespace {

using cql::ErrorCode;
using cql::StatementKind;

Context context_of(ClusterState& cluster, Storage& storage, Ids& ids, const Options& options) {
    return {cluster.catalog,
            storage,
            ids,
            options,
            cluster.paging_format,
            std::chrono::duration_cast<Micros>(cluster.build_time).count(),
            cluster.views_lost_at};
}

Replica& cached_schema_rows(ClusterState& cluster, const Table& table, const Catalog& catalog) {
    auto& cache = cluster.cached_schema_rows;
    if (std::exchange(cluster.cached_version, catalog.version) != catalog.version) cache.clear();
    const auto [place, is_new] = cache.try_emplace(table.id);
    if (is_new) place->second = schema_rows(table, catalog);
    return place->second;
}

Result<ResultSet> select(ClusterState& cluster, const SelectPlan& plan, std::size_t node, const Context& context) {
    const auto& table = *plan.table;
    if (!is_system_keyspace(table.keyspace)) return run_select(plan, context);
    Replica own;
    if (!describes_schema(table)) own = node_rows(table, cluster, node);
    auto& rows = describes_schema(table) ? cached_schema_rows(cluster, table, cluster.catalog_of(node)) : own;
    return run_select(plan, context_of(cluster, rows, context.ids, context.options));
}

std::string_view write_type(const WriteRequest& request, const std::vector<Mutation>& mutations) {
    if (request.is_conditional()) return "CAS";
    if (!mutations.empty() && mutations.front().table->is_counter) return "COUNTER";
    if (mutations.size() <= 1) return "SIMPLE";
    return request.batch == cql::BatchKind::logged ? "BATCH" : "UNLOGGED_BATCH";
}

Result<Answer> write(ClusterState& cluster, const WriteRequest& request, ReplicaAccess& access,
                     const Options& options) {
    TRY(auto outcome, run_write(request, context_of(cluster, access, cluster.ids, options)));
    const auto type = write_type(request, outcome.mutations);
    TRY(access.write(std::move(outcome.mutations), type));
    return Answer(std::move(outcome.result));
}

/// Cassandra gives the creator no grants on a view, an index or a type.
void update_grants(ClusterState& cluster, const Plan& plan, const SchemaEvent& event, std::string_view user) {
    using Object = cql::SchemaStatement::Object;
    cluster.roles.keep_only(cluster.catalog);
    const auto object = plan.statement->schema->object;
    if (event.change != "CREATED" || (object != Object::keyspace && object != Object::table)) return;
    const auto kind = object == Object::table ? auth::Resource::Kind::table : auth::Resource::Kind::keyspace;
    auth::grant_to_creator(cluster.roles, cluster.actor(user), {kind, event.keyspace, event.name});
}

Result<Answer> change_schema(ClusterState& cluster, const Plan& plan, const Request& request) {
    std::vector<std::string> datacenters;
    for (const auto node : cluster.ring.members_from(cql::kMinToken))
        datacenters.push_back(cluster.nodes[node].datacenter);
    const auto before = cluster.catalog;
    const DdlContext context{cluster.options.release, datacenters,
                             plan.keyspace,           cluster.ids,
                             request.options.now,     cluster.options.has_latest_defaults};
    TRY(const auto events, run_ddl(*plan.statement, cluster.catalog, context));
    if (events.empty()) return Answer();
    for (auto& node : cluster.nodes) {
        if (const auto delay = node.faults.schema_delay; delay > Nanos::zero())
            node.faults.older_schemas.push_back({cluster.now() + delay, before, cluster.events.size()});
    }
    cluster.nodes[request.node].faults.older_schemas.clear();
    cluster.events.insert(cluster.events.end(), events.begin(), events.end());
    for (auto& node : cluster.nodes) node.replica.keep_only(cluster.catalog);
    update_grants(cluster, plan, events.back(), request.user);
    return Answer(events.back());
}

Result<Answer> run(ClusterState& cluster, const Plan& plan, const Request& request, ReplicaAccess& access) {
    const auto& options = request.options;
    TRY(plan.check_values(options.values));
    const auto& ignored = cluster.ignored_words;
    if (plan.is_write() && !ignored.empty() && plan.statement.text().find(ignored) != std::string::npos)
        return Answer();
    if (plan.is_write()) return write(cluster, plan.write_request(options.values), access, options);
    const auto& statement = *plan.statement;
    switch (statement.kind) {
        case StatementKind::select: {
            TRY(auto rows,
                select(cluster, *plan.select, request.node, context_of(cluster, access, cluster.ids, options)));
            return Answer(std::move(rows));
        }
        case StatementKind::use:
            if (cluster.catalog.keyspace(statement.keyspace) == nullptr)
                return invalid("Keyspace '{}' does not exist", statement.keyspace);
            return Answer(UsedKeyspace{std::string(statement.keyspace)});
        case StatementKind::truncate: {
            TRY(const auto table, truncated_table(statement, cluster.catalog, plan.keyspace));
            TRY(access.truncate(*table));
            return Answer();
        }
        case StatementKind::schema_change:
            return change_schema(cluster, plan, request);
        case StatementKind::list:
        case StatementKind::access_control: {
            TRY(auto rows, auth::run_role_statement(plan, cluster.actor(request.user), cluster.roles, cluster.ids));
            return Answer(std::move(rows));
        }
        default:
            return unsupported("{}", statement.verb);
    }
}

/// Checks what depends on the node and the consistency levels, and then calls `body` with the access to the replicas.
template <class Body>
Reply with_quorum(ClusterState& cluster, Request& request, const WriteRequest* writes, bool uses_replicas,
                  std::string_view text, Body body) {
    cluster.replication.apply_due();
    if (writes != nullptr) cluster.replication.report_allowed(request.user, text);
    if (uses_replicas && cluster.now() < cluster.nodes[request.node].faults.overloaded)
        return {
            refuse(ErrorCode::overloaded, "Server is in overloaded state. Cannot accept more requests at this point")};
    const bool is_record =
        writes != nullptr && !writes->writes.empty() && writes->writes.front().plan->table->keyspace == kRecordKeyspace;
    const bool is_spared = is_record && cluster.spares_record;
    if (writes != nullptr && !is_spared && cluster.now() < cluster.nodes[request.node].faults.refuses_writes)
        return {invalid("Write request failed because disk usage exceeds failure threshold")};
    const bool is_conditional = writes != nullptr && writes->is_conditional();
    if (writes != nullptr && cql::is_serial(request.consistency))
        return {invalid("{} is not supported as the consistency of a write", cql::to_string(request.consistency))};
    if (is_conditional && !cql::is_serial(request.serial_consistency))
        return {invalid("Invalid consistency for conditional update. Must be one of SERIAL or LOCAL_SERIAL")};

    request.options.now = cluster.next_timestamp();
    request.options.zone_millis = cluster.nodes[request.node].zone.count();
    if (cluster.node_clocks) {
        const auto wall = cluster.options.clock->wall_micros();
        request.options.now = cluster.node_clocks->now(request.node, wall);
        request.options.date_write = [&cluster, node = request.node, wall](const Bytes* key) {
            return cluster.node_clocks->date_write(node, wall, key);
        };
    }
    std::optional<Origin> origin;
    if (uses_replicas && !is_record && cluster.replication.observes(request.client))
        origin = {request.client, std::string(text), request.user};
    const auto* lasting = cluster.timed_out_writes.find(text);
    auto own_timeout = lasting != nullptr ? *lasting : WriteTimeouts();
    QuorumAccess access(cluster, request.node,
                        {is_conditional ? request.serial_consistency : request.consistency, request.consistency},
                        std::move(origin), lasting != nullptr || is_record ? own_timeout : cluster.write_timeouts);
    auto answer = body(access);
    return {std::move(answer), access.detail(), access.delay()};
}

bool has_code(const Reply& reply, ErrorCode code) {
    return !reply.answer && reply.answer.error().detail == static_cast<std::int32_t>(code);
}

}  // namespace

Reply coordinate(ClusterState& cluster, const Plan& plan, Request request) {
    if (const auto allowed = cluster.actor(request.user).check(plan); !allowed) return {fail(allowed.error())};
    const auto writes = plan.write_request(request.options.values);
    const bool uses_replicas = plan.statement->kind == StatementKind::truncate ||
                               (!plan.tables.empty() && !is_system_keyspace(plan.tables.front()->keyspace));
    auto reply = with_quorum(cluster, request, plan.is_write() ? &writes : nullptr, uses_replicas,
                             plan.statement.text(), [&](auto& access) { return run(cluster, plan, request, access); });
    if (plan.select && uses_replicas && reply.answer) {
        cluster.replication.report_read(request.client, plan.statement.text(), *plan.select, request.options.values,
                                        std::get<ResultSet>(reply.answer.value()).rows.size());
    }
    if (const auto* delay = plan.select ? cluster.slow_reads.find(plan.statement.text()) : nullptr) {
        reply.delay = std::max(reply.delay, *delay);
        ++cluster.delayed_reads;
    }
    if (const auto* delay = plan.is_write() ? cluster.slow_writes.find(plan.statement.text()) : nullptr)
        reply.delay = std::max(reply.delay, *delay);
    if (has_code(reply, ErrorCode::already_exists)) {
        const auto& name = plan.statement->schema->name;
        reply.detail = cql::AlreadyExists{plan.keyspace_of(name), name.name};
    } else if (has_code(reply, ErrorCode::read_failure)) {
        const auto address = cql::InetAddress::from_bytes(cluster.options.nodes[request.node].address()).value();
        reply.detail = cql::ReadFailure{request.consistency, 0, 1, {1, {{address, 0}}}, 0};
    }
    return reply;
}

Reply coordinate(ClusterState& cluster, const WriteRequest& batch, std::string_view text, Request request) {
    if (const auto allowed = cluster.actor(request.user).check(batch); !allowed) return {fail(allowed.error())};
    return with_quorum(cluster, request, &batch, true, text,
                       [&](auto& access) { return write(cluster, batch, access, request.options); });
}

Result<Answer> run_directly(ClusterState& cluster, const Plan& plan) {
    DirectAccess access(cluster);
    auto now = cluster.next_timestamp();
    if (cluster.node_clocks)
        now = cluster.node_clocks->now(0, cluster.options.clock->wall_micros() + (cluster.clock_lead / Micros(1)));
    return run(cluster, plan, {.options = {.now = now}}, access);
}

Result<ResultSet> inspect(ClusterState& cluster, const Plan& plan, std::size_t node, Storage& storage) {
    if (!plan.select) return fail(Errc::invalid_argument, "only a SELECT can inspect a cluster");
    TRY(plan.check_values({}));
    auto ids = cluster.ids;
    const Options options{.now = std::max(cluster.options.clock->wall_micros(), cluster.last_timestamp)};
    return select(cluster, *plan.select, node, context_of(cluster, storage, ids, options));
}

}  // namespace penumbra::sim
