#include "sync/sample/rejected_rows.h"

#include <algorithm>
#include <utility>

#include "base/capacities.h"
#include "sync/pending/item.h"

namespace penumbra::sync {

namespace {

/// Blocks on the disk.
bool has_rejected_write(const journal::Journal& journal, routing::Side shadow, routing::ScopeId scope,
                        const Rows& row) {
    const auto most = capacities().sampled_rejections;
    const auto rejected = journal.set_aside_entries(scope.value(), most + 1);
    const auto may_explain = [&](const journal::SetAsideEntry& one) {
        if (one.entry.stream != write_stream(shadow)) return false;
        const auto written = rows_of_entry(journal, one.entry);
        return written.empty() ||
               std::ranges::any_of(written, [&row](const Rows& rows) { return have_common_rows(rows, row); });
    };
    return rejected.size() > most || std::ranges::any_of(rejected, may_explain);
}

}  // namespace

Extent rejected_rows(const journal::Journal& journal, routing::Side shadow, routing::ScopeId scope) {
    Extent::Tables tables;
    for (const auto& one : journal.set_aside_entries(scope.value(), capacities().sampled_rejections)) {
        if (one.entry.stream != write_stream(shadow)) continue;
        for (const auto& rows : rows_of_entry(journal, one.entry))
            tables[{rows.keyspace, rows.table}].add(tokens_of(rows));
    }
    return Extent(std::move(tables));
}

void leave_out_rejected(const journal::Journal& journal, routing::Side shadow, routing::ScopeId scope,
                        WorkOptions& work) {
    work.is_undecided = [&journal, shadow, scope, is_pending = std::move(work.is_undecided)](const Rows& row) {
        return is_pending(row) || has_rejected_write(journal, shadow, scope, row);
    };
}

}  // namespace penumbra::sync
