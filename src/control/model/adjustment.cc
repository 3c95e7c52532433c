#include "control/model/adjustment.h"

#include <fmt/format.h>

namespace penumbra::control {

std::string Adjustment::key() const {
    return fmt::format("{}:{}.{}:{}:{}", routing::to_string(side), keyspace, table, static_cast<int>(kind), name);
}

std::string to_string(const Adjustment& adjustment) {
    using Kind = Adjustment::Kind;
    const auto kind = adjustment.kind;
    const auto what = kind == Kind::tombstone_gc ? std::string("tombstone_gc")
                      : kind == Kind::cdc        ? std::string("CDC")
                                                 : (kind == Kind::view ? "the view " : "the index ") + adjustment.name;
    return fmt::format("{} of {}.{} on the {}", what, adjustment.keyspace, adjustment.table,
                       routing::to_string(adjustment.side));
}

}  // namespace penumbra::control
