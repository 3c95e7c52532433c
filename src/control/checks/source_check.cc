#include "control/checks/source_check.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "control/checks/scope_rows.h"
#include "control/model/overlaps.h"

namespace penumbra::control {

using routing::Phase;
using routing::Side;

Task<std::string> SourceCheck::lacking_on_new_primary(Phase before, Migrations migrations) {
    const auto now = options_.default_phase;
    const auto left_cluster = routing::primary_of(before);
    if (left_cluster == routing::primary_of(now) || book_.cluster(left_cluster).is_retired) co_return std::string();
    // The pending writes of a shadowed phase are applied before requests are served.
    const bool has_rows = routing::is_shadowed(before) &&
                          book_.service.has_default_rows[static_cast<std::size_t>(routing::primary_of(now))];
    if (has_rows && routing::is_shadowed(now)) co_return std::string();
    if (left_cluster == Side::target) {
        const auto pending = surroundings_.owed.of(Side::source, routing::kDefaultScope).entries;
        if (has_rows) co_return pending == 0 ? "" : fmt::format("{} writes for the source are pending", pending);
        const bool is_empty = co_await has_no_default_rows(Side::target, &migrations);
        co_return is_empty ? "" : "the source has not had every write outside migrations";
    }
    const auto left = co_await left_on_source(std::move(migrations));
    std::string what;
    constexpr std::size_t kNamed = 5;
    for (std::size_t i = 0; i < std::min(left.size(), kNamed); ++i)
        what += fmt::format("{}{} {}", i == 0 ? "" : "; ", left[i].table.empty() ? left[i].migration : left[i].table,
                            left[i].why);
    if (left.size() > kNamed) what += fmt::format("; and {} more", left.size() - kNamed);
    co_return what;
}

Task<bool> SourceCheck::has_no_default_rows(Side side, const Migrations* migrations) {
    routing::Scope rest{.is_rest = true};
    rest.except = left_out_by(rest, std::nullopt, *migrations);
    return is_seen_empty(&surroundings_.cluster(side), std::move(rest), options_.tenant_column,
                         Deadline::in(Shard::here().clock(), options_.probe_timeout));
}

Task<void> SourceCheck::note_default_shadowing(std::optional<Phase> before, const Migrations* migrations) {
    const auto now = options_.default_phase;
    const auto primary = routing::primary_of(now);
    auto& has_rows = book_.service.has_default_rows;
    if (!routing::is_shadowed(now)) {
        has_rows = {};
        co_return;
    }
    if (!before || !routing::is_shadowed(*before)) {
        const bool is_empty = co_await has_no_default_rows(primary, migrations);
        has_rows.fill(is_empty);
    }
    has_rows[static_cast<std::size_t>(primary)] = true;
}

Task<Status> SourceCheck::check_default_phase(std::optional<Phase> before, Migrations migrations) {
    const auto now = options_.default_phase;
    // A directory that has served no client yet says nothing of what was before.
    std::string what;
    if (before) what = co_await lacking_on_new_primary(*before, migrations);
    if (!what.empty() && options_.force_reason.empty()) {
        co_return fail(Errc::conflict,
                       fmt::format("--phase {} would leave rows behind on the {}: {}. Start with --phase {} and "
                                   "move them first (`penumbra finish` lists them), or use --force with a --reason",
                                   routing::to_string(now), routing::to_string(routing::primary_of(*before)), what,
                                   routing::to_string(*before)));
    }
    co_await note_default_shadowing(before, &migrations);
    // The operator has named the phase of the rows outside migrations.
    if (now != Phase::source_only && options_.is_default_phase_given) book_.service.unconfirmed.clear();
    if (what.empty()) co_return ok();
    log_.warn("--force leaves rows behind on the former primary",
              {kv("phase", now), kv("left", what), kv("reason", options_.force_reason)});
    auto entry = done_entry("switch", {}, "--phase");
    entry.from = before;
    entry.to = now;
    entry.forced = true;
    entry.reason = options_.force_reason;
    entry.error = what;
    co_return co_await audit_.append(std::move(entry));
}

Task<std::vector<Remaining>> SourceCheck::left_on_source(Migrations migrations) {
    const auto& clock = Shard::here().clock();
    const auto answers = co_await surroundings_.source.clock(Deadline::in(clock, options_.probe_timeout));
    std::string unreachable;
    if (!answers) unreachable = answers.error().what;
    if (answers && !surroundings_.source.schema()) {
        // Of a process that begins: the target's schema would leave out what the source alone has.
        const auto read = co_await surroundings_.source.refresh_schema();
        if (!read) unreachable = read.error().what;
    }
    const auto target = surroundings_.target.schema();
    const auto schema = surroundings_.any_schema();
    if (!schema) co_return std::vector<Remaining>{{"", "", "the schema is not known yet for either cluster"}};
    auto survey = survey_source(*schema, target.get(), migrations, options_.tenant_column);
    auto left = co_await look(&surroundings_.source, std::move(survey), std::move(unreachable),
                              Deadline::in(clock, options_.look_timeout));
    std::uint64_t owed = surroundings_.owed.of(Side::target, routing::kDefaultScope).entries;
    for (const auto& [id, migration] : migrations) owed += surroundings_.owed.of(Side::target, id).entries;
    if (owed > 0) {
        left.push_back({"", "",
                        fmt::format("{} writes for the target are still pending; `penumbra journal status` shows the "
                                    "progress of the replay",
                                    owed)});
    }
    co_return left;
}

Task<FinishReport> SourceCheck::finish(routing::RouterPtr router) {
    FinishReport report;
    const bool complete =
        std::ranges::all_of(book_.all(), [](const auto& one) { return one.second.phase == Phase::target_only; });
    report.source = surroundings_.source.status();
    report.target = surroundings_.target.status();
    report.can_retire = book_.has_moved_everything();
    report.served_without_source = (complete && options_.default_phase == Phase::target_only) ||
                                   (report.can_retire && book_.cluster(Side::source).is_retired);
    if (report.served_without_source) co_return report;
    report.left = co_await left_on_source(book_.all());
    const auto by = Deadline::in(Shard::here().clock(), options_.look_timeout);
    co_await name_tenants(&surroundings_.source, std::move(router), &report.left, by);
    for (const auto& [key, part] : adjuster_.recorded()) {
        if (part.side == routing::Side::target)
            report.left.push_back({part.keyspace + "." + part.table, {}, to_string(part) + " is not restored yet"});
    }
    co_return report;
}

}  // namespace penumbra::control
