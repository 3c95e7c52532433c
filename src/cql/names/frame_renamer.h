#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "cql/names/keyspace_map.h"
#include "cql/names/system_read.h"
#include "cql/protocol/frame_edit.h"

namespace penumbra::cql {

/// Applies a KeyspaceMap to the plain frames of one connection to the target. Its caller uses and sees only the
/// applications' names.
///
/// A request that cannot be translated is replaced by OPTIONS, and the response to that by an ERROR. The caller so gets
/// every outcome in the usual way, and the node never sees the statement.
class FrameRenamer {
  public:
    explicit FrameRenamer(KeyspaceMapPtr map) : map_(std::move(map)) {}

    /// Translates the request that `out` has from `from` to its end. `keyspace` is the connection's.
    void request(Bytes& out, std::size_t from, std::string_view keyspace);
    /// Returns `frame` itself, or its translation in `buffer`. Nothing for the event of a hidden keyspace.
    std::optional<FrameView> response(const FrameView& frame, Bytes& buffer);

  private:
    /// A prepared system read gets an id that holds its text, and its EXECUTE becomes a QUERY. Any connection can then
    /// translate its values and rows.
    struct TextId {
        std::string id;
    };

    /// Each appends the new frame to `out`, or nothing if the frame stays.
    Status translate(const FrameView& frame, std::string_view keyspace, Bytes& out);
    Status translate_query(const FrameView& frame, std::string_view keyspace, Bytes& out);
    Status translate_prepare(const FrameView& frame, std::string_view keyspace, Bytes& out);
    Status translate_execute(const FrameView& frame, std::string_view keyspace, Bytes& out);
    Status translate_batch(const FrameView& frame, std::string_view keyspace, Bytes& out);
    Result<std::string> text_for_target(const Statement& statement, std::string_view keyspace) const;
    Status rename_field(std::size_t at, std::optional<std::string_view> keyspace);

    using Expected = std::variant<Error, SystemRead, TextId>;
    Status finish(const Expected& expected, const FrameView& frame, Bytes& out);

    KeyspaceMapPtr map_;
    std::map<std::int16_t, Expected> expected_;  ///< by stream, for the few requests whose response needs more
    FrameEdit edit_;
};

}  // namespace penumbra::cql
