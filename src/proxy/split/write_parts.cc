#include "proxy/split/write_parts.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

using routing::Phase;
using routing::Side;

namespace {

std::string qualified_name(const PlanPart& part) {
    return cql::quote_identifier(part.keyspace) + "." + cql::quote_identifier(part.table);
}

/// The route of one statement over rows of several scopes. The target receives it once, and before the
/// acknowledgement if the target is the primary of any row.
Routed common_route(std::span<const routing::Route> routes) {
    const auto latest = std::ranges::max(routes, {}, &routing::Route::phase).phase;
    Routed common{latest, {}};
    for (const auto& [scope, phase] : routes) {
        if (!routing::is_shadowed(phase) || routing::primary_of(phase) != routing::primary_of(latest)) continue;
        common.phase = std::min(latest, Phase::target_primary);
        common.scopes.push_back(scope);
    }
    return common;
}

}  // namespace

Task<Status> WriteParts::divide() {
    if (request_.frame.header.opcode == cql::Opcode::batch) type_ = request_.batch_type;
    for (const auto& piece : request_.pieces) {
        const auto whole = piece.parse();
        const bool is_batch = whole.kind == cql::StatementKind::batch;
        if (whole.parts().size() != piece.plan->parts.size() || (is_batch && !whole.complete))
            co_return fail(Errc::unsupported, "the proxy cannot parse it. Send one statement for each tenant");
        CO_TRY(const auto binder, Binder::make(whole, piece.values));
        if (is_batch) {
            if (whole.batch_type == cql::BatchKind::logged) type_ = cql::BatchType::logged;
            CO_TRY(const auto timestamp, binder.integer(whole.with.timestamp));
            timestamp_ = timestamp.value_or(timestamp_);
        }
        if (piece.plan->is_counter) type_ = cql::BatchType::counter;
        is_repeatable_ &= piece.plan->mirroring != Mirroring::resync && !piece.plan->is_counter;
        for (std::size_t i = 0; i < whole.parts().size(); ++i) {
            const Child child{whole.parts()[i], piece.plan->parts[i], binder, piece.values};
            AWAIT_OK(add(&child));
        }
    }
    for (auto& part : parts_) part.bypasses_source &= !repeats_statement_ && is_primary(Side::source);
    co_return ok();
}

Task<Status> WriteParts::add(const Child* child) {
    const auto& routes = *child->plan.routes;
    auto tenants = routes.depends_on_tenant() ? named_tenants(child->plan, child->values) : Tenants();
    if (!tenants) tenants = co_await evaluate_tenants(child);
    if (!tenants && routes.tenant_column()->kind != cql::ColumnKind::partition_key) {
        AWAIT_VALUE(tenants, read_tenants(child));
    }
    if (!tenants) co_return add_without_tenant(*child);

    std::vector<routing::Route> touched;
    std::map<routing::ScopeId, std::vector<cql::CellView>> by_scope;
    for (const auto tenant : *tenants) {
        const auto& route = routes.of_tenant(tenant);
        if (!by_scope.contains(route.scope)) touched.push_back(route);
        by_scope[route.scope].emplace_back(storage_.emplace_back(copy_of(tenant)));
    }
    if (touched.empty()) touched.push_back(routes.others());
    if (touched.size() > 1 && in_term(child->statement, routes.tenant_column()->name)) {
        for (const auto& route : touched) add_to(common_route({&route, 1}), *child, by_scope[route.scope]);
        co_return ok();
    }
    add_to(common_route(touched), *child);
    const auto on_source = [](const routing::Route& route) { return routing::primary_of(route.phase) == Side::source; };
    if (std::ranges::any_of(touched, on_source) && !std::ranges::all_of(touched, on_source)) {
        repeats_statement_ = true;
        add_to({}, *child);
    }
    co_return ok();
}

Status WriteParts::add_without_tenant(const Child& child) {
    const auto& routes = *child.plan.routes;
    if (routing::share_primary(routes.phases())) {
        add_to(common_route(routes.all()), child).by_resync = true;
        return ok();
    }
    const auto& column = *routes.tenant_column();
    if (column.kind == cql::ColumnKind::partition_key) {
        return fail(Errc::unsupported,
                    fmt::format("its tenant is unknown. Give {} as a literal or a bound value", column.name));
    }
    // The row has no tenant yet, and may get one on either cluster.
    repeats_statement_ = true;
    add_to({}, child);
    if (!child.statement.conditional()) add_to(common_route(routes.all()), child);
    return ok();
}

WritePart& WriteParts::add_to(const Routed& route, const Child& child, const std::vector<cql::CellView>& tenants) {
    std::vector<Binder::Edit> edits{{child.statement.table.range, {qualified_name(child.plan), {}}}};
    if (!tenants.empty()) {
        const auto* list = in_term(child.statement, child.plan.routes->tenant_column()->name);
        edits.push_back(
            {list->range, {fmt::format("({})", fmt::join(std::string(tenants.size(), '?'), ", ")), tenants}});
    }
    const auto known = std::ranges::find(parts_, route, &WritePart::route);
    auto& part = known != parts_.end() ? *known : parts_.emplace_back(WritePart{route});
    const auto on_source = request_.shard.context().cluster(Side::source).schema();
    part.bypasses_source |= routing::primary_of(route.phase) == Side::target && on_source &&
                            on_source->table(child.plan.keyspace, child.plan.table) == nullptr;
    const auto* table = request_.pieces.front().plan->table_of(child.plan);
    if (table) part.tables.insert(table);
    auto guard =
        is_repeatable_ && table ? guard_lists(child.statement, *table, child.binder, edits, storage_) : std::nullopt;
    is_repeatable_ = guard.has_value();
    if (guard) part.guards.push_back(std::move(*guard));
    part.statements.push_back(child.binder.bind(child.statement.range, std::move(edits)));
    return part;
}

Task<Result<Tenants>> WriteParts::select(Side side, cluster::LoginPtr login, cql::BoundText query) {
    std::vector<cql::Cell> values;
    values.reserve(query.values.size());
    for (const auto& value : query.values)
        values.push_back(value.has_value() ? cql::Cell(copy_of(value.bytes())) : cql::Cell());
    cluster::QueryOptions options;
    options.by = request_.by();
    options.datacenter = request_.client->datacenter(side);
    const auto session = request_.shard.context().cluster(side).session(std::move(login));
    AWAIT_VALUE(const auto rows, session->execute(std::move(query.text), std::move(values), options));
    Tenants tenants;
    for (std::size_t row = 0; row < rows.size(); ++row)
        tenants.emplace_back(storage_.emplace_back(copy_of(rows.cell(row, 0).bytes())));
    co_return tenants;
}

Task<std::optional<Tenants>> WriteParts::evaluate_tenants(const Child* child) {
    const auto& column = *child->plan.routes->tenant_column();
    std::span<const cql::Term> terms;
    if (const auto* one = child->statement.value_of(column.name)) {
        terms = {one, 1};
    } else if (const auto* list = in_term(child->statement, column.name)) {
        terms = list->elements;
    }
    Tenants tenants;
    for (const auto& term : terms) {
        auto query = child->binder.bind(term.range);
        query.text =
            fmt::format("SELECT ({})({}) FROM system.local WHERE key = 'local'", cql::to_cql(*column.type), query.text);
        // The expression may call a function, which requires the client's permission.
        const auto& client = request_.client->identity();
        auto value = co_await select(Side::source, client.login(Side::source, Role::primary), query);
        // Servers differ in what they can select. ScyllaDB before 5.4 selects no constants.
        if (!value) value = co_await select(Side::target, client.login(Side::target, Role::primary), query);
        if (!value || value.value().size() != 1) co_return std::nullopt;  // the caller refuses or resyncs
        tenants.push_back(value.value().front());
    }
    if (tenants.empty()) co_return std::nullopt;
    co_return tenants;
}

Task<Result<std::optional<Tenants>>> WriteParts::read_tenants(const Child* child) {
    const auto& where = child->statement.where;
    const auto& routes = *child->plan.routes;
    if (where.empty() || !child->statement.row_understood) co_return std::nullopt;
    auto query = child->binder.bind({where.front().range.begin, where.back().range.end});
    query.text = fmt::format("SELECT {} FROM {} WHERE {}", cql::quote_identifier(routes.tenant_column()->name),
                             qualified_name(child->plan), query.text);
    Tenants tenants;
    for (const auto side : routing::kSides) {
        if (std::ranges::count(routes.phases(), side, routing::primary_of) == 0) continue;
        // A client that may only write has no SELECT. The result only routes its write.
        AWAIT_VALUE(const auto found, select(side, nullptr, query));
        std::ranges::copy_if(found, std::back_inserter(tenants), [&](BytesView tenant) {
            return !tenant.empty() && routing::primary_of(routes.of_tenant(tenant).phase) == side;
        });
    }
    if (tenants.empty()) co_return std::nullopt;
    co_return tenants;
}

bool WriteParts::is_primary(Side side) const {
    return std::ranges::any_of(parts_,
                               [side](const WritePart& part) { return routing::primary_of(part.route.phase) == side; });
}

Bytes WriteParts::frame_without_bypasses() const {
    if (std::ranges::none_of(parts_, &WritePart::bypasses_source)) return {};
    std::vector<cql::BoundText> statements;
    for (const auto& part : parts_) {
        if (!part.bypasses_source) statements.insert(statements.end(), part.statements.begin(), part.statements.end());
    }
    return encode(statements);
}

Bytes WriteParts::frame_for(Side side, std::vector<sync::GuardedWrite>& list_writes) const {
    std::vector<cql::BoundText> statements;
    for (const auto& part : parts_) {
        if (routing::primary_of(part.route.phase) != side &&
            (!routing::is_shadowed(part.route.phase) || part.by_resync || part.bypasses_source))
            continue;
        for (std::size_t i = 0; i < part.guards.size(); ++i) {
            statements.push_back(part.guards[i].repeatable);
            std::vector<Bytes> probes;
            for (const auto& probe : part.guards[i].probes)
                cql::encode_query(probes.emplace_back(), {}, probe.text,
                                  {.consistency = cql::Consistency::local_quorum, .values = probe.values});
            if (!probes.empty())
                list_writes.push_back({side == Side::source, std::move(probes), encode({part.statements[i]})});
        }
    }
    return encode(statements);
}

Bytes WriteParts::encode(const std::vector<cql::BoundText>& statements) const {
    auto parameters = request_.common_parameters();
    parameters.timestamp = timestamp_;
    const cql::RequestHead head{.version = request_.frame.version()};
    Bytes frame;
    if (statements.size() == 1) {
        parameters.values = statements.front().values;
        cql::encode_query(frame, head, statements.front().text, parameters);
        return frame;
    }
    std::vector<cql::BatchStatement> children;
    children.reserve(statements.size());
    for (const auto& statement : statements) children.push_back({statement.text, {}, statement.values});
    cql::encode_batch(frame, head, type_, children, parameters);
    return frame;
}

}  // namespace penumbra::proxy
