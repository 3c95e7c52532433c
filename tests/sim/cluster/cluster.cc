#include "sim/cluster/cluster.h"

#include <algorithm>
#include <cstdio>
#include <list>
#include <utility>

#include <fmt/format.h>

#include "sim/cluster/server/node_server.h"
#include "sim/cluster/state/coordinator.h"
#include "sim/cluster/state/topology.h"

namespace penumbra::sim {

struct ClusterFiles {
    Catalog catalog;
    std::vector<Replica> replicas;
    std::map<cql::Uuid, std::int64_t> truncated_at;
    auth::Roles roles;
    Ring ring;
};

namespace {

/// Serves the members from `first` up to `end` on the calling thread.
int serve_nodes(ClusterState& cluster, std::size_t first, std::size_t end) {
    Shard shard(cluster.options.name, *cluster.options.clock);
    std::list<NodeServer> servers;
    bool has_failed = false;
    shard.post([&] {
        for (auto node = first; node < end && !has_failed; ++node) {
            if (end - first > 1 && !cluster.ring.has(node)) continue;
            const auto started = servers.emplace_back(cluster, node).start();
            if (started) continue;
            fmt::print(stderr, "node {} of {} cannot start: {}\n", node, cluster.options.name, started.error().what);
            servers.clear();
            has_failed = true;
        }
    });
    shard.run([&] { return has_failed; });
    return 1;
}

Result<ResultSet> rows_of(Result<Answer> result) {
    TRY(auto answer, std::move(result));
    auto* rows = std::get_if<ResultSet>(&answer);
    return rows != nullptr ? std::move(*rows) : ResultSet();
}

/// Replaces whole words. It shares no code with Penumbra's translation, which it helps to judge.
std::string own_text(const ClusterOptions& options, std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const auto word = text.substr(0, std::max<std::size_t>(text.find_first_of(" .,;()"), 1));
        const auto own = options.own_names.find(word);
        out += own == options.own_names.end() ? word : own->second;
        text.remove_prefix(word.size());
    }
    return out;
}

std::string name_in_test(const ClusterOptions& options, const std::string& keyspace) {
    const auto found = std::ranges::find_if(options.own_names, [&](const auto& one) { return one.second == keyspace; });
    return found == options.own_names.end() ? keyspace : found->first;
}

template <class Report>
void report_names_of_test(const ClusterOptions& options, std::function<void(const Report&)>& tell) {
    if (!tell || options.own_names.empty()) return;
    tell = [&options, inner = std::move(tell)](Report report) {
        report.keyspace = name_in_test(options, report.keyspace);
        inner(report);
    };
}

Result<PlanPtr> plan_now(ClusterState& cluster, std::string_view cql) {
    cluster.replication.apply_due();
    return cluster.planner.plan(own_text(cluster.options, cql), {}, cluster.catalog);
}

NodeFaults& faults_of(ClusterState& cluster, std::size_t node) {
    cluster.replication.apply_due();  // a new fault must not affect what was due before it
    return cluster.nodes.at(node).faults;
}

}  // namespace

Cluster::Cluster(ClusterOptions options) : state_(std::make_unique<ClusterState>(std::move(options))) {}

Cluster::~Cluster() = default;

const ClusterOptions& Cluster::options() const {
    return state_->options;
}

int Cluster::serve(std::size_t node) {
    return serve_nodes(*state_, node, node + 1);
}

int Cluster::serve_all() {
    return serve_nodes(*state_, 0, size());
}

Result<ResultSet> Cluster::request(std::size_t node, std::string_view cql, cql::Consistency consistency,
                                   std::string_view user) {
    state_->replication.apply_due();
    TRY(const auto plan, state_->plan_on(node, with_own_names(cql), {}));
    TRY(state_->check_guardrails(cql));
    return rows_of(
        coordinate(*state_, *plan, {.node = node, .consistency = consistency, .user = std::string(user)}).answer);
}

bool Cluster::accepts_login(std::string_view user, std::string_view password) const {
    return !options().has_passwords || state_->roles.log_in(user, password).has_value();
}

bool Cluster::allows(std::string_view user, Right right, std::string_view keyspace, std::string_view table) const {
    if (!options().has_authorizer()) return true;
    if (user.empty()) return false;
    const auto actor = state_->actor(user);
    const bool reads = right == Right::select;
    if (const auto found = catalog().table(keyspace, table))
        return (reads ? actor.check_read(*found) : actor.check_write(*found)).has_value();
    return actor.has(reads ? auth::Permission::select : auth::Permission::modify,
                     auth::Resource::table(with_own_names(keyspace), table));
}

bool Cluster::is_member(std::size_t node) const {
    return state_->ring.has(node);
}

void Cluster::join(std::size_t node, Streaming streaming, std::string_view datacenter) {
    join_ring(*state_, node, streaming, datacenter);
}

void Cluster::move(std::size_t node) {
    move_token(*state_, node);
}

void Cluster::decommission(std::size_t node) {
    decommission_node(*state_, node);
}

void Cluster::remove(std::size_t node, Streaming streaming) {
    remove_node(*state_, node, streaming);
}

void Cluster::replace(std::size_t dead, std::size_t spare) {
    replace_node(*state_, dead, spare);
}

void Cluster::cleanup() {
    drop_unowned_partitions(*state_);
}

void Cluster::mark_down(std::size_t node) {
    state_->set_up(node, false);
}

void Cluster::mark_up(std::size_t node) {
    state_->set_up(node, true);
}

void Cluster::miss_writes(std::size_t node, Nanos duration) {
    faults_of(*state_, node).misses_writes = state_->now() + duration;
}

void Cluster::delay_writes(std::size_t node, Nanos delay, Nanos duration) {
    auto& faults = faults_of(*state_, node);
    faults.delays_writes = state_->now() + duration;
    faults.write_delay = delay;
}

void Cluster::miss_reads(std::size_t node, Nanos duration) {
    faults_of(*state_, node).misses_reads = state_->now() + duration;
}

void Cluster::delay_schema(std::size_t node, Nanos delay) {
    auto& faults = faults_of(*state_, node);
    faults.schema_delay = delay;
    faults.older_schemas.clear();
}

void Cluster::time_out_writes(std::size_t count, std::optional<Nanos> applied_after) {
    state_->write_timeouts = {count, applied_after};
}

void Cluster::queue_requests(std::size_t node, Nanos delay) {
    state_->queue_times[node] = delay;
}

void Cluster::set_login_time(Nanos duration) {
    state_->login_time = duration;
}

void Cluster::begin_login_cache() {
    state_->cached_logins = state_->roles;
}

void Cluster::end_login_cache() {
    state_->cached_logins.reset();
}

std::size_t Cluster::delayed_reads() const {
    return state_->delayed_reads;
}

std::size_t Cluster::logins() const {
    return state_->logins;
}

void Cluster::date_by_milliseconds() {
    state_->node_clocks.emplace();
}

void Cluster::set_clock_lead(Nanos lead) {
    state_->clock_lead = lead;
}

void Cluster::spare_record() {
    state_->spares_record = true;
}

void Cluster::refuse_writes(Nanos duration) {
    for (std::size_t node = 0; node < size(); ++node)
        faults_of(*state_, node).refuses_writes = state_->now() + duration;
}

void Cluster::ignore_writes_with(std::string words) {
    state_->ignored_words = std::move(words);
}

void Cluster::delay_reads_with(std::string words, Nanos delay) {
    state_->slow_reads.set(std::move(words), delay);
}

void Cluster::delay_responses_to_writes_with(std::string words, Nanos delay) {
    state_->slow_writes.set(std::move(words), delay);
}

void Cluster::time_out_writes_with(std::string words, std::optional<Nanos> applied_after) {
    state_->timed_out_writes.set(std::move(words), {1, applied_after});
}

void Cluster::refuse_statements_with(std::string words) {
    state_->guardrails.set(std::move(words), {});
}

void Cluster::drop_connections(std::size_t node) {
    ++state_->nodes.at(node).connection_drops;
}

void Cluster::set_time_zone(std::size_t node, Millis ahead) {
    state_->nodes.at(node).zone = ahead;
}

void Cluster::overload(std::size_t node, Nanos duration) {
    faults_of(*state_, node).overloaded = state_->now() + duration;
}

void Cluster::set_hint_delay(std::optional<Nanos> delay) {
    state_->replication.set_hint_delay(delay);
}

void Cluster::lose_view_rows() {
    state_->views_lost_at = options().clock->wall_micros();
}

void Cluster::set_release(std::size_t node, Release release) {
    state_->set_release(node, release);
}

void Cluster::use_latest_defaults() {
    state_->options.has_latest_defaults = true;
}

void Cluster::set_sync_period(std::string period) {
    state_->sync_period = std::move(period);
}

void Cluster::set_build_time(Nanos duration) {
    state_->build_time = duration;
}

void Cluster::heal() {
    for (std::size_t node = 0; node < size(); ++node) faults_of(*state_, node) = {};
    state_->write_timeouts = {};
}

void Cluster::lose_last_writes(Nanos window) {
    state_->replication.apply_due();
    state_->replication.lose_last_writes(window);
}

Snapshot Cluster::snapshot() {
    state_->replication.apply_due();
    ClusterFiles files{state_->catalog, {}, state_->truncated_at, state_->roles, state_->ring};
    for (const auto& node : state_->nodes) files.replicas.push_back(node.replica);
    return std::make_shared<const ClusterFiles>(std::move(files));
}

void Cluster::restore(const Snapshot& snapshot) {
    state_->replication.apply_due();
    for (const auto& table : state_->catalog.user_tables()) state_->replication.forget(table->id);
    for (std::size_t node = 0; node < size(); ++node) state_->nodes[node].replica = snapshot->replicas.at(node);
    state_->truncated_at = snapshot->truncated_at;
    state_->roles = snapshot->roles;
    state_->replace_catalog(snapshot->catalog);
    reload_partitions(*state_, snapshot->ring, {});
}

void Cluster::restore(const Snapshot& snapshot, std::string_view keyspace) {
    state_->replication.apply_due();
    auto catalog = state_->catalog;
    catalog.keyspaces.erase(std::string(keyspace));
    catalog.version = state_->ids.random_uuid();
    if (const auto* saved = snapshot->catalog.keyspace(keyspace)) {
        catalog.keyspaces.emplace(keyspace, *saved);
        for (const auto& [name, table] : saved->tables) {
            state_->replication.forget(table->id);
            for (std::size_t node = 0; node < size(); ++node)
                state_->nodes[node].replica.copy_table(table->id, snapshot->replicas.at(node));
        }
    }
    state_->replace_catalog(std::move(catalog));
    reload_partitions(*state_, snapshot->ring, keyspace);
}

void Cluster::rebuild() {
    restore(std::make_shared<const ClusterFiles>(ClusterFiles{
        state_->initial_catalog(), std::vector<Replica>(size()), {}, state_->initial_roles(), state_->ring}));
    for (auto& node : state_->nodes) node.host_id = state_->ids.random_uuid();
}

void Cluster::repair() {
    state_->replication.apply_due();
    for (const auto& table : state_->catalog.user_tables()) {
        for (const auto& key : state_->all_keys(*table, {})) {
            if (const auto newest = state_->merged_partition(*table, key))
                state_->replication.repair(*table, key, *newest, state_->replicas_of(*table, key.token), std::nullopt);
        }
    }
}

void Cluster::purge() {
    state_->replication.apply_due();
    state_->replication.forget_committed();
    for (auto& node : state_->nodes) node.replica.purge(state_->catalog, options().clock->wall_micros() / 1'000'000);
}

Result<ResultSet> Cluster::execute(std::string_view cql) {
    TRY(const auto plan, plan_now(*state_, cql));
    return plan->select ? read(cql) : rows_of(run_directly(*state_, *plan));
}

Result<ResultSet> Cluster::read(std::string_view cql) {
    TRY(const auto plan, plan_now(*state_, cql));
    DirectAccess replicas(*state_);
    return inspect(*state_, *plan, 0, replicas);
}

Result<ResultSet> Cluster::read_replica(std::size_t node, std::string_view cql) {
    TRY(const auto plan, plan_now(*state_, cql));
    return inspect(*state_, *plan, node, state_->nodes.at(node).replica);
}

const Catalog& Cluster::catalog() const {
    if (options().own_names.empty()) return state_->catalog;
    if (renamed_catalog_.version == state_->catalog.version) return renamed_catalog_;
    renamed_catalog_ = {.keyspaces = {}, .version = state_->catalog.version};
    for (const auto& [name, keyspace] : state_->catalog.keyspaces)
        renamed_catalog_.keyspaces.emplace(name_in_test(options(), name), keyspace);
    return renamed_catalog_;
}

std::string Cluster::with_own_names(std::string_view text) const {
    return own_text(options(), text);
}

std::size_t Cluster::pending_writes() {
    state_->replication.apply_due();
    return state_->replication.pending();
}

void Cluster::observe(Observer observer) {
    report_names_of_test(options(), observer.on_change);
    report_names_of_test(options(), observer.on_read);
    state_->replication.observe(std::move(observer));
}

const std::vector<std::string>& Cluster::unsupported() const {
    return state_->unsupported;
}

}  // namespace penumbra::sim
