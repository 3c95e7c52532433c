#include "kube/model/cloud.h"

#include <array>
#include <regex>
#include <string>
#include <utility>

namespace penumbra::kube {

namespace {

using Hint = std::pair<std::string_view, Cloud>;

/// Keys of labels that a cloud's own Kubernetes puts on its workers.
constexpr std::array kLabels{
    Hint{"eks.amazonaws.com", Cloud::aws},         Hint{"karpenter.k8s.aws", Cloud::aws},
    Hint{"alpha.eksctl.io", Cloud::aws},           Hint{"cloud.google.com", Cloud::gcp},
    Hint{"topology.gke.io", Cloud::gcp},           Hint{"kubernetes.azure.com", Cloud::azure},
    Hint{"topology.disk.csi.azure", Cloud::azure},
};
/// Beginnings of storage classes, and registries of images.
constexpr std::array kDisksAndImages{
    Hint{"gp2", Cloud::aws},         Hint{"gp3", Cloud::aws},          Hint{"io1", Cloud::aws},
    Hint{"io2", Cloud::aws},         Hint{"ebs", Cloud::aws},          Hint{"pd-", Cloud::gcp},
    Hint{"premium-rwo", Cloud::gcp}, Hint{"standard-rwo", Cloud::gcp}, Hint{"hyperdisk", Cloud::gcp},
    Hint{"managed-", Cloud::azure},  Hint{"azure", Cloud::azure},      Hint{".dkr.ecr.", Cloud::aws},
    Hint{"gcr.io/", Cloud::gcp},     Hint{".pkg.dev/", Cloud::gcp},    Hint{".azurecr.io/", Cloud::azure},
};

bool is_place_or_type(std::string_view key) {
    return key == "zone" || key.ends_with("/zone") || key.ends_with("/region") || key.ends_with("/instance-type");
}

/// The first cloud that a label's key or value gives away.
Cloud of_workers(const Node& node, std::string_view key) {
    if (node.is_scalar() && is_place_or_type(key)) return cloud_of_name(node.text);
    for (const auto& item : node.items) {
        if (const auto found = of_workers(item, key); found != Cloud::unknown) return found;
    }
    // An expression of a node affinity: the key stands beside its values.
    if (const Node* values = node.find("values"); values && node.find("key")) {
        if (const auto found = of_workers(*values, node.find("key")->text); found != Cloud::unknown) return found;
    }
    for (const auto& entry : node.entries) {
        for (const auto& [label, cloud] : kLabels) {
            if (entry.key.starts_with(label) || (entry.key == "key" && entry.value.text.starts_with(label)))
                return cloud;
        }
        if (const auto found = of_workers(entry.value, entry.key); found != Cloud::unknown) return found;
    }
    return Cloud::unknown;
}

}  // namespace

std::string_view to_string(Cloud cloud) {
    switch (cloud) {
        case Cloud::unknown:
            return "unknown";
        case Cloud::aws:
            return "AWS";
        case Cloud::gcp:
            return "Google Cloud";
        case Cloud::azure:
            return "Azure";
    }
    return "unknown";
}

Cloud cloud_of_name(std::string_view name) {
    static const std::array<std::pair<std::regex, Cloud>, 5> forms{{
        {std::regex("(af|ap|ca|cn|eu|il|me|mx|sa|us)(-gov|-iso[a-z]?)?-[a-z]+-[0-9][a-z]?"), Cloud::aws},
        {std::regex("[a-z]+[0-9]+[a-z-]*\\.([0-9]*x?large|medium|small|micro|nano|metal.*)"), Cloud::aws},
        {std::regex("(africa|asia|australia|europe|me|northamerica|southamerica|us)-[a-z]+[0-9]+(-[a-z])?"),
         Cloud::gcp},
        {std::regex("[a-z][0-9]+[a-z]*-(standard|highmem|highcpu|megamem|ultramem|hypermem|medium|small|micro).*"),
         Cloud::gcp},
        {std::regex("Standard_.*|((north|south|east|west|central)+(us|europe|asia|india)|(australia|brazil|canada|"
                    "france|germany|italy|israel|japan|korea|mexico|norway|poland|qatar|southafrica|spain|sweden|"
                    "switzerland|uae|uk)[a-z]*)[0-9]?(-[0-9])?"),
         Cloud::azure},
    }};
    for (const auto& [form, cloud] : forms) {
        if (std::regex_match(name.begin(), name.end(), form)) return cloud;
    }
    return Cloud::unknown;
}

Cloud cloud_of_datacenter(const Node& datacenter) {
    if (const Node* spec = datacenter.find("spec")) {
        if (const auto found = of_workers(*spec, {}); found != Cloud::unknown) return found;
    }
    for (const auto* path : {"spec.storageConfig.cassandraDataVolumeClaimSpec.storageClassName", "spec.serverImage"}) {
        const Node* node = datacenter.at(path);
        if (!node || !node->is_scalar()) continue;
        for (const auto& [hint, cloud] : kDisksAndImages) {
            const auto at = node->text.find(hint);
            if (at == 0 || (at != std::string::npos && hint.find('/') != std::string_view::npos) ||
                (at != std::string::npos && hint.starts_with('.')))
                return cloud;
        }
    }
    return Cloud::unknown;
}

}  // namespace penumbra::kube
