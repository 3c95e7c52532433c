#pragma once

#include <algorithm>
#include <cstddef>

#include "proxy/request/client_request.h"
#include "proxy/shard/proxy_options.h"

namespace penumbra::proxy {

/// Estimates the bytes that a write takes in the journal if the shadow misses it. It follows the layout of
/// JournalEntries, but reads no values: every shadowed write pays for this call.
inline std::size_t estimate_journal_size(const ClientRequest& request, Durability durability) {
    constexpr std::size_t kRecordHeader = 48;
    constexpr std::size_t kStatementFraming = 22;  // with a default TTL
    constexpr std::size_t kPreparedFraming = 28;   // with the id
    constexpr std::size_t kRowFraming = 14;
    constexpr std::size_t kKeyColumn = 16;  // a guess between a number and a uuid, with the length

    std::size_t statement = kStatementFraming + request.required_keyspace().size() + request.frame.size();
    std::size_t intents = 0;
    for (const auto& piece : request.pieces) {
        if (piece.prepared) {
            const auto& text = *piece.prepared->text;
            statement += kPreparedFraming + text.text_for_clusters().size() + text.keyspace.size();
        }
        for (const auto& part : piece.plan->parts) {
            const auto key = kKeyColumn * (part.key.size() + part.clustering.size());
            const auto row = kRowFraming + part.keyspace.size() + part.table.size() + key;
            statement += row;
            intents += kRecordHeader + row;
        }
    }
    // The entry of a condition, a list or a counter also holds the write's effect.
    if (request.traits.mirroring != Mirroring::exact) statement *= 2;
    // An intent is settled at once, but its record stays in a segment that the pending write keeps.
    if (durability != Durability::intent) intents = 0;
    return (kRecordHeader + statement + intents) * std::max<std::size_t>(request.scopes.size(), 1);
}

}  // namespace penumbra::proxy
