#include "kube/validate/rules.h"

#include <algorithm>
#include <map>
#include <vector>

#include <fmt/format.h>

#include "kube/validate/validate.h"

namespace penumbra::kube {

std::optional<Quantity> quantity_at(const Node& node, std::string_view path) {
    const Node* found = node.at(path);
    return found && found->is_scalar() ? Quantity::parse(found->text) : std::nullopt;
}

void check_names(const Node& root, Diagnostics& out) {
    const Node* name = root.at("metadata.name");
    // cass-operator cleans the names of what it makes, so its own object may have dots, as the API server has it.
    const bool dots = text_at(root, "kind") == "CassandraDatacenter";
    const auto* metadata = root.entry("metadata");
    if (!name || !name->is_scalar()) {
        out.error(metadata ? metadata->mark : Mark{1, 1}, "metadata.name", "required but missing",
                  "set a name for the object");
    } else if (dots ? !is_dns_subdomain(name->text) : !is_dns_label(name->text)) {
        out.error(name->mark, "metadata.name", fmt::format("`{}` is not a DNS label", name->text),
                  fmt::format("lower-case letters, digits and dashes: `{}`", to_dns_label(name->text)));
    }
    if (const Node* space = root.at("metadata.namespace"); space && space->is_scalar() && !is_dns_label(space->text)) {
        out.error(space->mark, "metadata.namespace", fmt::format("`{}` is not a DNS label", space->text),
                  "lower-case letters, digits and dashes");
    }
}

void check_resources(const Node& resources, const std::string& path, Diagnostics& out) {
    static const std::vector<std::string> known{"cpu", "memory", "ephemeral-storage"};
    for (const auto* part : {"requests", "limits"}) {
        for (const auto& entry : entries_at(resources, part)) {
            const bool fits = std::find(known.begin(), known.end(), entry.key) != known.end() ||
                              entry.key.starts_with("hugepages-") || entry.key.find('/') != std::string::npos;
            if (fits) continue;
            const auto nearest = nearest_name(entry.key, known);
            out.error(entry.mark, join_path(path + "." + part, entry.key),
                      fmt::format("a container has no resource `{}`", entry.key),
                      nearest.empty() ? "cpu, memory, ephemeral-storage, hugepages-*, or a name with a domain"
                                      : fmt::format("did you mean `{}`?", nearest));
        }
    }
    for (const auto& entry : entries_at(resources, "requests")) {
        const auto request = entry.value.is_scalar() ? Quantity::parse(entry.value.text) : std::nullopt;
        const auto limit = quantity_at(resources, join_path("limits", entry.key));
        if (request && limit && *request > *limit) {
            out.error(entry.value.mark, join_path(path + ".requests", entry.key),
                      fmt::format("the request of {} exceeds the limit", entry.value.text),
                      "the API server refuses a request above its limit");
        }
    }
}

void check_unique_names(const Node& list, const std::string& path, std::string_view what, Diagnostics& out) {
    std::map<std::string, Mark> seen;
    for (std::size_t i = 0; i < list.items.size(); ++i) {
        const Node* name = list.items[i].find("name");
        if (!name || !name->is_scalar()) continue;
        const auto [first, fresh] = seen.try_emplace(name->text, name->mark);
        if (!fresh) {
            out.error(
                name->mark, join_path(path, i) + ".name",
                fmt::format("two {} are named `{}`; the other is on line {}", what, name->text, first->second.line));
        }
    }
}

}  // namespace penumbra::kube
