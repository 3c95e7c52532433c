#include "sync/pending/at_risk_log.h"

#include "sync/pending/owed_picture.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

std::vector<AtRiskWrite> at_risk_rows(const Owed* write, const cql::Schema* schema, const AtRiskWrite& common) {
    auto picture = write ? picture_of(*write, schema) : OwedPicture();
    if (!picture) picture = OwedPicture();  // the list still says that a write is missing
    auto& places = picture.value().places;
    if (places.empty()) places.emplace_back();
    std::vector<AtRiskWrite> rows;
    for (const auto& place : places) {
        auto& row = rows.emplace_back(common);
        if (!place.order.table.empty()) row.table = place.order.keyspace + "." + place.order.table;
        row.key = place.key;
        if (!picture.value().statements.empty()) row.cql = picture.value().script();
    }
    return rows;
}

Task<Status> AtRiskLog::add(AtRiskWrite write) {
    Bytes record;
    Writer out(record);
    out.u8(static_cast<std::uint8_t>(write.cluster));
    out.i64(write.written_at);
    for (const auto* text : {&write.table, &write.key, &write.reason, &write.cql}) write_run(out, *text);
    AWAIT_OK(append_released(&records_, kStream, write.scope.value(), std::move(record)));
    co_return ok();
}

std::vector<journal::EntryInfo> AtRiskLog::entries(std::optional<routing::ScopeId> scope) const {
    return scope ? records_.owed_by_scope(kStream, scope->value()) : records_.owed(kStream, SIZE_MAX);
}

Result<std::vector<AtRiskWrite>> AtRiskLog::list(std::optional<routing::ScopeId> scope, std::uint64_t after,
                                                 std::size_t limit) const {
    std::vector<AtRiskWrite> writes;
    for (const auto& entry : entries(scope)) {
        if (entry.id.value() <= after) continue;
        if (writes.size() == limit) break;
        TRY(const auto record, records_.read(entry.id));
        Reader in(record);
        TRY(const auto cluster, in.u8());
        AtRiskWrite write{.scope = routing::ScopeId(entry.scope),
                          .cluster = cluster == 0 ? routing::Side::source : routing::Side::target,
                          .id = entry.id.value()};
        TRY(write.written_at, in.i64());
        for (auto* text : {&write.table, &write.key, &write.reason, &write.cql}) {
            TRY(*text, read_text(in));
        }
        writes.push_back(std::move(write));
    }
    return writes;
}

std::uint64_t AtRiskLog::drop(std::optional<routing::ScopeId> scope) {
    const auto all = entries(scope);
    for (const auto& entry : all) records_.discard(entry.id);
    return all.size();
}

}  // namespace penumbra::sync
