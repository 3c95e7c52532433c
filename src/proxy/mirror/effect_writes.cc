#include "proxy/mirror/effect_writes.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "cql/language/lexer.h"
#include "proxy/mirror/listed_partitions.h"
#include "proxy/plan/binder.h"

namespace penumbra::proxy {

namespace {

/// Empty if the statement has no condition. IF is a reserved word.
cql::TextRange condition_range(const cql::Statement& statement) {
    if (statement.condition == cql::Condition::none) return {};
    const auto text = statement.range.in(statement.text);
    cql::Lexer lexer(text);
    auto token = lexer.next();
    while (token.kind != cql::TokenKind::end && !cql::is_word(text, token, "if")) token = lexer.next();
    const auto begin = statement.range.begin + token.range.begin;
    if (statement.condition != cql::Condition::if_not_exists) return {begin, statement.range.end};
    lexer.next();
    return {begin, statement.range.begin + lexer.next().range.end};  // USING may follow
}

Bytes effect_frame(const cql::BoundText& statement, std::int64_t timestamp) {
    Bytes frame;
    cql::encode_query(
        frame, {}, statement.text,
        {.consistency = cql::Consistency::local_quorum, .values = statement.values, .timestamp = timestamp});
    return frame;
}

sync::OwedResync effect_row(const PlanPart& part, const cql::ValuesView& values) {
    sync::OwedResync row{part.keyspace, part.table};
    if (!append_partition_key(part, values, row.partition_key)) return row;
    for (const auto& source : part.clustering) {
        const auto value = source.in(values);
        if (!value) return {part.keyspace, part.table, row.partition_key};
        row.clustering.push_back(copy_of(*value));
    }
    return row;
}

/// The edits that restrict a statement with IN to one of its partitions.
std::vector<Binder::Edit> narrowed_to(std::span<const BytesView> key, const cql::Statement& statement,
                                      const cql::Table& table) {
    std::vector<Binder::Edit> edits;
    const auto columns = table.partition_key();
    for (std::size_t i = 0; i < key.size(); ++i) {
        const auto& column = columns[i]->name;
        for (const auto& one : statement.where) {
            if (one.subject == cql::Restriction::Subject::column && one.op == cql::Operator::in && one.column == column)
                edits.push_back({one.range, {cql::quote_identifier(column) + " = ?", {cql::CellView(key[i])}}});
        }
    }
    return edits;
}

/// `key` is empty unless the write is for one of the ListedPartitions.
void fill_effect(const cql::Statement& statement, const cql::Table& table, const Binder& binder, std::int64_t timestamp,
                 std::span<const BytesView> key, sync::EffectWrite& write) {
    auto edits = narrowed_to(key, statement, table);
    edits.push_back({statement.table.range, {table.cql_name(), {}}});
    if (const auto condition = condition_range(statement); !condition.empty()) edits.push_back({condition, {}});
    write.frame = effect_frame(binder.bind(statement.range, edits), timestamp);
    write.is_one_row = !write.row.partition_key.empty() && write.row.clustering.size() == table.clustering().size();
    if (table.is_counter) write.kind = sync::EffectWrite::Kind::counter;

    const auto touch = [&](const cql::ColumnDef* column, const cql::Term& value) {
        if (!column || !(table.is_counter || is_unfrozen_list(column))) return;
        write.is_one_row &= column->kind != cql::ColumnKind::static_;
        if (table.is_counter || !value) return;
        write.kind = sync::EffectWrite::Kind::list;
        edits.push_back({value.range, {"?", {cql::CellView::unset()}}});
    };
    for (const auto& assignment : statement.assignments) touch(table.column(assignment.column), assignment.value);
    for (const auto& deletion : statement.deletions) touch(table.column(deletion.column), deletion.key);
    if (statement.json) {
        for (const auto& column : table.columns) touch(&column, statement.json);
    } else if (write.kind == sync::EffectWrite::Kind::list) {
        write.without_lists = effect_frame(binder.bind(statement.range, std::move(edits)), timestamp);
    }
}

/// Those of `scopes` that can have rows of the part.
std::vector<routing::ScopeId> owners_of(const PlanPart& part, const cql::ValuesView& values, const Scopes& scopes) {
    if (scopes.size() == 1) return {scopes.front()};
    std::set<routing::ScopeId> touched;
    if (const auto tenants = named_tenants(part, values)) {
        for (const auto tenant : *tenants) touched.insert(part.routes->of_tenant(tenant).scope);
    } else {
        part.routes->for_each([&touched](const routing::Route& route) { touched.insert(route.scope); });
    }
    std::vector<routing::ScopeId> owners;
    std::ranges::copy_if(scopes, std::back_inserter(owners), [&](auto scope) { return touched.contains(scope); });
    return owners;
}

/// `listed` is null if a part has one write, whatever it lists. `first_part` is the position of the piece's first part.
void append_writes(const Piece& piece, std::int64_t timestamp, const ListedPartitions* listed, std::size_t first_part,
                   std::vector<sync::EffectWrite>& out) {
    const auto whole = piece.parse();
    const auto binder = Binder::make(whole, piece.values);
    const auto& plan = *piece.plan;
    const auto& schema = plan.router->schema();
    const bool is_understood = binder && schema && whole.complete && whole.parts().size() == plan.parts.size();
    if (is_understood && whole.kind == cql::StatementKind::batch) {
        if (const auto given = binder.value().integer(whole.with.timestamp))
            timestamp = given.value().value_or(timestamp);
    }
    for (std::size_t i = 0; i < plan.parts.size(); ++i) {
        const auto& part = plan.parts[i];
        const auto* table = is_understood ? schema->table(part.keyspace, part.table) : nullptr;
        const auto append = [&](sync::OwedResync row, std::span<const BytesView> key) {
            out.push_back({.row = std::move(row)});
            if (table) fill_effect(whole.parts()[i], *table, binder.value(), timestamp, key, out.back());
        };
        const auto partitions = listed ? listed->of(first_part + i) : std::span<const ListedPartitions::Partition>();
        for (const auto& one : partitions) append({part.keyspace, part.table, one.serialized}, one.key);
        if (partitions.empty()) append(effect_row(part, piece.values), {});
    }
}

}  // namespace

EffectShare share_of(const sync::Effect& whole, std::span<const Piece> pieces, const Scopes& scopes,
                     routing::ScopeId scope) {
    using State = sync::Effect::State;
    EffectShare share{{whole.state, whole.sequence}};
    share.effect.is_reordered = whole.is_reordered;
    if (whole.writes.empty()) return share;
    std::size_t next_write = 0;
    const auto take_next = [&](std::span<const routing::ScopeId> owners) {
        const auto position = next_write++;
        if (std::ranges::find(owners, scope) == owners.end()) return;
        const auto& write = share.effect.writes.emplace_back(whole.writes[position]);
        share.positions.push_back(position);
        if (owners.size() == 1 || write.kind == sync::EffectWrite::Kind::idempotent) return;
        if (share.effect.state != State::in_doubt)
            share.effect.state = owners.front() == scope ? State::approximate : State::in_doubt;
    };
    const ListedPartitions listed(pieces);
    std::size_t next_part = 0;
    for (const auto& piece : pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto owners = owners_of(part, piece.values, scopes);
            const auto partitions = listed.of(next_part++);
            for (const auto& one : partitions) take_next(one.owner ? std::span(&*one.owner, 1) : std::span(owners));
            if (partitions.empty()) take_next(owners);
        }
    }
    return share;
}

std::vector<sync::EffectWrite> effect_rows(std::span<const Piece> pieces) {
    std::vector<sync::EffectWrite> writes;
    const ListedPartitions listed(pieces);
    std::size_t next_part = 0;
    for (const auto& piece : pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto partitions = listed.of(next_part++);
            for (const auto& one : partitions) writes.push_back({.row = {part.keyspace, part.table, one.serialized}});
            if (partitions.empty()) writes.push_back({.row = effect_row(part, piece.values)});
        }
    }
    return writes;
}

std::vector<sync::EffectWrite> effect_writes(std::span<const Piece> pieces, std::int64_t timestamp) {
    std::vector<sync::EffectWrite> writes;
    const ListedPartitions listed(pieces);
    std::size_t next_part = 0;
    for (const auto& piece : pieces) {
        append_writes(piece, timestamp, &listed, next_part, writes);
        next_part += piece.plan->parts.size();
    }
    return writes;
}

void append_effect_writes(const Piece& piece, std::int64_t timestamp, std::vector<sync::EffectWrite>& out) {
    append_writes(piece, timestamp, nullptr, 0, out);
}

}  // namespace penumbra::proxy
