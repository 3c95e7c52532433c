#include "kube/manifests/k8ssandra.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>

#include <fmt/format.h>

#include "kube/convert/scylla_objects.h"
#include "kube/model/model.h"
#include "kube/validate/rules.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

/// A field of a datacenter (or of `spec.cassandra`, for all of them) and its path in a CassandraDatacenter.
struct Place {
    std::string_view from, to;
};
constexpr std::array kPlaces{
    Place{"clusterName", "spec.clusterName"},
    Place{"serverType", "spec.serverType"},
    Place{"serverVersion", "spec.serverVersion"},
    Place{"serverImage", "spec.serverImage"},
    Place{"size", "spec.size"},
    Place{"stopped", "spec.stopped"},
    Place{"datacenterName", "spec.datacenterName"},
    Place{"racks", "spec.racks"},
    Place{"resources", "spec.resources"},
    Place{"storageConfig", "spec.storageConfig"},
    Place{"tolerations", "spec.tolerations"},
    Place{"networking", "spec.networking"},
    Place{"managementApiAuth", "spec.managementApiAuth"},
    Place{"additionalSeeds", "spec.additionalSeeds"},
    Place{"dseWorkloads", "spec.dseWorkloads"},
    Place{"cdc", "spec.cdc"},
    Place{"readOnlyRootFilesystem", "spec.readOnlyRootFilesystem"},
    Place{"softPodAntiAffinity", "spec.allowMultipleNodesPerWorker"},
    Place{"serviceAccount", "spec.serviceAccountName"},
    Place{"config.cassandraYaml", "spec.config.cassandra-yaml"},
    Place{"config.dseYaml", "spec.config.dse-yaml"},
    Place{"config.jvmOptions", "spec.config.jvm-server-options"},
    Place{"superuserSecretRef.name", "spec.superuserSecretName"},
    Place{"extraVolumes.pvcs", "spec.storageConfig.additionalVolumes"},
    Place{"extraVolumes.volumes", "spec.podTemplateSpec.spec.volumes"},
    Place{"containers", "spec.podTemplateSpec.spec.containers"},
    Place{"initContainers", "spec.podTemplateSpec.spec.initContainers"},
    Place{"podSecurityContext", "spec.podTemplateSpec.spec.securityContext"},
    Place{"podPriorityClassName", "spec.podTemplateSpec.spec.priorityClassName"},
    Place{"metadata.name", "metadata.name"},
    Place{"metadata.namespace", "metadata.namespace"},
    Place{"metadata.labels", "metadata.labels"},
    Place{"metadata.annotations", "metadata.annotations"},
    Place{"metadata.commonLabels", "spec.additionalLabels"},
    Place{"metadata.commonAnnotations", "spec.additionalAnnotations"},
    Place{"metadata.pods", "spec.podTemplateSpec.metadata"},
};

/// What a CassandraDatacenter does not take over, with what it means for a ScyllaCluster.
struct LeftOut {
    std::string_view field, why;
    Severity severity = Severity::warning;
};
constexpr std::string_view kStargate = "Stargate does not run with ScyllaDB: its clients must use CQL";
constexpr std::array kLeftOut{
    LeftOut{"k8sContext", "the datacenter runs in this Kubernetes cluster: apply its objects there"},
    LeftOut{"perNodeConfigMapRef", "settings per node are not carried over: ScyllaDB's nodes share one scylla.yaml"},
    LeftOut{"serverEncryptionStores", "Java key stores are not carried over: ScyllaDB reads PEM files"},
    LeftOut{"clientEncryptionStores", "Java key stores are not carried over: ScyllaDB reads PEM files"},
    LeftOut{"stargate", kStargate},
    LeftOut{"telemetry", "left out: the result has a ScyllaDBMonitoring", Severity::note},
    LeftOut{"mgmtAPIHeap", "left out: there is no management API", Severity::note},
    LeftOut{"jmxInitContainerImage", "left out: there is no JMX", Severity::note},
    LeftOut{"perNodeConfigInitContainerImage", "left out: per-node settings are not converted", Severity::note},
    LeftOut{"maxConcurrentRebuilds", "left out: scylla-operator replaces one node at a time", Severity::note},
};
constexpr std::array<std::string_view, 7> kSpecFields{"auth",   "cassandra",           "stargate",       "reaper",
                                                      "medusa", "externalDatacenters", "secretsProvider"};

/// Fields that k8ssandra-operator does not have: a slip in one would lose what it says.
void check_fields(const Node& node, std::string_view path, const std::vector<std::string>& known, Diagnostics& out) {
    for (const auto& entry : node.entries) {
        if (std::find(known.begin(), known.end(), entry.key) != known.end()) continue;
        const auto nearest = nearest_name(entry.key, known);
        out.add(
            nearest.empty() ? Severity::warning : Severity::error, entry.mark, join_path(path, entry.key),
            fmt::format("there is no field `{}` in {}", entry.key, path),
            nearest.empty() ? "k8ssandra-operator's API would drop it" : fmt::format("did you mean `{}`?", nearest));
    }
}

std::vector<std::string> cassandra_fields() {
    std::vector<std::string> known{"datacenters"};
    for (const auto& place : kPlaces) known.emplace_back(place.from.substr(0, place.from.find('.')));
    for (const auto& left : kLeftOut) known.emplace_back(left.field);
    return known;
}

/// `over` wins; maps are merged key by key.
void merge(Node& base, const Node& over) {
    if (!base.is_map() || !over.is_map()) {
        base = over;
        return;
    }
    for (const auto& entry : over.entries) {
        if (Node* there = base.find(entry.key)) {
            merge(*there, entry.value);
        } else {
            base.entries.push_back(entry);
        }
    }
}

void put(Node& root, std::string_view path, const Node& value) {
    Node* at = &root;
    while (!path.empty()) {
        if (!at->is_map() && !at->is_null()) return;  // not what the field holds; the check of the shape says so
        const auto key = take_until(path, ".");
        const bool is_new = !at->find(key);
        Node& below = (*at)[key];
        if (is_new) at->entries.back().mark = value.mark;  // where the user has it
        at = &below;
    }
    *at = value;
}

void services(const Node& from, Node& datacenter) {
    for (const auto& service : from.entries) {
        const auto name = service.key == "allPodsService" ? std::string("allpodsService") : service.key;
        for (const auto& [key, to] :
             {std::pair{"labels", "additionalLabels"}, {"annotations", "additionalAnnotations"}}) {
            if (const Node* entries = service.value.find(key))
                put(datacenter, fmt::format("spec.additionalServiceConfig.{}.{}", name, to), *entries);
        }
    }
}

Node make_datacenter(const Node& cluster, const Node& merged) {
    Node root = Node::map();
    root.mark = merged.mark;
    root.set("apiVersion", Node::string(kCassandraApi));
    root.set("kind", Node::string("CassandraDatacenter"));
    root["metadata"].mark = merged.mark;
    root["spec"].mark = merged.mark;
    const Node* name = cluster.at("metadata.name");
    if (name) put(root, "spec.clusterName", *name);
    if (const Node* space = cluster.at("metadata.namespace")) put(root, "metadata.namespace", *space);
    put(root, "spec.serverType", Node::string("cassandra"));
    for (const auto& place : kPlaces) {
        if (const Node* value = merged.at(place.from); value && !value->is_null()) put(root, place.to, *value);
    }
    if (const Node* found = merged.at("metadata.services")) services(*found, root);
    // k8ssandra-operator asks for passwords unless told not to. The superuser's Secret that it makes then has the name
    // that cass-operator would give it, so nothing has to name it here.
    const Node* auth = cluster.at("spec.auth");
    if (!auth || auth->as_boolean().value_or(true)) {
        for (const auto& [key, value] :
             {std::pair{"authenticator", "PasswordAuthenticator"}, {"authorizer", "CassandraAuthorizer"}}) {
            const auto path = fmt::format("spec.config.cassandra-yaml.{}", key);
            if (!root.at(path)) put(root, path, Node::string(value));
        }
    }
    return root;
}

/// Where backups go, said once in each namespace that has datacenters: other clusters of the input have their own.
void add_medusa(const Node& cluster, const Node& storage, std::vector<Node>& objects) {
    std::set<std::string> spaces;
    for (const auto& datacenter : objects) spaces.insert(text_at(datacenter, "metadata.namespace"));
    for (const auto& space : spaces) {
        Node medusa = make_object("medusa.k8ssandra.io/v1alpha1", "MedusaConfiguration",
                                  text_at(cluster, "metadata.name") + "-medusa", space);
        medusa["spec"].set("storageProperties", storage);
        objects.push_back(std::move(medusa));
    }
}

}  // namespace

std::vector<Node> expand_k8ssandra_cluster(const Node& cluster, Diagnostics& out) {
    std::vector<Node> objects;
    const Node* cassandra = cluster.at("spec.cassandra");
    const Node* datacenters = cluster.at("spec.cassandra.datacenters");
    if (!datacenters || !datacenters->is_list() || datacenters->empty()) {
        out.error(cluster.mark, "spec.cassandra.datacenters", "a K8ssandraCluster without datacenters",
                  "the datacenters that it manages convert too: kubectl get cassdc -o yaml | penumbra convert -");
        return objects;
    }
    const auto known = cassandra_fields();
    check_fields(*cluster.find("spec"), "spec", {kSpecFields.begin(), kSpecFields.end()}, out);
    check_fields(*cassandra, "spec.cassandra", known, out);
    if (const Node* stargate = cluster.at("spec.stargate"))
        out.warning(stargate->mark, "spec.stargate", std::string(kStargate));
    for (std::size_t i = 0; i < datacenters->items.size(); ++i) {
        const auto& datacenter = datacenters->items[i];
        check_fields(datacenter, join_path("spec.cassandra.datacenters", i), known, out);
        Node merged = *cassandra;
        merged.erase("datacenters");
        merge(merged, datacenter);
        merged.mark = datacenter.mark;
        for (const auto& left : kLeftOut) {
            if (const Node* found = merged.find(left.field))
                out.add(left.severity, found->mark,
                        join_path(datacenter.find(left.field) ? join_path("spec.cassandra.datacenters", i)
                                                              : std::string("spec.cassandra"),
                                  left.field),
                        std::string(left.why), {});
        }
        objects.push_back(make_datacenter(cluster, merged));
    }
    if (const Node* storage = cluster.at("spec.medusa.storageProperties")) add_medusa(cluster, *storage, objects);
    return objects;
}

}  // namespace penumbra::kube
