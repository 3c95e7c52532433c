#include "proxy/split/merge_cursor.h"

#include "cql/protocol/notation.h"
#include "proxy/client/paging.h"

namespace penumbra::proxy {

Bytes MergeCursor::encode() const {
    Bytes state(kPagingTag.begin(), kPagingTag.end());
    Writer out(state);
    out.u8(kMergedPaging);
    out.u64(rows);
    out.u64(epoch);
    for (const auto& side : sides) {
        out.u8(side.is_exhausted ? 1 : 0);
        cql::write_value(out, BytesView(side.page));
    }
    out.u16(static_cast<std::uint16_t>(last_key.size()));
    for (const auto& column : last_key) cql::write_value(out, BytesView(column));
    return state;
}

Result<MergeCursor> MergeCursor::decode(BytesView state) {
    if (!is_merged_paging_state(state)) return fail(Errc::malformed, "the paging state belongs to another read");
    Reader in(state.subspan(kPagingTagSize));
    MergeCursor cursor;
    TRY(cursor.rows, in.u64());
    TRY(cursor.epoch, in.u64());
    for (auto& side : cursor.sides) {
        TRY(const auto exhausted, in.u8());
        TRY(const auto page, cql::read_bytes(in));
        side = {copy_of(page.bytes()), exhausted != 0};
    }
    TRY(auto columns, in.u16());
    for (; columns > 0; --columns) {
        TRY(const auto column, cql::read_bytes(in));
        cursor.last_key.push_back(copy_of(column.bytes()));
    }
    return cursor;
}

}  // namespace penumbra::proxy
