#pragma once

#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "cql/types/type.h"

namespace penumbra::proxy {

/// The JSON text of the member that INSERT JSON assigns to `column`. Other members are skipped without being parsed.
std::optional<std::string_view> json_member(std::string_view object, std::string_view column);

/// The value that a server makes of a JSON scalar. Nothing for null, and for types that servers convert differently.
std::optional<Bytes> json_key_value(const cql::DataType& type, std::string_view json);

/// The JSON text of an array's first element. Empty for an empty array, and nothing if `array` is not an array.
std::optional<std::string_view> json_first_element(std::string_view array);

}  // namespace penumbra::proxy
