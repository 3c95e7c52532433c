#include "control/checks/preflight.h"

#include <algorithm>
#include <iterator>
#include <set>

#include <fmt/format.h>

#include "base/enum_names.h"
#include "control/checks/cluster_advice.h"
#include "control/checks/distance.h"
#include "control/checks/missing_grants.h"
#include "control/checks/others_rows.h"
#include "control/checks/role_grants.h"
#include "control/checks/schema_notes.h"
#include "control/checks/server_versions.h"
#include "control/model/listing.h"
#include "control/model/scope_tables.h"
#include "control/model/unmeasured.h"
#include "control/readiness/readiness.h"
#include "control/tenants/column_advice.h"
#include "cql/names/renamed_text.h"
#include "cql/protocol/error_message.h"
#include "routing/own_tables.h"
#include "runtime/open_files.h"
#include "sync/reconcile/fragment_reader.h"

namespace penumbra::control {

namespace {

/// A quarter of them is kept for the clusters and the journal; see ClientFiles.
constexpr std::size_t kFewOpenFiles = 4096;

std::string some_of(const std::vector<std::string>& names) {
    return first_names(names, 3);
}

std::string gibibytes(std::uint64_t bytes) {
    return fmt::format("{:.1f} GiB", static_cast<double>(bytes) / (1ULL << 30));
}

Finding about_cluster(std::string about, const ClusterStatus& status, const std::string& problem) {
    if (!problem.empty()) return {std::move(about), Verdict::problem, problem};
    return {std::move(about), status.nodes_up < status.nodes ? Verdict::advice : Verdict::good,
            fmt::format("{}, version {}, {} of {} nodes up", status.name,
                        status.scylla_version.empty() ? status.release_version : status.scylla_version, status.nodes_up,
                        status.nodes)};
}

Finding about_gate(std::string about, const GateResult& gate) {
    return {std::move(about), gate.passed ? Verdict::good : Verdict::problem, gate.detail};
}

/// A rule that is set before the copy saves a second one.
Finding about_hidden_ttls(const Tables& tables, const ClusterView& source, const sync::Evidence& evidence) {
    const auto schema = source.schema();
    const auto release = source.status().release_version;
    const auto is_read = [&](const cql::Table& table) {
        if (!evidence.probes_ttls || !schema) return false;
        return schema->is_scylla() ? sync::shows_fragments(schema, table) : !release.starts_with("3.");
    };
    std::vector<std::string> names;
    for (const auto* table : tables) {
        if (table->is_counter || is_read(*table) || evidence.ttl_rules->find(table->keyspace, table->name)) continue;
        const auto is_hidden = [](const cql::ColumnDef& column) { return column.type->is_multi_cell(); };
        const bool has_only_keys = table->columns.size() == table->partition_key().size() + table->clustering().size();
        if (has_only_keys || std::ranges::any_of(table->columns, is_hidden)) names.push_back(table->cql_name());
    }
    if (names.empty()) return {"ttls", Verdict::good, "no table is known to require a rule in collection-ttl"};
    return {"ttls", Verdict::advice,
            fmt::format("Penumbra may not be able to read the TTLs of collection elements and of rows without cells in "
                        "{}. Before the copy, set collection-ttl to TABLE=none, TABLE=row or TABLE=DURATION",
                        first_items(names))};
}

Finding about_disk(const storage::DiskRoom::Look& disk, std::uint64_t journal, std::uint64_t quota) {
    const auto verdict = disk.low ? Verdict::problem : disk.free + journal < quota ? Verdict::advice : Verdict::good;
    return {
        "disk", verdict,
        fmt::format("{} free for the journal, whose quota is {}", gibibytes(disk.free + journal), gibibytes(quota))};
}

Finding about_open_files(std::size_t limit) {
    return {"open_files", limit < kFewOpenFiles ? Verdict::advice : Verdict::good,
            fmt::format("the limit is {}, which is enough for {} clients", limit, limit - limit / 4)};
}

Finding about_keyspace_map(const cql::KeyspaceMap& map, const cql::Schema& source) {
    for (const auto& [name, there] : map.pairs()) {
        if (source.has_keyspace(there) && !map.to_target()(there)) {
            return {"keyspace_map", Verdict::problem,
                    fmt::format("{0} is {1} on the target, so the source's {1} has no name there. Add {1} to "
                                "map-keyspace",
                                name, there)};
        }
    }
    for (const auto& [name, there] : map.pairs()) {
        if (!source.has_keyspace(name))
            return {"keyspace_map", Verdict::advice, fmt::format("the source has no keyspace {}; case matters", name)};
    }
    return {"keyspace_map", Verdict::good, map.text()};
}

/// The tables and types of a cluster that Penumbra cannot read, whether they move or not.
std::vector<std::string> unreadable_objects(const cql::Schema& schema) {
    std::vector<std::string> problems;
    for (const auto* table : schema.tables()) {
        if (!table->unreadable.empty() && !routing::belongs_to_server(schema, *table))
            problems.push_back(table->unreadable);
    }
    for (const auto& [keyspace, replication] : schema.keyspaces()) {
        for (const auto& type : schema.udts(keyspace)) {
            if (auto problem = cql::type_problem(*type); !problem.empty()) problems.push_back(std::move(problem));
        }
    }
    return problems;
}

/// The tables that an operator means to move, and the others of the source.
struct Moving {
    std::vector<const cql::Table*> now, later;
    std::vector<cql::Function> functions;
};

Moving moving_tables(const cql::Schema& schema, const Migrations& migrations, const CoordinatorOptions& options) {
    std::set<std::string> claimed;
    for (const auto& [id, migration] : migrations) {
        if (migration.phase == routing::Phase::target_only) continue;
        auto tables = tables_of(schema, migration.scope, options.tenant_column);
        claimed.insert(tables.moved.begin(), tables.moved.end());
    }
    // Without any migration it is as if one of everything began now.
    const bool all = claimed.empty() || options.default_phase != routing::Phase::source_only;
    Moving moving;
    moving.functions = schema.functions();
    for (const auto* table : schema.tables()) {
        if (!routing::is_application_table(schema, *table)) continue;
        (all || claimed.contains(table->cql_name()) ? moving.now : moving.later).push_back(table);
    }
    return moving;
}

/// What came of asking for a row of each table that the cluster has.
struct Reading {
    std::size_t read = 0, unseen = 0;
    Error why_unseen{Errc::timeout, "no time was left"};
    std::vector<std::string> refused;
    bool unauthorized = false;  ///< one was refused for want of a right
};

Task<Reading> read_each(ClusterView* cluster, const std::vector<const cql::Table*>* tables, Deadline by) {
    Reading reading;
    const auto there = cluster->schema();
    for (const auto* table : *tables) {
        if (!there || !there->table(table->keyspace, table->name)) continue;
        if (by.passed(Shard::here().clock().now())) {
            ++reading.unseen;
            continue;
        }
        RowQuestion question;
        question.keyspace = table->keyspace;
        question.table = table->name;
        const auto found = co_await cluster->find_row(std::move(question), by);
        if (found) {
            ++reading.read;
        } else if (may_answer_later(found.error())) {
            ++reading.unseen;
            reading.why_unseen = found.error();
        } else {
            const auto& error = found.error();
            reading.unauthorized |= cql::has_code(error, cql::ErrorCode::unauthorized);
            reading.refused.push_back(fmt::format("{}: {}", table->cql_name(), error.what));
        }
    }
    co_return reading;
}

/// Whole: they are there to be pasted into cqlsh.
std::string to_text(const std::vector<std::string>& grants, const ClusterView& cluster) {
    const auto map = cluster.status().keyspace_map;
    std::string out;
    for (const auto& grant : grants) out += (out.empty() ? "" : " ") + cql::for_operator(grant, map.get()) + ";";
    return out;
}

std::string all_tables(std::size_t count) {
    return count == 1 ? "1 table" : fmt::format("all {} tables", count);
}

/// Whether our login may do there what a move needs. Nothing is written to find out: the cluster lists its rights.
/// `moving` is the caller's until the answer.
Task<Finding> about_rights(std::string about, ClusterView* cluster, const Moving* moving, Deadline by) {
    const auto rows = co_await read_each(cluster, &moving->now, by);
    const auto own = co_await cluster->rights(by);
    const auto there = cluster->schema();
    std::vector<std::string> missing, later;
    if (own && there) {
        const auto topology = cluster->status().topology;
        missing = missing_required_grants(own.value(), *there, moving->now, moving->functions,
                                          topology && topology->has_client_routes);
        later = missing_grants(own.value(), *there, moving->later);
        // One paste gives everything. Alone, these rights are only advice.
        auto& list = missing.empty() ? later : missing;
        for (auto& grant : missing_optional_grants(own.value(), *there)) {
            if (std::ranges::find(list, grant) == list.end()) list.push_back(std::move(grant));
        }
    }
    if (!missing.empty()) {
        auto said = fmt::format("the user {} lacks permissions that a migration requires. Run as an administrator: {}",
                                own.value().user, to_text(missing, *cluster));
        if (!rows.refused.empty() && !rows.unauthorized) said += " Also refused: " + some_of(rows.refused);
        co_return Finding{std::move(about), Verdict::problem, std::move(said)};
    }
    if (!rows.refused.empty()) co_return Finding{std::move(about), Verdict::problem, some_of(rows.refused)};
    if (rows.unseen > 0) {
        co_return Finding{
            std::move(about), Verdict::advice,
            without_answer(fmt::format("{} of {} tables", rows.unseen, rows.read + rows.unseen), rows.why_unseen)};
    }
    if (!own) {
        if (may_answer_later(own.error()))
            co_return Finding{std::move(about), Verdict::advice, without_answer("the permissions", own.error())};
        co_return Finding{std::move(about), Verdict::advice,
                          fmt::format("{} can be read; other permissions could not be checked: {}",
                                      all_tables(rows.read), own.error().what)};
    }
    if (!later.empty()) {
        co_return Finding{
            std::move(about), Verdict::advice,
            fmt::format("sufficient for the existing migrations. For other tables, new keyspaces, `rehearse`, "
                        "and the checks of guardrails and stale peers, the user {} needs: {}",
                        own.value().user, to_text(later, *cluster))};
    }
    if (rows.read == 0) co_return Finding{std::move(about), Verdict::good, "the user can create the tables"};
    co_return Finding{std::move(about), Verdict::good,
                      all_tables(rows.read) + " can be read and written, and the schema can be changed"};
}

}  // namespace

ENUM_NAMES(Verdict, good, advice, problem);
std::string_view to_string(Verdict verdict) {
    return enum_name(verdict);
}

std::vector<std::string> unclaimed_tables(const cql::Schema& source, const Migrations& migrations,
                                          const routing::TenantColumns& tenant_column) {
    std::set<std::string> claimed;
    for (const auto& [id, migration] : migrations) {
        auto tables = tables_of(source, migration.scope, tenant_column);
        claimed.insert(tables.moved.begin(), tables.moved.end());
    }
    auto all = tables_of(source, routing::Scope(), tenant_column).moved;
    std::erase_if(all, [&](const std::string& table) { return claimed.contains(table); });
    return all;
}

Finding about_statements(std::vector<proxy::RefusedText> refused, routing::Side next_primary, const GateResult& gate) {
    // The gate knows whether the limit behind a refusal still holds.
    if (gate.passed || is_unmeasured(gate))
        std::erase_if(refused, [&](const auto& one) { return one.by == next_primary && is_about_limit(one.error); });
    if (refused.empty() && !gate.passed) return about_gate("statements", gate);
    if (refused.empty()) return {"statements", Verdict::good, "no statement was seen that only one cluster accepts"};
    std::vector<std::string> said;
    said.reserve(refused.size());
    for (const auto& one : refused)
        said.push_back(fmt::format("the {} refuses `{}` ({})", routing::to_string(one.by), one.shape, one.error));
    return {"statements", Verdict::problem,
            "applications would get errors after a switch: " + some_of(said) +
                (gate.passed || is_unmeasured(gate) ? "" : ". " + gate.detail)};
}

Task<std::vector<Finding>> Preflight::advise_on_clusters() {
    std::vector<Finding> findings;
    const auto advise = [&findings](std::string about, const std::vector<std::string>& texts) {
        if (texts.empty()) return;
        findings.push_back({std::move(about), Verdict::advice, fmt::to_string(fmt::join(texts, ". Also, "))});
    };
    for (const auto side : routing::kSides) {
        const auto& cluster = side == routing::Side::source ? surroundings_.source : surroundings_.target;
        auto status = cluster.status();
        if (!status.topology || !cluster.is_up()) continue;
        if (const auto schema = cluster.schema())
            advise(fmt::format("{}_unreadable", routing::to_string(side)), unreadable_objects(*schema));
        // The cluster's own line reports the control connection.
        std::erase_if(status.down, [](const auto& one) { return one.is_control_connection; });
        advise(fmt::format("{}_nodes", routing::to_string(side)), node_advice(side, *status.topology, status.down));
    }
    const auto source = surroundings_.source.schema();
    const auto target = surroundings_.target.schema();
    if (!source || !target || !surroundings_.source.is_up() || !surroundings_.target.is_up()) co_return findings;
    // In another phase, rows outside migrations reach the target too, so they tell nothing about their owner.
    const auto sessions = options_.default_phase == routing::Phase::source_only ? surroundings_.sessions : Sessions();
    const auto by = Deadline::in(Shard::here().clock(), options_.probe_timeout);
    const auto held = co_await others_tables(sessions, &book_, options_.tenant_column, target, by);
    advise("target_contents", held ? target_advice(*source, held.value())
                                   : std::vector{without_answer("other people's rows on the target", held.error())});
    co_return findings;
}

Task<std::vector<Finding>> Preflight::run(std::optional<routing::Side> retired) {
    // As if a migration of everything began now.
    const Move begin{routing::Phase::source_only, routing::Phase::shadow_async};
    const auto facts = co_await facts_.gather(Migration(), begin);
    std::vector<Finding> findings;
    findings.push_back(about_cluster("source", surroundings_.source.status(), facts.source.problem));
    findings.push_back(about_cluster("target", surroundings_.target.status(), facts.target.problem));
    if (retired) {
        auto& finding = findings[static_cast<std::size_t>(*retired)];
        finding = {finding.about, Verdict::good, "retired: it is not checked"};
        findings.push_back(about_disk(watch_.disk(), surroundings_.owed.bytes(), options_.journal_quota));
        findings.push_back(about_open_files(raise_open_files()));
        co_return findings;
    }
    findings.push_back(about_gate("schemas", check(MoveGate::schemas_agree, begin, facts)));
    findings.push_back(about_gate("clocks", check(MoveGate::clocks_agree, begin, facts)));
    if (facts.both_answer()) {
        const Distance distance{surroundings_.source.status().round_trip, surroundings_.target.status().round_trip};
        findings.push_back({"distance", distance.is_far() ? Verdict::advice : Verdict::good, distance.describe()});
    }
    const auto by = Deadline::in(Shard::here().clock(), options_.look_timeout);
    const auto tables = surroundings_.source.schema();
    if (const auto map = surroundings_.target.status().keyspace_map; map && tables)
        findings.push_back(about_keyspace_map(*map, *tables));
    const auto moving = tables ? moving_tables(*tables, book_.all(), options_) : Moving();
    for (const auto side : routing::kSides) {
        if (!facts.cluster(side).problem.empty()) continue;
        auto* cluster = &surroundings_.cluster(side);
        const auto there = cluster->schema();
        const auto versions = co_await cluster->versions(by);
        findings.push_back(
            about_versions(fmt::format("{}_version", routing::to_string(side)), there && there->is_scylla(), versions));
        auto rights = co_await about_rights(fmt::format("{}_rights", routing::to_string(side)), cluster, &moving, by);
        findings.push_back(std::move(rights));
        const auto own = co_await cluster->rights(by);
        if (auto advice = own && there ? role_grant_advice(own.value(), *there) : std::string(); !advice.empty())
            findings.push_back({fmt::format("{}_roles", routing::to_string(side)), Verdict::advice, std::move(advice)});
    }
    findings.push_back(about_disk(watch_.disk(), surroundings_.owed.bytes(), options_.journal_quota));
    findings.push_back(about_open_files(raise_open_files()));
    if (const auto& open = book_.service.unconfirmed; !open.empty()) {
        findings.push_back(
            {"restore", Verdict::problem,
             fmt::format("the state was restored or has replaced a lost one, and rows outside migrations in {} are not "
                         "served: they may have moved "
                         "to the target. Create a migration for each tenant that has, or one with "
                         "--rest, and name its phase with `penumbra switch NAME --to PHASE --force --reason TEXT`. "
                         "If everything else had a phase other than source_only, start with --phase",
                         open.contains("") ? "all keyspaces" : some_of({open.begin(), open.end()}))});
    }
    for (const auto& closed : book_.service.unready) findings.push_back({"closed_table", Verdict::problem, closed.why});

    auto refused = surroundings_.data_plane.refused_texts(routing::kDefaultScope);
    for (const auto& [id, migration] : book_.all()) {
        auto its = surroundings_.data_plane.refused_texts(id);
        std::ranges::move(its, std::back_inserter(refused));
    }
    const auto next_primary = routing::other(routing::primary_of(options_.default_phase));
    const auto ready = co_await facts_.decide_readiness(next_primary, moving.now, facts.both_answer());
    findings.push_back(about_statements(std::move(refused), next_primary,
                                        *std::ranges::find(ready, MoveGate::statements_ready, &GateResult::gate)));
    if (auto clocks = surroundings_.readiness ? surroundings_.readiness->client_clocks() : ""; !clocks.empty())
        findings.push_back({"client_clocks", Verdict::advice, std::move(clocks)});
    findings.push_back(about_gate("users", *std::ranges::find(ready, MoveGate::users_ready, &GateResult::gate)));
    if (surroundings_.readiness && facts.both_answer()) {
        const auto rights = surroundings_.readiness->rights().compare(next_primary, {});
        if (rights && !rights->advice.empty()) findings.push_back({"access", Verdict::advice, rights->advice});
        const auto soon = Deadline::in(Shard::here().clock(), options_.probe_timeout);
        const auto limits =
            co_await surroundings_.readiness->compare_limits(next_primary, used_names(moving.now), soon);
        if (!limits) {
            findings.push_back({"limits", Verdict::advice, without_answer("the servers' settings", limits.error())});
        } else if (!limits.value().empty()) {
            findings.push_back({"limits", Verdict::advice,
                                fmt::format("the {} is stricter: {}", routing::to_string(next_primary),
                                            fmt::join(limits.value(), "; "))});
        }
    }
    std::ranges::move(schema_findings(adjuster_, moving.now), std::back_inserter(findings));
    if (const auto target = surroundings_.target.schema()) {
        findings.push_back(about_gate("tombstones", tombstones_gate(moving.now, *target)));
        if (findings.back().verdict == Verdict::good && !short_gc_grace(moving.now, *target).empty())
            findings.back().verdict = Verdict::advice;
    }
    findings.push_back(about_hidden_ttls(moving.now, surroundings_.source, surroundings_.evidence));
    const auto clients = co_await facts_.clients().read(Nanos(0), options_.probe_timeout);
    const auto unexpected = unexpected_clients(clients, options_.expected_clients);
    findings.push_back({"other_clients", Verdict::good, clients_gate({}).detail});
    if (const auto slow = std::ranges::find(clients, true, &cluster::OtherClients::is_slow);
        slow != clients.end() && facts.both_answer()) {
        findings.back().verdict = Verdict::advice;
        findings.back().detail = without_answer("the connected clients", {Errc::timeout, slow->problem});
    } else if (!unexpected.empty()) {
        findings.back().verdict = Verdict::advice;
        findings.back().detail = fmt::format(
            "clients that bypass Penumbra: {}. Before a switch, point writers at Penumbra, and add the others to "
            "expected-clients",
            first_items(unexpected));
    }
    // The read of the clients has dialled every node.
    auto advice_on_clusters = co_await advise_on_clusters();
    std::ranges::move(advice_on_clusters, std::back_inserter(findings));
    if (tables && facts.source.problem.empty()) {
        const auto soon = Deadline::in(Shard::here().clock(), options_.probe_timeout);
        const auto samples = co_await sample_keys(&surroundings_.source, tables.get(), soon);
        const auto advice = advise_tenant_columns(*tables, samples, options_.tenant_column);
        findings.push_back({"tenant_column", advice.empty() ? Verdict::good : Verdict::advice,
                            advice.empty() ? "no table appears to need a different tenant column"
                                           : fmt::to_string(fmt::join(advice, ". "))});
    }
    if (const auto schema = surroundings_.source.schema()) {
        const auto left = unclaimed_tables(*schema, book_.all(), options_.tenant_column);
        findings.push_back(left.empty() ? Finding{"tables", Verdict::good, "every table is in the scope of a migration"}
                                        : Finding{"tables", Verdict::advice, "not in any migration: " + some_of(left)});
    }
    co_return findings;
}

}  // namespace penumbra::control
