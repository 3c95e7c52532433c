#include "control/checks/first_look.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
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

void FirstLook::note(const cql::Table& table, TargetRows rows, ServiceRecord& record) const {
    if (rows == TargetRows::not_later || INJECT("control.trust_empty_state")) return;
    const bool is_later = rows == TargetRows::later;
    if (!(is_later ? record.unconfirmed : record.unchecked).insert(table.keyspace).second) return;
    log_.error(fmt::format("the state is new, but the target has {}, so tenants may have moved. The keyspace is not "
                           "served; see `penumbra check`",
                           is_later ? "later writes than the source" : "rows of a table that is too large to compare"),
               {kv("table", table.cql_name())});
}

Task<void> FirstLook::advance(Deadline by, ServiceRecord* record, std::function<bool(const cql::Table&)> is_explained) {
    constexpr std::size_t kTablesAtOnce = 8;
    constexpr int kAttempts = 3;
    const Schemas schemas{sessions_[0]->schema(), sessions_[1]->schema()};
    if (!schemas[0] || !schemas[1]) co_return;
    if (!open_) {
        open_.emplace();
        for (const auto& name : user_tables({schemas[0], nullptr})) open_->push_back({name});
    }
    const auto is_wanted = [&](const cql::Table& table) { return !is_explained || !is_explained(table); };
    do {
        std::vector<std::pair<OpenTable, cql::Table>> asked;
        std::vector<Task<Result<TargetRows>>> looks;
        for (; !open_->empty() && looks.size() < kTablesAtOnce; open_->pop_front()) {
            const auto table = common_part(schemas, open_->front().name);
            if (!table || !is_wanted(*table)) continue;
            if (record->unconfirmed.contains(table->keyspace) || record->unchecked.contains(table->keyspace)) continue;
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
            } else if (is_wanted(table)) {
                note(table, answer.value(), *record);
            }
        }
    } while (!open_->empty() && !by.passed(Shard::here().now()));
}

}  // namespace penumbra::control
