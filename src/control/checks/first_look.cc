#include "control/checks/first_look.h"

#include <algorithm>

#include "base/inject.h"
#include "control/checks/row_sample.h"
#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

/// The table with the columns that both clusters can be asked for. Nothing if its keys differ.
std::optional<cql::Table> common_part(const Schemas& schemas, const TableName& name) {
    const auto* source = schemas[0]->table(name.first, name.second);
    const auto* target = schemas[1]->table(name.first, name.second);
    if (!source || !target) return std::nullopt;
    auto table = *source;
    std::erase_if(table.columns, [&](const auto& column) { return std::ranges::count(target->columns, column) == 0; });
    const auto key_size = [](const cql::Table& one) { return one.partition_key().size() + one.clustering().size(); };
    if (key_size(table) != key_size(*source) || key_size(table) != key_size(*target)) return std::nullopt;
    return table;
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
            const auto table = common_part(schemas, open_->front().name);
            if (!table || moved.contains(table->keyspace) || !is_wanted(*table)) continue;
            asked.emplace_back(open_->front(), *table);
            looks.push_back(find_later_write(sessions_[0], sessions_[1], *table, columns_));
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
