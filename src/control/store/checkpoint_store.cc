#include "control/store/checkpoint_store.h"

#include "control/store/row_json.h"

namespace penumbra::control {

namespace {

std::string checkpoint_prefix(routing::ScopeId scope) {
    return row_key(kCheckpointRows, scope.value()) + '/';
}

sync::Portion decode_checkpoint(const boost::json::object& row) {
    return {text_column(row, "keyspace"),
            text_column(row, "tbl"),
            {cql::Token(row.at("first").as_int64()), cql::Token(row.at("last").as_int64())},
            text_column(row, "tenant")};
}

}  // namespace

Result<std::vector<sync::Portion>> CheckpointStore::of(routing::ScopeId scope) {
    TRY(const auto rows, backend_.scan(checkpoint_prefix(scope)));
    std::vector<sync::Portion> splits;
    for (const auto& [key, value] : rows) {
        TRY(auto split, decode_row<sync::Portion>(key, value, decode_checkpoint));
        splits.push_back(std::move(split));
    }
    return splits;
}

void CheckpointStore::add(Batch& batch, routing::ScopeId scope, const std::vector<sync::Portion>& splits) {
    Rows rows;
    for (const auto& split : splits) {
        const auto first = split.range.start.value();
        const auto last = split.range.end.value();
        const boost::json::object row{{"scope", scope.value()}, {"keyspace", split.keyspace},
                                      {"tbl", split.table},     {"first", first},
                                      {"last", last},           {"tenant", split.tenant}};
        rows.emplace(fmt::format("{}{}/{}/{}/{}/{}", checkpoint_prefix(scope), split.keyspace, split.table, first, last,
                                 split.tenant),
                     boost::json::serialize(row));
    }
    batch.replace({}, rows);
}

void CheckpointStore::forget(Batch& batch, routing::ScopeId scope) {
    batch.add({.key = checkpoint_prefix(scope), .is_prefix = true});
}

}  // namespace penumbra::control
