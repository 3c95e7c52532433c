#pragma once

#include "base/bytes.h"
#include "routing/router.h"

namespace penumbra::proxy {

/// Whether drivers get this SCHEMA_CHANGE event frame of a cluster. They get the events of the cluster whose rows
/// system_schema shows for the object.
bool shows_schema_event(const routing::Router& router, routing::Side from, BytesView frame);

}  // namespace penumbra::proxy
