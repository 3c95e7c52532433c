#include "sync/evidence/cell_removals.h"

namespace penumbra::sync {

void CellRemovals::add_row(routing::ScopeId scope, const TableName& table, RowKey row, std::int64_t due,
                           std::int64_t now) {
    constexpr std::int64_t kSoon = 5;
    const std::lock_guard lock(mutex_);
    const auto found = tables_.find({scope, table});
    const bool is_known = found != tables_.end() && found->second.rows.contains(row);
    if (!is_known && size_ >= (due > now + kSoon ? max_rows_ / 2 : max_rows_)) {
        count_exceeded(Capacity::cell_removals);
        schedule_scan(table, due);
        return;
    }
    auto& own = found != tables_.end() ? found->second : tables_[{scope, table}];
    auto& [key, time] = *own.rows.try_emplace(std::move(row)).first;
    if (is_known && time->first <= due) return;
    if (is_known) own.by_time.erase(time);
    size_ += is_known ? 0 : 1;
    time = own.by_time.emplace(due, &key);
    if (time == own.by_time.begin()) changed_.notify();
}

void CellRemovals::add_scan(const TableName& table, std::int64_t due) {
    const std::lock_guard lock(mutex_);
    schedule_scan(table, due);
}

void CellRemovals::schedule_scan(const TableName& table, std::int64_t due) {
    auto& scan = tables_[{routing::kDefaultScope, table}].scan;
    if (scan && *scan <= due) return;
    scan = due;
    changed_.notify();
}

std::vector<RowKey> CellRemovals::take_rows(routing::ScopeId scope, const TableName& table, std::int64_t now,
                                            std::size_t most) {
    const std::lock_guard lock(mutex_);
    std::vector<RowKey> taken;
    const auto found = tables_.find({scope, table});
    if (found == tables_.end()) return taken;
    auto& own = found->second;
    for (auto at = own.by_time.begin(); at != own.by_time.end() && at->first <= now && taken.size() < most;
         at = own.by_time.erase(at))
        taken.push_back(std::move(own.rows.extract(*at->second).key()));
    size_ -= taken.size();
    if (own.rows.empty() && !own.scan) tables_.erase(found);
    return taken;
}

bool CellRemovals::take_scan(const TableName& table, std::int64_t now) {
    const std::lock_guard lock(mutex_);
    const auto found = tables_.find({routing::kDefaultScope, table});
    if (found == tables_.end() || !found->second.scan || *found->second.scan > now) return false;
    found->second.scan.reset();
    return true;
}

std::vector<CellRemovals::Due> CellRemovals::tables() const {
    const std::lock_guard lock(mutex_);
    std::vector<Due> all;
    for (const auto& [name, own] : tables_) {
        const auto row = own.by_time.empty() ? std::nullopt : std::optional(own.by_time.begin()->first);
        if (row || own.scan) all.push_back({name.first, name.second, row, own.scan});
    }
    return all;
}

void CellRemovals::forget_if(const std::function<bool(routing::ScopeId, const TableName&)>& matches) {
    const std::lock_guard lock(mutex_);
    std::erase_if(tables_, [&](const auto& one) {
        const auto& [name, own] = one;
        if ((own.scan || !own.rows.empty()) && !matches(name.first, name.second)) return false;
        size_ -= own.rows.size();
        return true;
    });
}

}  // namespace penumbra::sync
