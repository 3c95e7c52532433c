#include "proxy/mirror/write_reports.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/client/usage_report.h"
#include "proxy/mirror/write_outcome.h"
#include "proxy/plan/cell_removal.h"
#include "proxy/plan/shape_hash.h"
#include "proxy/request/request_reports.h"
#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

namespace {

/// Adds the row, the statement and its columns. Returns false if the partition is not known.
bool describe_write(const Piece& piece, const PlanPart& part, sync::WriteSample& sample) {
    sample.row = {part.keyspace, part.table};
    if (!append_partition_key(part, piece.values, sample.row.partition_key)) return false;
    for (const auto column : clustering_key(part, piece.values)) sample.row.clustering.push_back(copy_of(column));
    const auto whole = cql::parse(piece.cql());
    for (const auto& statement : whole.parts()) {
        if (shape_hash(statement, part.keyspace) != part.shape) continue;
        sample.statement = cql::shape(statement.range.in(whole.text));
        for (const auto& one : statement.assignments) sample.columns.emplace_back(one.column);
        for (const auto& one : statement.deletions) sample.columns.emplace_back(one.column);
        return true;
    }
    return false;
}

/// Appends the scope, the delay, the table and the key's columns. Without columns it stands for any row.
void write_removal(Writer out, routing::ScopeId scope, std::int32_t delay, const PlanPart& part,
                   std::span<const BytesView> key) {
    out.u32(scope.value());
    out.u32(static_cast<std::uint32_t>(delay));
    out.u32(static_cast<std::uint32_t>(part.cell_removal->partition_columns));
    out.u32(static_cast<std::uint32_t>(key.size()));
    const auto write = [&out](BytesView run) {
        out.u32(static_cast<std::uint32_t>(run.size()));
        out.raw(run);
    };
    write(bytes_of(part.keyspace));
    write(bytes_of(part.table));
    std::ranges::for_each(key, write);
}

Result<BytesView> read_run(Reader& in) {
    TRY(const auto size, in.u32());
    return in.take(size);
}

Status take_removal(Reader& in, sync::CellRemovals& record, std::int64_t now) {
    std::array<std::uint32_t, 4> head{};
    for (auto& number : head) {
        TRY(number, in.u32());
    }
    const routing::ScopeId scope(head[0]);
    const auto due = now + head[1];
    const auto partition_columns = head[2];
    TRY(const auto keyspace, read_run(in));
    TRY(const auto name, read_run(in));
    const sync::CellRemovals::TableName table{text_of(keyspace), text_of(name)};
    std::vector<BytesView> key;
    while (key.size() < head[3]) {
        TRY(key.emplace_back(), read_run(in));
    }
    if (key.empty()) {
        record.add_scan(table, due);
        return ok();
    }
    if (partition_columns > key.size())
        return fail(Errc::malformed, fmt::format("a cell removal has only {} columns of its key", key.size()));
    sync::RowKey row;
    // No cluster has a row with such a key.
    if (!cql::append_partition_key(std::span(key).first(partition_columns), row.partition)) return ok();
    row.token = cql::murmur3_token(row.partition);
    for (const auto column : std::span(key).subspan(partition_columns)) row.clustering.push_back(copy_of(column));
    record.add_row(scope, table, std::move(row), due, now);
    return ok();
}

}  // namespace

void sample_write(ShardServices& shard, const ClientRequest& request, routing::Side primary) {
    auto& samples = *shard.context().write_samples;
    const auto level = request.parameters.consistency;
    // No read has to see a write at ANY.
    if (!samples.is_open() || request.scopes.size() != 1 || level == cql::Consistency::any) return;
    auto& sampler = shard.stats().write_sampler;
    const auto scope = request.scopes.front();
    const auto now = Shard::here().now();
    for (const auto& piece : request.pieces) {
        if (piece.plan->is_counter) return;
        for (const auto& part : piece.plan->parts) {
            const auto key = part.shape + 2 * std::uint64_t{scope.value()} + static_cast<std::uint64_t>(primary);
            if (!sampler.is_due(key, now)) [[likely]]
                continue;
            if (!shard.context().whole_shadows->contains(scope)) continue;
            sync::WriteSample sample{scope, primary, {}, part.shape};
            sample.timestamp =
                oldest_timestamp(*piece.plan, piece.values, std::nullopt).value_or(request.write_timestamp());
            sample.is_on_quorum = cql::is_majority(level) &&
                                  cql::is_majority(level_on(Role::shadow, request, shard.options()).value_or(level));
            sample.taken_at = now;
            sample.may_be_hidden =
                shard.context().client_clocks->may_be_hidden(sample.timestamp, arrival_micros(request, shard));
            if (!describe_write(piece, part, sample) || samples.add(std::move(sample))) {
                sampler.taken(key, now);
            } else {
                sampler.pause(now);
            }
        }
    }
}

void report_inserted_rows(ShardServices& shard, const ClientRequest& request) {
    // The original marker may be later than such an INSERT. Its TTL then still ends the row, but on one cluster only.
    if (request.flags.is_backdated) return;
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto token = part.key_only ? token_of(part, piece.values, shard.scratch()) : std::nullopt;
            if (!token) continue;
            shard.context().key_only_rows->inserted().note(
                sync::InsertedRows::hash_of(part.keyspace, part.table, *token, clustering_key(part, piece.values)));
        }
    }
}

void note_cell_removals(ShardServices& shard, const ClientRequest& request) {
    const auto scopes = pending_scopes(request);
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto delay = part.cell_removal ? part.cell_removal->seconds_until(piece.values) : std::nullopt;
            if (!delay) continue;
            const auto note = [&](std::span<const BytesView> key) {
                for (const auto scope : scopes) {
                    // The default scope has no copy, and so no guessed markers.
                    if (scope != routing::kDefaultScope)
                        write_removal(Writer(shard.stats().cell_removals), scope, *delay, part, key);
                }
            };
            if (!for_each_combination(part.cell_removal->key, piece.values, note)) note({});
        }
    }
}

Status take_cell_removals(BytesView noted, sync::CellRemovals& record) {
    // A write below a quorum needs a moment to reach the other replicas.
    constexpr std::int64_t kSettled = 2;
    const auto now = Shard::here().clock().wall_micros() / 1'000'000 + kSettled;
    for (Reader in(noted); !in.done();) {
        TRY(take_removal(in, record, now));
    }
    return ok();
}

void report_cell_removals(ShardServices& shard) {
    auto& noted = shard.stats().cell_removals;
    // A follower's go to the leader: see ShareUse.
    if (noted.empty() || (shard.fleet() && !shard.fleet()->leads)) return;
    const auto taken = take_cell_removals(noted, *shard.context().cell_removals);
    ASSERT(taken.has_value());
    noted.clear();
}

void report_shadow_refusal(ShardServices& shard, const ClientRequest& request, routing::Side shadow,
                           Incident::Kind kind, const std::string& message) {
    std::string shapes;
    for (const auto& piece : request.pieces) {
        const auto shape = cql::shape(piece.cql());
        if (shapes.find(shape) != std::string::npos) continue;  // a batch often repeats one statement
        if (!shapes.empty()) shapes += "; ";
        shapes += shape;
    }
    const Plan* reported = nullptr;
    for (const auto& piece : request.pieces) {
        if (std::exchange(reported, piece.plan.get()) == piece.plan.get()) continue;
        report_refusal(*shard.context().usage, *piece.plan,
                       {kind, shadow, 0, {}, shapes, message, Shard::here().now()});
    }
    if (kind == Incident::Kind::forbidden) return;
    shard.context().refused_texts->add(pending_scopes(request), shadow, shapes, message,
                                       Shard::here().clock().wall_micros());
}

}  // namespace penumbra::proxy
