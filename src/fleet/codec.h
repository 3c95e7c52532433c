#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "base/result.h"
#include "fleet/message.h"

namespace penumbra::fleet {

/// A record of 100,000 scopes has 2.3 MB. A link refuses a longer frame before it reads it.
constexpr std::size_t kLongestMessage = 16 * 1024 * 1024;

/// Protocol 1 knows no announcements, no journal handover and no second part of the record.
enum class Protocol : std::uint8_t { v1 = 1, v2 = 2 };

/// One message between members, without a length of its own. All numbers are big-endian.
///
///     u8 protocol · u8 kind · the kind's fields · u64 revision · the record, if the revision is not 0
///
/// `known`: the newest revision that the other side has acknowledged. An older record, or that one, is left out.
void encode(const Message& message, Revision known, Protocol protocol, Bytes& out);
Result<Message> decode(BytesView bytes);

/// The record by itself. Numbers are u64, members u32. A list is a u32 count and its entries in ascending order.
///
///     term · leader · write · epoch · members · removed · a list of (term, member) that only protocol 1 uses
///     · scopes (u32 id, u8 phase, u8 flags: 1 forwarded, 2 used by protocol 1, u64 forwarded since)
///
/// The second part follows. A proxy of protocol 1 ignores it in the store, and drops it when it leads.
///
///     u8 needs_store · announced · u32 generation · journals (term, member, u8 state, u32 scopes)
///     · history (term, first write, last write)
void encode(const Record& record, Writer& out, Protocol protocol = Protocol::v2);
Result<Record> decode_record(Reader& in);

}  // namespace penumbra::fleet
