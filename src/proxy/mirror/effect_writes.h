#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "proxy/request/client_request.h"
#include "sync/pending/effect.h"

namespace penumbra::proxy {

/// Appends one write for each part of the piece's plan. A timestamp in the text wins over `timestamp`.
void append_effect_writes(const Piece& piece, std::int64_t timestamp, std::vector<sync::EffectWrite>& out);

/// The same for the journal, where each of the ListedPartitions has a write of its own.
std::vector<sync::EffectWrite> effect_writes(std::span<const Piece> pieces, std::int64_t timestamp);
/// Those writes without their statements.
std::vector<sync::EffectWrite> effect_rows(std::span<const Piece> pieces);

/// What one scope's journal entries carry of an effect.
struct EffectShare {
    sync::Effect effect;
    std::vector<std::size_t> positions = {};  ///< for each write, its position in the whole effect
};

/// A failover applies each scope's entries on its own, so a write must be in one share only. A list or counter change
/// of several scopes is applied by the first of them, and is at risk in all. `scopes` are those that get entries.
EffectShare share_of(const sync::Effect& whole, std::span<const Piece> pieces, const Scopes& scopes,
                     routing::ScopeId scope);

}  // namespace penumbra::proxy
