#include "proxy/plan/cdc_read.h"

#include <algorithm>

namespace penumbra::proxy {

std::string_view cdc_read_refusal(const routing::Router& router, std::string_view keyspace, std::string_view base) {
    const auto& phases = router.table(keyspace, base).phases();
    const auto has = [&](routing::Phase phase) { return std::ranges::find(phases, phase) != phases.end(); };
    if (router.metadata_side() == routing::Side::target || has(routing::Phase::target_only)) {
        return "the CDC log of the source no longer has all changes of this table. Connect the reader to the target "
               "directly, and start it without its saved position";
    }
    const auto* table = router.schema() ? router.schema()->table(keyspace, base) : nullptr;
    if (table != nullptr && !table->has_cdc_log && has(routing::Phase::target_primary))
        return "CDC of this table is off on the source, so its log gets no changes; see `penumbra check`";
    return {};
}

}  // namespace penumbra::proxy
