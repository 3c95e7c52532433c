#pragma once

#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "sync/guard/acceptance.h"

namespace penumbra::sync {

/// Only for the decoders of the payloads that are written with an Acceptance.
class StoredAcceptance {
  public:
    static Acceptance read() { return {}; }
};

/// A run in a journal payload is a u32 length and that many bytes.
inline void write_run(Writer& out, BytesView bytes) {
    out.u32(static_cast<std::uint32_t>(bytes.size()));
    out.raw(bytes);
}
inline void write_run(Writer& out, std::string_view text) {
    write_run(out, penumbra::bytes_of(text));
}

inline Result<BytesView> read_run(Reader& in) {
    TRY(const auto size, in.u32());
    return in.take(size);
}
inline Result<std::string> read_text(Reader& in) {
    TRY(const auto bytes, read_run(in));
    return std::string(text_of(bytes));
}
/// The first byte of a payload that has an Effect.
constexpr std::uint8_t kPayloadWithEffect = 13;

}  // namespace penumbra::sync
