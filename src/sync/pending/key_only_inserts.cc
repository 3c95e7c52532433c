#include "sync/pending/key_only_inserts.h"

#include <algorithm>
#include <charconv>
#include <iterator>

#include "cql/language/parser.h"
#include "cql/protocol/requests.h"
#include "sync/pending/effect.h"
#include "sync/pending/owed_picture.h"

namespace penumbra::sync {

namespace {

/// The literal of a term, also of a marker.
std::string_view literal_of(const cql::Term& term, const OwedText& write) {
    return term.is_marker() && term.marker < write.values.size() ? write.values[term.marker].text : term.text;
}

/// Whether the statement inserts a row without cells into a table whose markers expire.
bool may_set_hidden_ttl(const cql::Statement& part, const OwedText& write, const cql::Table& table,
                        const Observations& observations) {
    const auto leaves_no_cell = [&](const cql::Assignment& one) {
        const auto* column = table.column(one.column);
        if (column == nullptr) return true;  // It was dropped, or is a key column that was renamed.
        const auto kind = column->kind;
        const auto bound = one.value.is_marker() ? literal_of(one.value, write) : std::string_view();
        return kind == cql::ColumnKind::partition_key || kind == cql::ColumnKind::clustering ||
               one.value.is(cql::TermKind::null) || bound == "null" || bound == "unset";
    };
    const auto has_seen = [&](Observation::Kind kind) {
        return observations.contains({kind, table.keyspace, table.name});
    };
    return part.kind == cql::StatementKind::insert && !part.json &&
           std::ranges::all_of(part.assignments, leaves_no_cell) &&
           (part.with.ttl || table.default_ttl > 0 || has_seen(Observation::Kind::default_ttl) ||
            has_seen(Observation::Kind::marker_ttl));
}

/// The payload of one statement of `write`. `rows` are of its table.
Bytes encode_alone(const OwedStatement& write, std::string_view text, const std::vector<OwedResync>& rows) {
    const auto& table = rows.front();
    Bytes frame, payload;
    cql::encode_query(frame, {}, text, {.consistency = cql::Consistency::local_quorum});
    if (const auto ttl = write.default_ttls.of(table.keyspace, table.table))
        DefaultTtls::append(payload, table.keyspace, table.table, *ttl);
    encode_owed_statement(write.acceptance, {}, {}, rows, frame, payload, AddsToLists::no,
                          write.for_both ? ForBoth::yes : ForBoth::no);
    return payload;
}

}  // namespace

KeyOnlyInserts find_key_only_inserts(BytesView payload, const cql::Schema& schema, const Observations& observations) {
    KeyOnlyInserts inserts;
    const auto owed = decode_owed(payload);
    const auto* write = owed ? std::get_if<OwedStatement>(&owed.value()) : nullptr;
    if (write == nullptr) return inserts;
    const auto picture = picture_of(owed.value(), &schema);
    if (!picture) return inserts;
    inserts.is_whole_write = true;
    for (const auto& one : picture.value().statements) {
        const auto statement = cql::parse(std::string_view(one.cql.empty() ? one.text : one.cql));
        for (const auto& part : statement.parts()) {
            std::vector<OwedResync> rows;
            std::ranges::copy_if(write->rows, std::back_inserter(rows), [&part](const OwedResync& row) {
                return row.table == part.table.name && (!part.table.qualified() || row.keyspace == part.table.keyspace);
            });
            const auto* table = rows.empty() ? nullptr : schema.table(rows.front().keyspace, rows.front().table);
            if (table == nullptr || !may_set_hidden_ttl(part, one, *table, observations)) {
                inserts.is_whole_write = false;
                continue;
            }
            const bool is_exact = !one.cql.empty() && (statement.children.empty() || !statement.with.timestamp);
            auto alone = is_exact ? encode_alone(*write, part.range.in(statement.text), rows) : Bytes();
            if (!is_exact || std::ranges::equal(alone, payload)) {
                std::int64_t ttl = write->default_ttls.of(table->keyspace, table->name).value_or(table->default_ttl);
                const auto given = literal_of(part.with.ttl, one);
                std::from_chars(given.data(), given.data() + given.size(), ttl);
                inserts.lost_ttl = std::max(inserts.lost_ttl.value_or(0), ttl);
                continue;
            }
            inserts.payloads.push_back(std::move(alone));
            inserts.rows.insert(rows.begin(), rows.end());
        }
    }
    return inserts;
}

Task<Status> append_key_only_inserts(journal::Journal* journal, journal::EntryInfo entry, const KeyOnlyInserts* inserts,
                                     Observations* observations) {
    if (inserts->lost_ttl) {
        observations->add(Observation::lost_ttls_of(routing::ScopeId(entry.scope)),
                          entry.appended_at / 1'000'000 + *inserts->lost_ttl + 1);
    }
    for (const auto& payload : inserts->payloads) {
        // The TTL counts from the time of the client's write.
        AWAIT_VALUE(const auto id, append_entry(journal, entry.stream, entry.scope, payload, entry.appended_at));
        journal->release(id);
    }
    co_return ok();
}

}  // namespace penumbra::sync
