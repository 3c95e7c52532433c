#pragma once

#include <string_view>

/// stdio writes to its descriptors with calls that cannot be replaced. So, before main(), this file replaces stdout,
/// stderr and the buffers of std::cout, std::cerr and std::clog with unbuffered streams that call write().
namespace penumbra::sim::kernel {

/// Writes to a real descriptor, also from inside a simulation. Returns false if that fails.
bool write_real(int descriptor, std::string_view text);

}  // namespace penumbra::sim::kernel
