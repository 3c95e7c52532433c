#pragma once

#include <vector>

#include "proxy/request/exchange.h"
#include "sync/pending/effect.h"

namespace penumbra::proxy {

/// Appends one write for each part of the piece's plan. A timestamp in the text wins over `timestamp`.
void append_effect_writes(const Exchange::Piece& piece, std::int64_t timestamp, std::vector<sync::EffectWrite>& out);

}  // namespace penumbra::proxy
