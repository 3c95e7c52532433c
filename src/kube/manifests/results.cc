#include "kube/manifests/results.h"

#include <algorithm>

#include <fmt/format.h>

#include "kube/validate/rules.h"

namespace penumbra::kube {

namespace {

std::string id_of(std::string_view kind, std::string_view name_space, std::string_view name) {
    return fmt::format("{} {}/{}", kind, name_space, name);
}

std::string id_of(const Node& object) {
    return id_of(text_at(object, "kind"), text_at(object, "metadata.namespace"), text_at(object, "metadata.name"));
}

/// The one object of a conversion that the others belong to.
const Node* cluster_of(const Conversion& conversion) {
    for (const auto& object : conversion.objects) {
        const auto kind = text_at(object, "kind");
        if (kind == "ScyllaCluster" || kind == "CassandraDatacenter") return &object;
    }
    return nullptr;
}

}  // namespace

std::string Results::free_name(const Node& object) const {
    constexpr std::size_t shortest = 12;  // ClusterNames never cuts names up to here, so a number may make them longer
    const auto kind = text_at(object, "kind"), space = text_at(object, "metadata.namespace");
    const auto name = text_at(object, "metadata.name");
    auto free = name;
    for (int number = 2; places_.contains(id_of(kind, space, free)); ++number) {
        const auto end = fmt::format("-{}", number);
        free = name.substr(0, std::max(name.size(), shortest) - end.size());
        while (free.ends_with('-')) free.pop_back();
        free += end;
    }
    return free;
}

std::optional<Results::NameClash> Results::clash_of(const Conversion& conversion) const {
    const Node* cluster = cluster_of(conversion);
    if (!cluster || !places_.contains(id_of(*cluster))) return std::nullopt;
    return NameClash{text_at(*cluster, "metadata.name"), free_name(*cluster)};
}

/// One NodeConfig prepares the workers of every cluster: a second one would do the same to the same disks.
bool Results::shares_node_config(Node& object, Report& report) {
    if (text_at(object, "kind") != "NodeConfig") return false;
    for (const auto place : node_configs_) {
        const auto& other = objects_[place];
        if (!other.find("spec")->same(*object.find("spec"))) continue;
        report.revise("NodeConfig spec", text_at(other, "metadata.name"),
                      "shared with an earlier cluster in this input");
        return true;
    }
    // A NodeConfig has no namespace, so two clusters of one name in different clouds would overwrite each other's.
    if (const auto free = free_name(object); free != text_at(object, "metadata.name")) {
        object["metadata"].set("name", Node::string(free));
        report.add({.verdict = Verdict::added,
                    .to = "NodeConfig metadata.name",
                    .now = free,
                    .why = "another cluster's NodeConfig has the default name and a different disk setup"});
    }
    node_configs_.push_back(objects_.size());
    return false;
}

void Results::add(Conversion& conversion) {
    for (auto& object : conversion.objects) {
        if (shares_node_config(object, conversion.report)) continue;
        const auto [there, fresh] = places_.try_emplace(id_of(object), objects_.size());
        if (fresh) {
            objects_.push_back(std::move(object));
        } else if (!objects_[there->second].same(object)) {  // the same content, such as a Namespace's, is needed once
            const auto what = fmt::format("{} {}", text_at(object, "kind"), text_at(object, "metadata.name"));
            conversion.report.add({.verdict = Verdict::decision,
                                   .to = what,
                                   .now = "left out",
                                   .why = "an earlier cluster in this input has an object with the same name and "
                                          "different content. Convert the "
                                          "clusters into separate namespaces (--namespace), or rename one"});
        }
    }
    conversion.objects.clear();
}

}  // namespace penumbra::kube
