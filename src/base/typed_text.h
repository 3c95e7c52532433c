#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

/// Files that people type, as editors, PowerShell and word processors leave them.
namespace penumbra {

/// The text of a file that was saved as UTF-8, UTF-16 or UTF-32, with or without a byte order mark: as UTF-8, without
/// the mark, with \n between the lines. Bytes of an older code page stay as they are, since nothing tells which it was.
/// `name` is for the message when the bytes are not what their mark claims.
Result<std::string> decode_typed_text(std::string_view bytes, std::string_view name);

/// The offset of the first byte that is NUL or not UTF-8.
std::optional<std::size_t> find_foreign_byte(std::string_view text);

/// Without its end; `number` is from 1. Empty past the last line.
std::string_view line_of(std::string_view text, int number);

/// Why a character of `text` is not the one that it looks like: a typographic quote, a no-break space.
std::optional<std::string_view> look_alike(std::string_view text);

/// A slip that is plain to see in the text, where a YAML parser says that it gave up but not why.
struct YamlSlip {
    int line = 0;    ///< from 1
    int column = 0;  ///< from 1
    std::string what;
};
/// The slip in `line`, where the parser gave up, or in the line before it.
std::optional<YamlSlip> find_yaml_slip(std::string_view text, int line);

}  // namespace penumbra
