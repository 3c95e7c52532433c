#pragma once

#include <iosfwd>
#include <string>

#include "base/result.h"
#include "kube/convert/convert.h"

namespace penumbra::kube {

/// Takes nodes and their size from what `penumbra plan --format json` wrote, where the options do not say them already.
/// A cluster whose disks do not hold today's data is refused, also where the options chose its size.
Status use_plan(const std::string& path, std::istream& in, ConvertOptions& options);

}  // namespace penumbra::kube
