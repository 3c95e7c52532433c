// Every program of the simulation has the named faults, which tests/sim/mutants turns on.

#include "base/inject.h"

namespace penumbra::sim::rounds {

// The call is in a static initializer, because GoogleTest owns main() of the scenarios.
extern const bool kFaultsAreEnabled = (enable_faults(), true);

}  // namespace penumbra::sim::rounds
