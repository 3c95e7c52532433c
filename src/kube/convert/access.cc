#include "kube/convert/access.h"

#include <set>

namespace penumbra::kube {

namespace {

using Reference = std::pair<std::string, std::string>;  ///< kind, as kubectl takes it, and name

/// Every Secret, ConfigMap and claim that something below `node` reads, by the names that Kubernetes' fields have.
void collect_references(const Node& node, std::string_view key, std::set<Reference>& out) {
    const auto add = [&](const char* kind, const std::string& name) {
        if (!name.empty()) out.emplace(kind, name);
    };
    if (key == "secret") add("secret", text_at(node, "secretName"));
    if (key == "secret" || key.ends_with("ecretRef") || key == "secretKeyRef") add("secret", text_at(node, "name"));
    if (key == "configMap" || key == "configMapRef" || key == "configMapKeyRef")
        add("configmap", text_at(node, "name"));
    if (key == "persistentVolumeClaim") add("pvc", text_at(node, "claimName"));
    for (const auto& item : node.items) {
        if (key == "imagePullSecrets") add("secret", text_at(item, "name"));
        collect_references(item, {}, out);
    }
    for (const auto& entry : node.entries) collect_references(entry.value, entry.key, out);
}

/// Whether K8ssandra created this Secret for Medusa or Reaper. Neither agent runs with ScyllaDB.
bool is_agents_secret(const std::string& secret, const Mapper& map) {
    const auto cluster = cass_operator_name(map.text("spec.clusterName"));
    return secret == cluster + "-medusa" || secret == cluster + "-reaper";
}

}  // namespace

std::string cass_operator_name(std::string_view cluster_name) {
    std::string out;
    for (const char c : cluster_name) {
        const char low = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        const bool plain = (low >= 'a' && low <= 'z') || (low >= '0' && low <= '9') || low == '-';
        if (plain && (low != '-' || !out.empty())) out += low;
    }
    while (!out.empty() && out.back() == '-') out.pop_back();
    return out;
}

std::vector<RoleUser> users_of(const std::string& authenticator, Mapper& map) {
    std::vector<RoleUser> users;
    const Node* list = map.at("spec.users");
    const auto listed = map.items("spec.users").size();
    if (const auto secret = map.text("spec.superuserSecretName"); !secret.empty()) {
        users.push_back({secret, true, false});
        map.changed("spec.superuserSecretName", "Job env", secret,
                    "a ScyllaCluster has no field for roles, so a Job creates this superuser from the same Secret");
    } else {
        map.drop_if_there("spec.superuserSecretName", "empty");
        // The Job disables the default role in favour of the first user, so that must be the cluster's own superuser.
        if (authenticator == "PasswordAuthenticator" || listed > 0) {
            users.push_back({cass_operator_name(map.text("spec.clusterName")) + "-superuser", true, true});
            map.added("Job env", users.back().secret,
                      "the source has no superuserSecretName, so the Job uses the Secret that cass-operator generated "
                      "for its superuser. Save a copy of it before you delete the source");
        }
    }
    if (!list || !list->is_list()) return users;
    const auto superusers = users.size();
    for (std::size_t i = 0; i < listed; ++i) {
        const auto path = join_path("spec.users", i);
        const auto secret = map.text(path + ".secretName");
        if (is_agents_secret(secret, map)) {
            map.dropped(path, "the role of Medusa or Reaper: these agents do not run with ScyllaDB");
        } else {
            users.push_back({secret, map.is_true(path + ".superuser"), false});
        }
    }
    if (listed == 0) {
        map.dropped("spec.users", "empty");
    } else if (users.size() > superusers) {
        map.changed("spec.users", "Job env", {},
                    "the Job creates these roles from the same Secrets. It grants no permissions: run the GRANT "
                    "statements on the new cluster");
    }
    return users;
}

std::vector<Node> bring_along(const Input& input, const Node& cluster, const std::vector<RoleUser>& users,
                              const std::string& name_space, Mapper& map) {
    std::vector<Node> objects;
    const auto from = map.text("metadata.namespace");
    if (from == name_space) return objects;
    std::set<Reference> references;
    collect_references(cluster, {}, references);
    for (const auto& user : users) references.emplace("secret", user.secret);
    const auto source = from.empty() ? std::string() : " -n " + from;
    for (const auto& [kind, name] : references) {
        const Manifest* there = kind == "configmap" ? input.find("ConfigMap", name, from) : nullptr;
        if (there) {
            Node copy = make_object("v1", "ConfigMap", name, name_space);
            for (const auto* part : {"data", "binaryData", "immutable"}) {
                if (const Node* value = there->root().find(part)) copy.set(part, *value);
            }
            objects.push_back(std::move(copy));
            map.added("ConfigMap " + name, name_space,
                      "copied from the input, because a pod can only use ConfigMaps in its own namespace");
        } else if (kind == "pvc") {
            map.decision({}, "PersistentVolumeClaim " + name, name_space,
                         "a pod can only mount claims in its own namespace. Create a new claim and copy the files, or "
                         "remove the volume");
        } else {
            map.decision(
                {}, fmt::format("{} {}", kind == "secret" ? "Secret" : "ConfigMap", name), name_space,
                fmt::format("exists only in {}, and a pod can only use objects in its own namespace. Copy it before "
                            "you create the cluster: kubectl get {} {}{} -o json | jq 'del(.metadata) + {{metadata: "
                            "{{name: .metadata.name}}}}' | kubectl apply -n {} -f -",
                            from.empty() ? "the datacenter's namespace" : from, kind, name, source, name_space));
        }
    }
    return objects;
}

}  // namespace penumbra::kube
