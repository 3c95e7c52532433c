#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "base/result.h"
#include "fleet/message.h"

namespace penumbra::fleet {

/// A record of 100,000 scopes has 2.3 MB. A link refuses a longer frame before it reads it.
constexpr std::size_t kLongestMessage = 16 * 1024 * 1024;

/// Proxies form a fleet only if they have the same number. Increase it with every change of a message, a call or a rule
/// that a running proxy of the release before would get wrong. An upgrade then requires a restart of all proxies.
constexpr int kProtocol = 3;

/// One message between members, without a length of its own. All numbers are big-endian.
///
///     u8 kind · the kind's fields · u64 revision · the record, if the revision is not 0
///
/// `known`: the newest revision that the other side has acknowledged. An older record, or that one, is left out.
void encode(const Message& message, Revision known, Bytes& out);
Result<Message> decode(BytesView bytes);

/// The record by itself. Numbers are u64, members u32. A list is a u32 count and its entries in ascending order.
///
///     term · leader · write · epoch · members · removed · u32 0
///     · scopes (u32 id, u8 phase, u8 forwarded, u64 forwarded since)
///     · u8 needs_store · announced · u32 generation · journals (term, member, u8 state, u32 scopes)
///     · history (term, first write, last write)
void encode(const Record& record, Writer& out);
Result<Record> decode_record(Reader& in);

}  // namespace penumbra::fleet
