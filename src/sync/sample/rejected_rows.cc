#include "sync/sample/rejected_rows.h"

#include <algorithm>
#include <utility>

#include "base/capacities.h"
#include "base/inject.h"
#include "runtime/shard.h"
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
        const auto payload = journal.read(one.entry.id);
        // An entry that cannot be read may be for any row. `penumbra rejected list` shows that error.
        if (!payload) return true;
        const auto item = decode_item(one.entry, payload.value(), Shard::here().clock());
        return !item || item.value().rows.empty() ||
               std::ranges::any_of(item.value().rows, [&row](const Rows& rows) { return have_common_rows(rows, row); });
    };
    return rejected.size() > most || std::ranges::any_of(rejected, may_explain);
}

}  // namespace

void leave_out_rejected(const journal::Journal& journal, routing::Side shadow, routing::ScopeId scope,
                        WorkOptions& work) {
    work.is_undecided = [&journal, shadow, scope, is_pending = std::move(work.is_undecided)](const Rows& row) {
        return is_pending(row) ||
               (has_rejected_write(journal, shadow, scope, row) && !INJECT("sync.sample_rejected_rows"));
    };
}

}  // namespace penumbra::sync
