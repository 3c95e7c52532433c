#pragma once

#include <string_view>

namespace penumbra {

/// Named faults for tests: `if (INJECT("proxy.drop_shadow_write")) ...`. PENUMBRA_INJECT="name=N,other=1" turns them
/// on, and every N-th pass is hit.
///
/// Only the simulation and sanitized programs read that variable. The `release` program does not, so it shares its
/// libraries with the simulation's mutants and pays one predicted branch. The packages have no such branch.
#ifdef PENUMBRA_FAULTS
/// Reads PENUMBRA_INJECT. Call it before the first thread starts.
void enable_faults();
extern bool has_faults;
[[gnu::cold]] bool injected(std::string_view name);
#define INJECT(name) (::penumbra::has_faults && ::penumbra::injected(name))
#else
#define INJECT(name) (false)
#endif

}  // namespace penumbra
