#pragma once

#include "base/bytes.h"
#include "base/result.h"

namespace penumbra::upgrade {

/// Converts the bytes of a fleet's record, as any release has stored them, to those that fleet/codec.h describes.
/// etcd has the new form after the next write of the record.
Result<Bytes> fleet_record(BytesView stored);

}  // namespace penumbra::upgrade
