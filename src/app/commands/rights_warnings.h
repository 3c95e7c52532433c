#pragma once

#include <string>
#include <vector>

#include "app/commands/cluster_survey.h"

namespace penumbra::app {

/// What `penumbra init` says about the rights that users would gain on the target, a sentence each.
Result<std::vector<std::string>> rights_warnings(const Settings& settings, const ClusterSurvey& source,
                                                 const ClusterSurvey& target);

}  // namespace penumbra::app
