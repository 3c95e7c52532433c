#include "control/checks/first_look.h"

#include <algorithm>

#include "base/inject.h"
#include "control/checks/row_sample.h"
#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

bool is_key(const cql::ColumnDef& column) {
    return column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
}

/// By Side: the table with the columns that both clusters have. Nothing if its keys differ in more than their names.
std::optional<std::array<cql::Table, 2>> common_parts(const Schemas& schemas, const TableName& name) {
    const auto* source = schemas[0]->table(name.first, name.second);
    const auto* target = schemas[1]->table(name.first, name.second);
    if (!source || !target) return std::nullopt;
    const auto has_twin = [](const cql::Table* table, cql::ColumnDef column) {
        return std::ranges::any_of(table->columns, [&column](const cql::ColumnDef& twin) {
            if (is_key(column)) column.name = twin.name;
            return column == twin;
        });
    };
    std::array parts{*source, *target};
    std::erase_if(parts[0].columns, [&](const auto& column) { return !has_twin(target, column); });
    std::erase_if(parts[1].columns, [&](const auto& column) { return !has_twin(source, column); });
    const auto key_size = [](const cql::Table& one) { return std::ranges::count_if(one.columns, is_key); };
    if (key_size(parts[0]) != key_size(*source) || key_size(parts[1]) != key_size(*target)) return std::nullopt;
    return parts;
}

}  // namespace

Task<std::set<std::string>> FirstLook::advance(Deadline by, std::function<bool(const cql::Table&)> is_explained) {
    constexpr std::size_t kTablesAtOnce = 8;
    constexpr int kAttempts = 3;
    std::set<std::string> moved;
    const Schemas schemas{sessions_[0]->schema(), sessions_[1]->schema()};
    if (!schemas[0] || !schemas[1]) co_return moved;
    if (!open_) {
        open_.emplace();
        for (const auto& name : user_tables({schemas[0], nullptr})) open_->push_back({name});
    }
    const auto is_wanted = [&](const cql::Table& table) { return !is_explained || !is_explained(table); };
    do {
        std::vector<std::pair<OpenTable, cql::Table>> asked;
        std::vector<Task<Result<bool>>> looks;
        for (; !open_->empty() && looks.size() < kTablesAtOnce; open_->pop_front()) {
            const auto parts = common_parts(schemas, open_->front().name);
            if (!parts || moved.contains(parts->front().keyspace) || !is_wanted(parts->front())) continue;
            asked.emplace_back(open_->front(), parts->front());
            looks.push_back(find_later_write(sessions_[0], sessions_[1], *parts, columns_));
        }
        const auto answers = co_await when_all(std::move(looks));
        for (std::size_t at = 0; at < asked.size(); ++at) {
            auto& [open, table] = asked[at];
            const auto& answer = answers[at];
            if (!answer && sync::classify(answer.error()) == sync::Failure::passing && ++open.failures < kAttempts) {
                open_->push_back(open);
            } else if (!answer) {
                log_.warn("the state is new, and a table cannot be checked for rows that have moved to the target",
                          {kv("table", table.cql_name()), kv("error", answer.error())});
            } else if (answer.value() && is_wanted(table) && !INJECT("control.trust_empty_state")) {
                log_.error(
                    "the state is new, but the target has later writes than the source, so tenants may have "
                    "moved. The keyspace is not served; see `penumbra check`",
                    {kv("table", table.cql_name())});
                moved.insert(table.keyspace);
            }
        }
    } while (!open_->empty() && !by.passed(Shard::here().now()));
    co_return moved;
}

}  // namespace penumbra::control
