#include "control/jobs/checkpoint_rows.h"

#include <algorithm>
#include <iterator>
#include <sstream>
#include <string_view>

#include <fmt/format.h>

#include "control/store/rows.h"
#include "cql/types/token.h"

namespace penumbra::control {

namespace {

constexpr std::string_view kVerifyPrefix = "verify-";
/// The position is part of a key in etcd. A partition with longer keys is scanned again from its start.
constexpr std::size_t kMaxPositionSize = 2048;

/// The leading letter keeps an empty value visible.
std::string hex_word(BytesView value) {
    return " x" + to_hex(value);
}

std::optional<sync::RowKey> decode_last_row(std::istream& words) {
    std::vector<Bytes> values;
    for (std::string word; words >> word;) {
        auto value = from_hex(std::string_view(word).substr(1));
        if (!value) return std::nullopt;
        values.push_back(std::move(value).value());
    }
    if (values.size() < 2) return std::nullopt;
    return sync::RowKey{cql::murmur3_token(values.front()), values.front(), false, {values.begin() + 1, values.end()}};
}

void decode_note(const std::string& note, sync::TableCheckpoint& table) {
    std::istringstream words(note);
    std::string kind;
    words >> kind;
    if (std::string number; kind == "rows" && words >> number)
        table.rows = std::max(table.rows, parse_number(number).value_or(0));
    if (kind != "after") return;
    if (const auto last = decode_last_row(words)) table.last_rows[last->token] = *last;
}

}  // namespace

CheckpointRows::CheckpointRows(JobKind kind, std::optional<WallMicros> verify_started_at,
                               const std::vector<CheckpointRow>& stored)
    : note_prefix_("copy:") {
    if (kind == JobKind::verify) restart_verify(verify_started_at.value_or(0));
    for (const auto& row : stored) {
        if (row.keyspace.starts_with(kVerifyPrefix) == (kind == JobKind::verify)) stored_.insert(row);
    }
}

void CheckpointRows::restart_verify(WallMicros started_at) {
    range_prefix_ = note_prefix_ = fmt::format("{}{}:", kVerifyPrefix, started_at);
}

sync::Checkpoint::Tables CheckpointRows::decode() const {
    sync::Checkpoint::Tables tables;
    for (const auto& row : stored_) {
        const auto prefix = row.keyspace.substr(0, row.keyspace.find(':') + 1);
        if (prefix != range_prefix_ && prefix != note_prefix_) continue;
        auto& table = tables[{row.keyspace.substr(prefix.size()), row.table}];
        if (row.tenant.empty()) {
            table.done.add(row.range);
        } else {
            decode_note(row.tenant, table);
        }
    }
    return tables;
}

std::set<CheckpointRow> CheckpointRows::encode(const sync::Checkpoint::Tables& tables) const {
    std::set<CheckpointRow> rows;
    for (const auto& [name, table] : tables) {
        const auto& [keyspace, table_name] = name;
        for (const auto& range : table.done.ranges()) rows.insert({range_prefix_ + keyspace, table_name, range, {}});
        if (table.rows > 0) rows.insert({note_prefix_ + keyspace, table_name, {}, fmt::format("rows {}", table.rows)});
        for (const auto& [token, last] : table.last_rows) {
            auto note = "after" + hex_word(last.partition);
            for (const auto& value : last.clustering) note += hex_word(value);
            if (note.size() <= kMaxPositionSize) rows.insert({note_prefix_ + keyspace, table_name, {}, note});
        }
    }
    return rows;
}

CheckpointRows::Changes CheckpointRows::changes_for(const sync::Checkpoint::Tables& tables) const {
    const auto rows = encode(tables);
    Changes changes;
    std::ranges::set_difference(rows, stored_, std::back_inserter(changes.added));
    std::ranges::set_difference(stored_, rows, std::back_inserter(changes.obsolete));
    return changes;
}

void CheckpointRows::mark_stored(const Changes& changes) {
    stored_.insert(changes.added.begin(), changes.added.end());
    for (const auto& row : changes.obsolete) stored_.erase(row);
}

}  // namespace penumbra::control
