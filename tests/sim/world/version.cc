// The program's own version names the commit, so each commit would change every trace.

#include "app/version.h"

namespace penumbra::app {

std::string version() {
    return "0.2.0";
}

std::string commit() {
    return "simulated";
}

std::string version_with_commit() {
    return "0.2.0 (simulated)";
}

}  // namespace penumbra::app
