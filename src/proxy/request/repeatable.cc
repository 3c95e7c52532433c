#include "proxy/request/repeatable.h"

#include <algorithm>

#include "base/inject.h"

namespace penumbra::proxy {

namespace {

/// A trigger or a change log sees each execution. Accord and a strongly consistent keyspace ignore the client's
/// timestamp.
bool counts_executions(const cql::Schema& schema, const cql::Table& table) {
    const auto is_set = [&table](const std::string& option, std::string_view off) {
        const auto found = table.options.find(option);
        return found != table.options.end() && found->second.find(off) == std::string::npos;
    };
    return !table.triggers.empty() || table.has_cdc_log || is_set("cdc", "false") ||
           is_set("transactional_mode", "off") || schema.keyspace_options(table.keyspace).contains("consistency");
}

/// A TTL runs from the execution, so a late copy of a short-lived write could bring back a row that has expired.
bool may_expire_within(Nanos time, const cql::Statement& statement, const cql::Table& table, const ValueFinder& finder,
                       const cql::ValuesView& values) {
    if (statement.kind == cql::StatementKind::delete_) return false;
    auto ttl = table.default_ttl;
    if (statement.with.ttl) {
        const auto source = finder.term(statement.with.ttl, *cql::scalar(cql::TypeKind::int_), "[ttl]");
        if (!source) return true;
        if (const auto bound = source->in(values)) {
            const auto seconds = Reader(*bound).i32();
            if (!seconds) return true;
            ttl = seconds.value();
        }
    }
    return ttl > 0 && Seconds(ttl) <= time;
}

bool is_repeatable_write(const Piece& piece, const cql::Schema& schema, Nanos late_window) {
    const auto& plan = *piece.plan;
    if (plan.kind != Plan::Kind::write || plan.mirroring != Mirroring::exact || plan.unknown_table ||
        plan.is_transaction || (!plan.json.empty() && binds_server_time(plan, piece.values)))
        return false;
    const auto whole = piece.parse();
    const auto statements = whole.parts();
    if (statements.size() != plan.parts.size()) return false;
    const ValueFinder finder(whole, plan.repeated_names.get());
    for (std::size_t i = 0; i < statements.size(); ++i) {
        const auto* table = schema.table(plan.parts[i].keyspace, plan.parts[i].table);
        if (!table || counts_executions(schema, *table) ||
            may_expire_within(late_window, statements[i], *table, finder, piece.values))
            return false;
    }
    return true;
}

}  // namespace

bool is_repeatable(const ClientRequest& request, const ShardServices& shard, routing::Side side) {
    if (request.is_prepare() || INJECT("proxy.repeat_any_request")) return true;
    if (request.traits.has_unparsed_piece || cql::is_serial(request.parameters.consistency)) return false;
    if (request.is_read()) return true;
    const auto schema = shard.context().cluster(side).schema();
    if (!request.is_write() || !schema || (!request.parameters.timestamp && !request.timestamp)) return false;
    const auto late_window = shard.context().follow_ups->window();
    return std::ranges::all_of(request.pieces,
                               [&](const Piece& piece) { return is_repeatable_write(piece, *schema, late_window); });
}

}  // namespace penumbra::proxy
