#include "kube/convert/access.h"

#include <set>

namespace penumbra::kube {

namespace {

using Reference = std::pair<std::string, std::string>;  ///< kind, as kubectl takes it, and name

std::string name_in(const Node& node, std::string_view key) {
    const Node* name = node.find(key);
    return name && name->is_scalar() ? name->text : std::string();
}

/// Every Secret, ConfigMap and claim that something below `node` reads, by the names that Kubernetes' fields have.
void collect_references(const Node& node, std::string_view key, std::set<Reference>& out) {
    const auto add = [&](const char* kind, const std::string& name) {
        if (!name.empty()) out.emplace(kind, name);
    };
    if (key == "secret") add("secret", name_in(node, "secretName"));
    if (key == "secret" || key.ends_with("ecretRef") || key == "secretKeyRef") add("secret", name_in(node, "name"));
    if (key == "configMap" || key == "configMapRef" || key == "configMapKeyRef")
        add("configmap", name_in(node, "name"));
    if (key == "persistentVolumeClaim") add("pvc", name_in(node, "claimName"));
    for (const auto& item : node.items) {
        if (key == "imagePullSecrets") add("secret", name_in(item, "name"));
        collect_references(item, {}, out);
    }
    for (const auto& entry : node.entries) collect_references(entry.value, entry.key, out);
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
    if (const auto secret = map.text("spec.superuserSecretName"); !secret.empty()) {
        users.push_back({secret, true, false});
        map.changed("spec.superuserSecretName", "Job env", secret,
                    "no field of a ScyllaCluster makes roles: a Job does, once, from the same Secret");
    } else {
        map.drop_if_there("spec.superuserSecretName", "empty");
        if (authenticator == "PasswordAuthenticator") {
            users.push_back({cass_operator_name(map.text("spec.clusterName")) + "-superuser", true, true});
            map.added(
                "Job env", users.back().secret,
                "passwords are asked for and no superuserSecretName is there: this is the Secret that cass-operator "
                "made for its superuser");
        }
    }
    const Node* list = map.at("spec.users");
    if (!list || !list->is_list()) return users;
    for (std::size_t i = 0; i < list->items.size(); ++i) {
        const auto path = join_path("spec.users", i);
        users.push_back({map.text(path + ".secretName"), map.is_true(path + ".superuser"), false});
    }
    if (list->empty()) {
        map.dropped("spec.users", "empty");
    } else {
        map.changed(
            "spec.users", "Job env", {},
            "made by the same Job from the same Secrets. Their grants are data: they are copied or granted again "
            "by hand");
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
                      "copied from this input: a pod reads those of its own namespace");
        } else if (kind == "pvc") {
            map.decision(
                {}, "PersistentVolumeClaim " + name, name_space,
                "a pod mounts claims of its own namespace alone: make a new one and copy its files, or leave the "
                "volume out");
        } else {
            map.decision(
                {}, fmt::format("{} {}", kind == "secret" ? "Secret" : "ConfigMap", name), name_space,
                fmt::format("stays behind in {}, and a pod reads those of its own namespace. Copy it before the "
                            "cluster: kubectl get {} {}{} -o json | jq 'del(.metadata) + {{metadata: {{name: "
                            ".metadata.name}}}}' | kubectl apply -n {} -f -",
                            from.empty() ? "the datacenter's namespace" : from, kind, name, source, name_space));
        }
    }
    return objects;
}

}  // namespace penumbra::kube
