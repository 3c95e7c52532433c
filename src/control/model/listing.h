#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

/// Lists in messages, which show only their first entries.
namespace penumbra::control {

/// "shop.a, shop.b, shop.c and 4 more"
inline std::string first_names(const std::vector<std::string>& names, std::size_t most,
                               std::string_view separator = ", ") {
    const auto shown = fmt::to_string(fmt::join(std::span(names).first(std::min(names.size(), most)), separator));
    return names.size() > most ? fmt::format("{} and {} more", shown, names.size() - most) : shown;
}

/// "one problem; another one (and 4 more)"
inline std::string first_items(const std::vector<std::string>& items, std::size_t most = 20) {
    const auto shown = fmt::to_string(fmt::join(std::span(items).first(std::min(items.size(), most)), "; "));
    return items.size() > most ? fmt::format("{} (and {} more)", shown, items.size() - most) : shown;
}

}  // namespace penumbra::control
