#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "yaml/diagnostics.h"
#include "yaml/node.h"

namespace penumbra::yaml {

/// What one file may hold: the clusters of a large company in one file, and far below what could hurt. Aliases count
/// as what they expand to. README.md names these numbers.
struct YamlLimits {
    std::size_t bytes = 16u << 20;
    std::size_t nodes = 1'000'000;
    std::size_t depth = 64;
    std::size_t documents = 10'000;
    /// A map keeps every entry of a key that appears twice.
    bool allows_repeated_keys = false;
    /// Text without quotes may have typographic quotes and invisible characters.
    bool allows_look_alikes = true;

    /// For reading back what we wrote ourselves, which may be larger than any input.
    static constexpr YamlLimits none() { return {SIZE_MAX, SIZE_MAX, 256, SIZE_MAX}; }
};

/// One document of a file. `footer` are comments behind its last field.
struct Document {
    Node root;
    std::vector<std::string> footer;
};

/// Reads every document of a file. What is wrong goes to `out` with its place; the documents read before it are
/// returned. Duplicate keys, keys that are not text, unknown tags and endless aliases are errors; merge keys (`<<`) are
/// applied as kubectl does. No exception leaves this function.
std::vector<Document> read_yaml(std::string_view source, Diagnostics& out, const YamlLimits& limits = {});

}  // namespace penumbra::yaml
