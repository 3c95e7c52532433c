#pragma once

#include <cstdint>

#include "sim/store/catalog.h"
#include "sim/store/data/storage.h"
#include "sim/store/ids.h"
#include "sim/store/options.h"

namespace penumbra::sim {

/// What one request runs against.
struct Context {
    const Catalog& catalog;
    Storage& storage;
    Ids& ids;
    const Options& options;
    std::uint64_t paging_format = 0;  ///< a paging state of another format is refused
    std::int64_t build_micros = 0;    ///< how long an index or a view takes to build
    std::int64_t views_lost_at = 0;   ///< the views of that time lack the rows with an earlier timestamp

    bool is_built(std::int64_t created_at) const {
        return build_micros == 0 || created_at + build_micros <= options.now;
    }
};

}  // namespace penumbra::sim
