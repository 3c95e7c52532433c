#pragma once

#include <cstdint>

namespace penumbra::sync {

enum class SampleSize : std::uint8_t {
    thin,     ///< shows a lost table; for a dry run, which a script may repeat at any rate
    regular,  ///< shows a lost range of 1 % of the ring
    of_wave,  ///< the same before a switch, if a dense one has preceded it in its wave
    dense,    ///< shows a lost 1 % that is scattered over the ring
};

}  // namespace penumbra::sync
