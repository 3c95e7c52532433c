#include "kube/convert/rack_volumes.h"

#include <algorithm>
#include <array>

namespace penumbra::kube {

namespace {

constexpr std::string_view kVolumes = "ScyllaCluster spec.datacenter.racks[].volumes";

/// What cass-operator and k8ssandra-operator call their own volumes, ConfigMaps and Secrets.
bool is_operators_volume(const Node& volume) {
    constexpr std::array<std::string_view, 13> marks{
        "medusa",        "metrics-agent-config",    "metric-collector", "cass-vector", "vector-lib",
        "vector-config", "jmx-credentials",         "server-config",    "server-logs", "per-node-config",
        "cassandra-tmp", "encryption-cred-storage", "management-api-"};
    for (const auto* path : {"name", "configMap.name", "secret.secretName", "persistentVolumeClaim.claimName"}) {
        const Node* name = volume.at(path);
        if (name && std::any_of(marks.begin(), marks.end(),
                                [&](std::string_view mark) { return name->text.find(mark) != std::string::npos; }))
            return true;
    }
    return false;
}

void add(Node& extra, const std::string& name, const Node& source, std::vector<Node> mounts) {
    Node volume = Node::map();
    volume.set("name", Node::string(name));
    for (const auto& entry : source.entries) {
        if (entry.key != "name") volume.set(entry.key, entry.value);
    }
    extra["volumes"].push(std::move(volume));
    for (auto& mount : mounts) extra["volumeMounts"].push(std::move(mount));
}

void of_storage_config(Mapper& map, Node& extra) {
    const auto volumes = map.items("spec.storageConfig.additionalVolumes");
    for (std::size_t i = 0; i < volumes.size(); ++i) {
        const auto path = join_path("spec.storageConfig.additionalVolumes", i);
        const auto mount = map.text(path + ".mountPath");
        const Node* source = volumes[i].find("volumeSource");
        if (!source) {
            if (map.accounted_for(path)) continue;  // its size went into the rack's claim
            if (mount.find("commitlog") != std::string::npos) {
                map.dropped(path,
                            "a separate commit log disk gains nothing on NVMe, and a rack has one claim per node");
            } else {
                map.decision(path, {}, {},
                             "a rack supports only one claim per node. If this volume holds data, increase --storage "
                             "by its size");
            }
            continue;
        }
        Node volume = *source;
        volume.set("name", Node::string(map.text(path + ".name")));
        if (is_operators_volume(volume)) {
            map.dropped(path, "used only by K8ssandra components, which do not run with ScyllaDB");
            continue;
        }
        Node place = Node::map();
        place.set("name", Node::string(map.text(path + ".name")));
        place.set("mountPath", Node::string(mount));
        add(extra, map.text(path + ".name"), *source, {std::move(place)});
        if (mount.find("cassandra") != std::string::npos) {
            map.decision(path, std::string(kVolumes) + ", .volumeMounts", mount,
                         "mounted where Cassandra looks for it; ScyllaDB reads /etc/scylla and /var/lib/scylla");
        } else {
            map.mapped(path, std::string(kVolumes) + ", .volumeMounts", "the same volume at the same path");
        }
    }
}

/// How Cassandra's container mounts a volume of the pod's template.
std::vector<Node> mounts_of(const Mapper& map, const std::string& volume) {
    std::vector<Node> found;
    for (const auto& container : map.items("spec.podTemplateSpec.spec.containers")) {
        if (text_at(container, "name") != "cassandra") continue;
        for (const auto& mount : items_at(container, "volumeMounts")) {
            const Node* which = mount.find("name");
            if (which && which->text == volume && mount.find("mountPath")) found.push_back(mount);
        }
    }
    return found;
}

}  // namespace

Node rack_volumes(Mapper& map) {
    Node extra = Node::map();
    of_storage_config(map, extra);
    const auto volumes = map.items("spec.podTemplateSpec.spec.volumes");
    for (std::size_t i = 0; i < volumes.size(); ++i) {
        const auto path = join_path("spec.podTemplateSpec.spec.volumes", i);
        const auto name = map.text(path + ".name");
        auto mounts = mounts_of(map, name);
        if (is_operators_volume(volumes[i])) {
            map.dropped(path, "used only by K8ssandra components, which do not run with ScyllaDB");
        } else if (mounts.empty()) {
            map.dropped(path, "nothing mounts it: the containers that used it are not converted");
        } else {
            add(extra, name, volumes[i], std::move(mounts));
            map.mapped(path, std::string(kVolumes), "the same volume");
        }
    }
    return extra;
}

bool belongs_to_another_operator(std::string_view name) {
    constexpr std::array<std::string_view, 4> marks{"cassandra.datastax.com/", "k8ssandra.io/", "app.kubernetes.io/",
                                                    "kubectl.kubernetes.io/"};
    return std::any_of(marks.begin(), marks.end(),
                       [&](std::string_view mark) { return name.find(mark) != std::string_view::npos; });
}

}  // namespace penumbra::kube
