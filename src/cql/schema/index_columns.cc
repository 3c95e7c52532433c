#include "cql/schema/index_columns.h"

#include <utility>

namespace penumbra::cql {

std::optional<IndexColumns> parse_index_columns(std::string_view stored) {
    if (!stored.starts_with('{')) return std::nullopt;
    IndexColumns found;
    std::string member;
    for (std::size_t at = stored.find('"'); at != std::string_view::npos; at = stored.find('"', at + 1)) {
        std::string text;
        for (++at; at < stored.size() && stored[at] != '"'; ++at) {
            if (stored[at] == '\\' && at + 1 < stored.size()) ++at;
            text += stored[at];
        }
        const auto next = stored.find_first_not_of(' ', at + 1);
        if (next != std::string_view::npos && stored[next] == ':') {
            member = std::move(text);
        } else if (member == "pk") {
            found.partition_key.push_back(std::move(text));
        } else {
            found.columns.insert(member == "tc" ? found.columns.begin() : found.columns.end(), std::move(text));
        }
    }
    if (found.columns.empty()) return std::nullopt;
    return found;
}

}  // namespace penumbra::cql
