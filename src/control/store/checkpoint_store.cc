#include "control/store/checkpoint_store.h"

#include "control/store/row_json.h"

namespace penumbra::control {

namespace {

std::string checkpoint_prefix(routing::ScopeId scope) {
    return row_key(kCheckpointRows, scope.value()) + '/';
}

CheckpointRow decode_checkpoint(const boost::json::object& row) {
    return {text_column(row, "keyspace"),
            text_column(row, "tbl"),
            {cql::Token(row.at("first").as_int64()), cql::Token(row.at("last").as_int64())},
            text_column(row, "tenant")};
}

Rows encode_checkpoints(routing::ScopeId scope, const std::vector<CheckpointRow>& checkpoints) {
    Rows rows;
    for (const auto& one : checkpoints) {
        const auto first = one.range.start.value();
        const auto last = one.range.end.value();
        const boost::json::object row{{"scope", scope.value()}, {"keyspace", one.keyspace},
                                      {"tbl", one.table},       {"first", first},
                                      {"last", last},           {"tenant", one.tenant}};
        rows.emplace(
            fmt::format("{}{}/{}/{}/{}/{}", checkpoint_prefix(scope), one.keyspace, one.table, first, last, one.tenant),
            boost::json::serialize(row));
    }
    return rows;
}

}  // namespace

Result<std::vector<CheckpointRow>> CheckpointStore::of(routing::ScopeId scope) {
    TRY(const auto rows, backend_.scan(checkpoint_prefix(scope)));
    std::vector<CheckpointRow> splits;
    for (const auto& [key, value] : rows) {
        TRY(auto split, decode_row<CheckpointRow>(key, value, decode_checkpoint));
        splits.push_back(std::move(split));
    }
    return splits;
}

void CheckpointStore::replace(Batch& batch, routing::ScopeId scope, const std::vector<CheckpointRow>& obsolete,
                              const std::vector<CheckpointRow>& added) {
    batch.replace({}, encode_checkpoints(scope, added));
    batch.replace(encode_checkpoints(scope, obsolete), {});
}

void CheckpointStore::forget(Batch& batch, routing::ScopeId scope) {
    batch.add({.key = checkpoint_prefix(scope), .is_prefix = true});
}

}  // namespace penumbra::control
