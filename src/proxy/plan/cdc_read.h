#pragma once

#include <string_view>

#include "routing/router.h"

namespace penumbra::proxy {

/// Why a read of the CDC log of this table is refused. Empty if the source answers it.
///
/// A reader asks for streams by id, and the ids belong to one cluster. The other cluster's log would answer such a
/// read with no rows and no error. So the proxy serves only the source's log, and only while that has every change.
std::string_view cdc_read_refusal(const routing::Router& router, std::string_view keyspace, std::string_view base);

}  // namespace penumbra::proxy
