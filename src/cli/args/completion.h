#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/environment/declared.h"

/// The shells ask `penumbra completion words`, so that all of them offer the same, names of migrations included.
namespace penumbra::cli {

/// What a shell is to read at its start; nothing for one that is not known.
std::optional<std::string> completion_script(std::string_view shell);

/// Names that only the server knows, or none.
using NamesOf = std::function<std::vector<std::string>(DeclaredVerb::Names)>;

/// What may stand for the last of the words, one a line: the word, a tab, what it is. ":files" where it is a file.
std::string complete(std::span<const std::string> typed, std::span<const DeclaredVerb> verbs, const NamesOf& names_of);

}  // namespace penumbra::cli
