#include "sim/store/query/paging_state.h"

#include "cql/protocol/notation.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

Result<PagingState> read_state(Reader& in) {
    PagingState state;
    TRY(state.remaining, in.i32());
    TRY(state.remaining_in_partition, in.i32());
    TRY(const auto key, cql::read_short_bytes(in));
    state.key = {cql::murmur3_token(key), copy_of(key)};
    while (!in.done()) {
        TRY(const auto value, cql::read_short_bytes(in));
        state.clustering.push_back(copy_of(value));
    }
    return state;
}

}  // namespace

Bytes PagingState::encode(std::uint64_t format) const {
    Bytes bytes;
    Writer out(bytes);
    out.u64(format);
    out.i32(remaining);
    out.i32(remaining_in_partition);
    cql::write_short_bytes(out, key.bytes);
    for (const auto& value : clustering) cql::write_short_bytes(out, value);
    return bytes;
}

Result<PagingState> PagingState::decode(BytesView bytes, std::uint64_t format) {
    Reader in(bytes);
    if (const auto found = in.u64(); found && found.value() == format) {
        if (auto state = read_state(in); state && state.value().remaining > 0) return state;
    }
    return refuse(cql::ErrorCode::protocol_error, "Invalid value for the paging state");
}

}  // namespace penumbra::sim
