#include "cql/names/renamed_response.h"

#include <array>
#include <utility>

#include "cql/names/renamed_text.h"
#include "cql/protocol/cursor.h"
#include "cql/protocol/type_walk.h"

namespace penumbra::cql {

namespace {

/// Walks a response as native_protocol_v5.spec 4.2 lays it out. It stops at the first malformed part, which the
/// frame's decoder reports.
class ResponseWalk {
  public:
    ResponseWalk(const FrameView& frame, const Renaming& names, FrameEdit& edit)
        : frame_(frame), in_(frame.body(), 0), names_(names), edit_(edit) {}

    Renamed run() {
        const auto& header = frame_.header;
        if (header.has(header_flag::kTracing)) in_.take(16);
        if (header.has(header_flag::kWarning)) repeat(in_.u16(), [this] { text(renamed_prose); });
        if (header.has(header_flag::kCustomPayload)) {
            repeat(in_.u16(), [this] {
                in_.string();
                in_.bytes();
            });
        }
        if (header.opcode == Opcode::result) result();
        if (header.opcode == Opcode::error) error();
        if (header.opcode == Opcode::event && in_.string() == "SCHEMA_CHANGE" && !schema_change())
            return Renamed::hidden;
        return renamed_;
    }

  private:
    template <class Step>
    void repeat(std::uint32_t count, Step step) {
        for (; count > 0 && in_.ok(); --count) step();
    }

    void put(std::size_t at, std::string_view old, std::string_view text) {
        if (old == text || text.size() > 0xFFFF) return;
        if (std::exchange(renamed_, Renamed::yes) == Renamed::no) edit_.reset(frame_);
        replace_string(edit_, at, old, text);
    }

    /// Returns false if the keyspace has no other name.
    bool keyspace() {
        const auto at = in_.position();
        const auto old = in_.string();
        const auto name = names_(old);
        put(at, old, name.value_or(old));
        return name.has_value();
    }

    void text(std::string (*rename)(std::string_view, const Renaming&)) {
        const auto at = in_.position();
        const auto old = in_.string();
        put(at, old, rename(old, names_));
    }

    void custom_type() {
        // Every vector and, before v5, every duration is a custom type.
        if (Cursor(in_).string().find("UserType(") != std::string_view::npos) return text(renamed_class);
        in_.string();
    }

    void column_name() {
        if (Cursor(in_).string().contains('(')) return text(renamed_expression);
        in_.string();
    }

    void columns(std::uint32_t flags, std::uint32_t count) {
        if (flags & metadata_flag::kNoMetadata) return;
        const bool has_one_table = (flags & metadata_flag::kGlobalTable) != 0;
        const auto table = [this] {
            keyspace();
            in_.string();
        };
        if (has_one_table) table();
        repeat(count, [&] {
            if (!has_one_table) table();
            column_name();
            walk_type(in_, [this] { custom_type(); }, [this] { keyspace(); });
        });
    }

    void rows_metadata() {
        const auto flags = in_.u32();
        const auto count = in_.u32();
        if (flags & metadata_flag::kMorePages) in_.bytes();
        if (frame_.version() == ProtocolVersion::v5 && (flags & metadata_flag::kChanged)) in_.short_bytes();
        columns(flags, count);
    }

    void prepared() {
        in_.short_bytes();
        if (frame_.version() == ProtocolVersion::v5) in_.short_bytes();
        const auto flags = in_.u32();
        const auto count = in_.u32();
        if (frame_.version() != ProtocolVersion::v3) in_.take(std::size_t{2} * in_.u32());
        columns(flags, count);
        rows_metadata();
    }

    bool schema_change() {
        in_.string();
        in_.string();
        return keyspace();
    }

    void result() {
        const auto kind = static_cast<ResultKind>(in_.i32());
        if (kind == ResultKind::rows) rows_metadata();
        if (kind == ResultKind::set_keyspace) keyspace();
        if (kind == ResultKind::prepared) prepared();
        if (kind == ResultKind::schema_change) schema_change();
    }

    void error() {
        const auto code = static_cast<ErrorCode>(in_.i32());
        text(renamed_prose);
        if (code == ErrorCode::already_exists || code == ErrorCode::function_failure) keyspace();
    }

    const FrameView& frame_;
    Cursor in_;
    const Renaming& names_;
    FrameEdit& edit_;
    Renamed renamed_ = Renamed::no;
};

}  // namespace

Renamed rename_response(const FrameView& frame, const Renaming& names, FrameEdit& edit) {
    return ResponseWalk(frame, names, edit).run();
}

void replace_string(FrameEdit& edit, std::size_t at, std::string_view old, std::string_view text) {
    std::array<Byte, 2> size{};
    store_be(size.data(), static_cast<std::uint16_t>(text.size()));
    edit.splice(at, size.size(), size);
    edit.splice(at + size.size(), old.size(), bytes_of(text));
}

}  // namespace penumbra::cql
