#pragma once

#include <string>

namespace penumbra::app {

/// "0.2.0", as the API and the journal's tools have it.
std::string version();

/// "8aa4295", or empty where it is not known.
std::string commit();

/// "0.2.0 (8aa4295, 2026-12-18)": with the commit that this was built from and its date, where they are known.
std::string version_with_commit();

}  // namespace penumbra::app
