#include "sim/round/only_copies.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "storage/sqlite.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// The admin API shows only the leader's log, so each proxy's file is read from a copy.
Words saved_statements(const Deployment::Proxy& proxy, const AppTable& table) {
    const auto copy = Host::current().directory() / "undo.db";
    for (const std::string suffix : {"", "-wal", "-shm"}) std::filesystem::remove(copy.string() + suffix);
    for (const std::string suffix : {"", "-wal"}) {
        if (const std::ifstream in{Deployment::directory_of(proxy) + "/undo.db" + suffix})
            std::ofstream(copy.string() + suffix) << in.rdbuf();
    }
    Words statements;
    if (!std::filesystem::exists(copy)) return statements;
    auto database = storage::Database::open(copy).value();
    auto query = database.query("SELECT before_using || after_using FROM entries WHERE keyspace = ? AND tbl = ?");
    query.bind(table.keyspace).bind(table.name);
    while (query.step().value()) statements.push_back(query.text(0));
    return statements;
}

bool is_saved(World& world, const Partition& partition, int row) {
    const auto by_update = fmt::format("{} AND id = {}", partition.bind(partition.table().where()), row);
    const auto by_insert = fmt::format("VALUES ({}, {})", fmt::join(partition.key(), ", "), row);
    const auto names_row = [&](std::string statement) {
        std::erase(statement, '"');
        return statement.ends_with(by_update) || statement.ends_with(by_insert);
    };
    const auto has_row = [&](const Deployment::Proxy& proxy) {
        return std::ranges::any_of(saved_statements(proxy, partition.table()), names_row);
    };
    return std::ranges::any_of(world.deployment.proxies(), has_row) || has_row(world.deployment.worker());
}

/// Removes from `rows` those that `is_lost` selects, and returns the ones that no undo log has.
template <class Test>
std::set<int> take_unsaved(World& world, const Partition& partition, std::set<int>& rows, Test is_lost) {
    std::set<int> unsaved;
    std::erase_if(rows, [&](int row) {
        if (!is_lost(row)) return false;
        world.history.count("only copies found replaced");
        if (!is_saved(world, partition, row)) unsaved.insert(row);
        return true;
    });
    return unsaved;
}

}  // namespace

void check_only_copies(World& world) {
    for (auto& entry : world.only_copies) {
        const auto* const partition = entry.first;
        auto& copy = entry.second;
        if (!partition->table().is_in_use || copy.empty()) continue;
        const auto on_source = world.rows_on(Side::source, *partition);
        const auto on_target = world.rows_on(Side::target, *partition);
        const auto copies = [&](int row) { return on_source.count(row) + on_target.count(row); };
        // A write that was in flight at the loss, or the application's reset, may have changed a row since.
        const auto is_gone = [&, rows = partition->certain_rows()](int row) {
            return copies(row) == 0 && rows.contains(row);
        };
        const auto is_back = [&, rows = partition->possible_rows()](int row) {
            return copies(row) == 2 && !rows.contains(row);
        };
        if (const auto lost = take_unsaved(world, *partition, copy.rows, is_gone); !lost.empty()) {
            const auto text = fmt::format("the acknowledged rows {} are on neither cluster, and in no undo log",
                                          fmt::join(lost, ", "));
            world.history.report({"only_copy_lost", text, partition->name()});
        }
        if (const auto back = take_unsaved(world, *partition, copy.deleted_rows, is_back); !back.empty()) {
            const auto text = fmt::format("the deleted rows {} are on both clusters again, and in no undo log",
                                          fmt::join(back, ", "));
            world.history.report({"only_deletion_lost", text, partition->name()});
        }
    }
}

}  // namespace penumbra::sim::rounds
