#pragma once

#include <boost/json/value.hpp>

#include "cli/text/table.h"

namespace penumbra::cli {

/// Of `migration show`: whether both clusters answer applications alike, and how quickly. Nothing where no read was
/// compared.
void add_reads(Table& table, const boost::json::value& migration);

}  // namespace penumbra::cli
