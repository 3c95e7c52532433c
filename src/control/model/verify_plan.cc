#include "control/model/verify_plan.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "base/plural.h"

namespace penumbra::control {

namespace {

using Cause = Doubt::Cause;

/// A table that is not among the largest has at most the rows that those leave.
double rows_of(const FullVerify& verify, const sync::Extent::TableName& table) {
    auto rest = verify.rows;
    auto smallest = verify.rows;
    for (const auto& [name, rows] : verify.largest_tables) {
        if (name == table) return static_cast<double>(rows);
        rest -= std::min(rest, rows);
        smallest = std::min(smallest, rows);
    }
    return static_cast<double>(std::min(rest, smallest));
}

sync::Treatment treatment_of_shadow(const Doubts& doubts, RepairMandate mandate, const sync::Extent::TableName& table,
                                    cql::Token token) {
    using enum sync::Treatment;
    const auto has = [&](auto fits) {
        return std::ranges::any_of(doubts,
                                   [&](const Doubt& one) { return fits(one) && one.rows.contains(table, token); });
    };
    const auto has_cause = [&has](Cause cause) {
        return has([cause](const Doubt& one) { return one.cause == cause; });
    };
    // A repair would hide that the sample differs.
    if (has([](const Doubt& one) { return one.is_sample; })) return report;
    if (has([](const Doubt& one) { return one.cause == Cause::unknown && !one.is_of_clients; })) return repair;
    // Differences that were known before have another origin, so their newer values stay the operator's decision.
    if (has_cause(Cause::shadow_lost) || has_cause(Cause::in_flight))
        return has_cause(Cause::differs) ? repair : overwrite;
    if (mandate != RepairMandate::automatic) return repair;
    // A client of the primary explains further values there. Rows that the primary lacks may be a mishap or a loss.
    return has_cause(Cause::unknown) ? add : report;
}

}  // namespace

sync::Treatment limit_of(const Doubts& doubts, const sync::Extent::TableName& table, cql::Token token) {
    using enum sync::Treatment;
    // Until its sample is compared, the primary may have lost any row.
    const auto suspects_primary = [&](const Doubt& one) {
        return one.cause == Cause::primary_lost && (one.is_sample || one.rows.contains(table, token));
    };
    const auto suspects_shadow = [&](const Doubt& one) {
        return !one.leaves_shadow_whole() && one.rows.contains(table, token);
    };
    if (std::ranges::none_of(doubts, suspects_primary)) return overwrite;
    return std::ranges::any_of(doubts, suspects_shadow) ? add : protect;
}

sync::Treatment treatment_of(const SyncRecord& record, RepairMandate mandate, const sync::Extent::TableName& table,
                             cql::Token token) {
    using enum sync::Treatment;
    const auto limit = limit_of(record.doubts, table, token);
    if (mandate == RepairMandate::discard_newer) return limit;
    const bool only_adds = record.has_only_copy && !INJECT("control.overwrite_only_copy");
    return std::min({limit, only_adds ? add : overwrite, treatment_of_shadow(record.doubts, mandate, table, token)});
}

sync::Treatment limit_for_clients(const Migration& migration, RepairMandate mandate) {
    using enum sync::Treatment;
    if (!is_shadow_bypassed(migration) || mandate == RepairMandate::discard_newer) return overwrite;
    return mandate == RepairMandate::automatic ? add : repair;
}

bool has_repairable_rows(const Doubts& doubts) {
    return doubts.find({Cause::unknown, Cause::shadow_lost, Cause::in_flight}) != nullptr;
}

DoubtSize size_of_doubts(const SyncRecord& record) {
    constexpr double kPartitionsPerSecond = 1000;
    const auto& verify = record.full_verify;
    DoubtSize size;
    double rows = 0;
    const auto extent = record.doubts.rows();
    size.is_everything = extent.is_all();
    size.tables = extent.tables().size();
    for (const auto& [name, tokens] : extent.tables()) {
        if (size.first_table.empty()) size.first_table = name.first + "." + name.second;
        size.partitions +=
            static_cast<std::uint64_t>(std::ranges::count_if(tokens.ranges(), &sync::TokenRange::is_one_token));
        size.ring_share = std::max(size.ring_share, tokens.share());
        if (verify) rows += tokens.share() * rows_of(*verify, name);
    }
    if (size.is_everything) size.ring_share = 1;
    if (!verify) return size;
    const auto all_rows = static_cast<double>(verify->rows);
    if (size.is_everything) rows = all_rows;
    const auto took = static_cast<double>(verify->finished_at - verify->started_at) / 1e6;
    size.rows = rows + static_cast<double>(size.partitions);
    size.seconds = took * rows / std::max(all_rows, 1.0) + static_cast<double>(size.partitions) / kPartitionsPerSecond;
    return size;
}

std::string to_text(const DoubtSize& size) {
    constexpr double kNoRange = 1e-9;
    if (size.is_everything) return "every row";
    auto tables = size.tables == 1 ? size.first_table : plural(size.tables, "table");
    if (size.ring_share < kNoRange) return fmt::format("{} of {}", plural(size.partitions, "partition"), tables);
    if (size.ring_share < 1) return fmt::format("{:.3g} % of the ring in {}", 100 * size.ring_share, tables);
    return tables;
}

}  // namespace penumbra::control
