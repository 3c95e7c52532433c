#pragma once

#include "cql/schema/schema.h"

namespace penumbra::sync {

/// Whether a read at ALL gives the table's rows to the replicas that lack them.
inline bool repairs_on_read(const cql::Table& table) {
    const auto option = table.options.find("read_repair");
    return option == table.options.end() || option->second != "'NONE'";
}

}  // namespace penumbra::sync
