#include "kube/convert/scylla_config.h"

#include <algorithm>
#include <array>

#include "kube/model/server_yaml.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

constexpr std::string_view kTarget = "ConfigMap scylla.yaml ";

bool is_any_of(std::string_view text, std::initializer_list<std::string_view> names) {
    return std::ranges::find(names, text) != names.end();
}

/// The class that a key names: alone, or from Cassandra 5.0 on as `class_name` beside its parameters; with its package
/// or without.
std::string class_of(const Node& value) {
    const Node* name = value.is_map() ? value.find("class_name") : &value;
    if (!name || !name->is_scalar()) return {};
    constexpr std::string_view package = "org.apache.cassandra.auth.";
    const std::string_view text = name->text;
    return std::string(text.starts_with(package) ? text.substr(package.size()) : text);
}

/// Who may log in and do what. A class that ScyllaDB does not have is replaced by the nearest that still asks: whatever
/// the source did, it did not let everybody in.
void convert_access(const Node& value, const std::string& path, const std::string& key, Mapper& map, Node& out) {
    const auto target = std::string(kTarget) + key;
    const auto name = class_of(value);
    const auto set = [&](std::string_view now) {
        Node node = Node::string(now);
        Mapper::carry_comments(value, node);
        out.set(key, std::move(node));
    };
    if (is_any_of(name, {"PasswordAuthenticator", "CassandraAuthorizer"})) {
        set(name);
        map.mapped(path, target, "the same class by its short name");
    } else if (is_any_of(name, {"AllowAllAuthenticator", "AllowAllAuthorizer"})) {
        set(name);
        map.mapped(path, target, "the same class by its short name. It allows all clients, as on the source");
    } else if (name == "CassandraRoleManager") {
        map.dropped(path, "CassandraRoleManager is ScyllaDB's default");
    } else if (key == "role_manager") {
        map.decision(path, target, {},
                     fmt::format("ScyllaDB has no {}: it stores roles in its own tables (CassandraRoleManager) or in "
                                 "LDAP (LDAPRoleManager)",
                                 name));
    } else {
        const bool asks = key == "authenticator";
        const std::string_view now = asks ? "PasswordAuthenticator" : "CassandraAuthorizer";
        set(now);
        map.decision(
            path, target, std::string(now),
            fmt::format(
                "ScyllaDB has no {}. {}", name.empty() ? "such class" : name,
                asks ? "PasswordAuthenticator replaces it, so clients must still log in. The alternatives are "
                       "CertificateAuthenticator and LDAP"
                     : "CassandraAuthorizer replaces it and stores permissions in the new cluster: GRANT them there"));
    }
}

/// Settings that protect data or narrow access in Cassandra, and that ScyllaDB has in other places.
std::string_view protection_lost(std::string_view key) {
    if (key == "transparent_data_encryption_options")
        return "the source encrypts data at rest. In ScyllaDB, set user_info_encryption and system_info_encryption in "
               "scylla.yaml, or scylla_encryption_options on each table";
    if (key == "audit_logging_options")
        return "the source has an audit log. In ScyllaDB, set audit, audit_categories and audit_keyspaces in "
               "scylla.yaml";
    if (key == "network_authorizer")
        return "the source restricts roles to datacenters. ScyllaDB has no equivalent: use network policies";
    if (key == "cidr_authorizer")
        return "the source restricts roles to networks. ScyllaDB has no equivalent: use network policies";
    if (key == "internode_authenticator")
        return "the source authenticates internode connections. In ScyllaDB, set require_client_auth in "
               "server_encryption_options";
    return {};
}

/// Whether such a setting does anything: `enabled: false` and the classes that allow all do not.
bool protects(const Node& value) {
    const Node* enabled = value.find("enabled");
    if (enabled) return enabled->as_boolean().value_or(true);
    return !value.is_null() && class_of(value).find("AllowAll") == std::string::npos;
}

/// TLS: Cassandra reads Java key stores, ScyllaDB reads PEM files.
Node convert_encryption(const Node& options, const std::string& path, std::string_view key, Mapper& map) {
    Node out = Node::map();
    for (const auto& entry : options.entries) {
        const auto below = join_path(path, entry.key);
        const auto target = fmt::format("{}{}.{}", kTarget, key, entry.key);
        if (is_any_of(entry.key, {"enabled", "internode_encryption", "require_client_auth"})) {
            out.set(entry.key, entry.value);
            map.mapped(below, target, "the same in both");
        } else if (is_any_of(entry.key, {"keystore", "truststore"})) {
            const bool key_store = entry.key == "keystore";
            const std::string file = key_store ? "/etc/scylla/certs/tls.crt" : "/etc/scylla/certs/ca.crt";
            out.set(
                key_store ? "certificate" : "truststore",
                Node::string(file).with_comment(
                    "decision: PEM instead of a Java key store; mount a Secret here (racks[].volumes, volumeMounts)"));
            if (key_store) out.set("keyfile", Node::string("/etc/scylla/certs/tls.key"));
            map.decision(below, fmt::format("{}{}.{}", kTarget, key, key_store ? "certificate" : "truststore"), file,
                         "ScyllaDB reads PEM files, not Java key stores: export the certificate and key, and mount "
                         "them at this path");
        } else {
            map.dropped(below, "a Java TLS option; ScyllaDB uses a GnuTLS priority_string instead");
        }
    }
    const Node* between = out.find("internode_encryption");
    const bool on = between ? between->text != "none" : is_true_at(out, "enabled");
    if (on && !out.find("certificate")) {
        // K8ssandra mounts the key stores itself and names none here.
        out.set("certificate", Node::string("/etc/scylla/certs/tls.crt"));
        out.set("keyfile", Node::string("/etc/scylla/certs/tls.key"));
        map.decision({}, fmt::format("{}{}.certificate", kTarget, key), "/etc/scylla/certs/tls.crt",
                     "TLS is on and no key store is named: mount a certificate and key as PEM files at this path "
                     "(racks[].volumes, volumeMounts)");
    }
    return out;
}

}  // namespace

Node to_scylla_yaml(const Node& yaml, const std::string& path, Mapper& map) {
    Node out = Node::map();
    for (const auto& entry : yaml.entries) {
        const auto below = join_path(path, entry.key);
        const auto* key = find_cassandra_key(entry.key);
        if (!key) {
            map.dropped(below, "not a ScyllaDB setting");
            continue;
        }
        const auto target = std::string(kTarget) + key->name;
        if (const auto lost = protection_lost(key->name); !lost.empty() && protects(entry.value)) {
            map.decision(below, target, {}, std::string(lost));
            continue;
        }
        switch (key->fate) {
            case KeyFate::operated:
                map.dropped(below, fmt::format("managed by the operator: {}", key->why));
                continue;
            case KeyFate::ignored:
                map.dropped(below, fmt::format("ScyllaDB ignores it: {}", key->why));
                continue;
            case KeyFate::rejected:
                map.dropped(below, fmt::format("ScyllaDB rejects it as an option: {}", key->why));
                continue;
            case KeyFate::unknown:
                map.dropped(below, key->why.empty() ? "ScyllaDB has no such key"
                                                    : fmt::format("ScyllaDB has no such key: {}", key->why));
                continue;
            case KeyFate::tuned:
                map.dropped(below, fmt::format("ScyllaDB's default applies: {}", key->why));
                continue;
            case KeyFate::used:
                break;
        }
        const auto set = [&](Node value) {
            Mapper::carry_comments(entry.value, value);
            out.set(key->name, std::move(value));
        };
        if (key->name == "partitioner") {
            map.dropped(below, "Murmur3Partitioner is the only one that ScyllaDB has, and its default");
        } else if (is_any_of(key->name, {"authenticator", "authorizer", "role_manager"})) {
            convert_access(entry.value, below, key->name, map, out);
        } else if (is_any_of(key->name, {"client_encryption_options", "server_encryption_options"})) {
            if (!entry.value.is_map()) {
                map.dropped(below, "not a map");
                continue;
            }
            Node converted = convert_encryption(entry.value, below, key->name, map);
            if (!converted.empty()) set(std::move(converted));
        } else if (key->name == "enable_user_defined_functions") {
            set(entry.value);
            if (entry.value.as_boolean().value_or(false)) {
                out.set("experimental_features", Node::strings({"udf"}));
                map.decision(below, target, entry.value.text,
                             "user-defined functions are experimental in ScyllaDB and run Lua or WebAssembly, not "
                             "Java: rewrite each one");
            } else {
                map.mapped(below, target, "the same in both");
            }
        } else if (key->name == "commitlog_sync" && entry.value.text != "periodic" && entry.value.text != "batch") {
            set(Node::string("batch"));
            map.changed(below, target, "batch",
                        "ScyllaDB supports periodic and batch. `group` becomes batch, which also acknowledges writes "
                        "after the sync");
        } else if (key->unit != Unit::none && entry.value.is_scalar() && !entry.value.as_integer()) {
            const auto plain = to_plain_unit(entry.value.text, key->unit);
            if (plain) {
                set(Node::integer(*plain));
                map.changed(below, target, std::to_string(*plain),
                            "values have no unit in scylla.yaml: the unit is part of the key's name");
            } else {
                map.decision(below, target, {},
                             fmt::format("`{}` could not be read as a value with a unit", entry.value.text));
            }
        } else {
            set(entry.value);
            if (entry.key == key->name) {
                map.mapped(below, target, "the same key with the same meaning");
            } else {
                map.changed(below, target, write_json(entry.value, 0), "ScyllaDB uses the older name of this key");
            }
        }
    }
    return out;
}

Node to_cassandra_yaml(const Node& yaml, const std::string& path, const Version& version, Mapper& map) {
    Node out = Node::map();
    const bool new_names = version >= Version{4, 1, 0};
    for (const auto& entry : yaml.entries) {
        const auto below = join_path(path, entry.key);
        const auto* key = find_cassandra_key(entry.key);
        if (!key || key->since_41 || is_scylla_only_key(entry.key)) {
            map.dropped(below, is_scylla_only_key(entry.key) ? "a ScyllaDB setting: Cassandra has no equivalent"
                                                             : "Cassandra fails to start with an unknown key");
            continue;
        }
        if (key->fate == KeyFate::operated) {
            map.dropped(below, "cass-operator writes names, addresses, seeds and directories");
            continue;
        }
        if (key->fate == KeyFate::ignored || key->fate == KeyFate::rejected) {
            map.dropped(below, "ScyllaDB did not use it either");
            continue;
        }
        if (key->until_311 && version.major > 3) {
            map.dropped(below, "removed in Cassandra 4.0");
            continue;
        }
        if (key->name.ends_with("_encryption_options")) {
            map.decision(
                below, {}, {},
                "Cassandra reads Java key stores, not PEM files: create a keystore and truststore and set them here");
            continue;
        }
        const auto name = new_names && !key->new_name.empty() ? key->new_name : key->name;
        const auto target = fmt::format("spec.config.cassandra-yaml.{}", name);
        Node value = entry.value;
        if (new_names && key->unit != Unit::none && key->unit != Unit::megabits) {
            if (const auto number = entry.value.as_integer()) value = Node::string(with_unit(*number, key->unit));
        }
        Mapper::carry_comments(entry.value, value);
        const bool same = name == entry.key && value.same(entry.value);
        const auto now = write_json(value, 0);
        out.set(name, std::move(value));
        if (same) {
            map.mapped(below, target, "the same key with the same meaning");
        } else {
            map.changed(below, target, now, "since Cassandra 4.1 the value includes its unit");
        }
    }
    return out;
}

void require_passwords(Node& yaml) {
    yaml.set("authenticator", Node::string("PasswordAuthenticator"));
    yaml.set("authorizer", Node::string("CassandraAuthorizer"));
}

void drop_jvm_options(const Node& options, const std::string& path, Mapper& map) {
    const auto reason = [](std::string_view option) -> std::string {
        static constexpr std::array heap{"heap", "Xmx", "Xms", "Xmn", "Xss", "MaxDirectMemory"};
        static constexpr std::array collector{"GC",       "G1",       "CMS",    "Parallel",   "Conc",
                                              "Tenuring", "Survivor", "ZAlloc", "Shenandoah", "garbage",
                                              "pause",    "Pause",    "gc"};
        for (const std::string_view word : heap) {
            if (option.find(word) != std::string_view::npos)
                return "no heap: ScyllaDB uses the container's whole memory limit and caches rows in the free part";
        }
        for (const std::string_view word : collector) {
            if (option.find(word) != std::string_view::npos) return "ScyllaDB has no garbage collector to tune";
        }
        if (option.starts_with("-D")) return "a JVM system property: ScyllaDB has no JVM";
        return "a JVM option: ScyllaDB has no JVM";
    };
    for (const auto& entry : options.entries) {
        const auto below = join_path(path, entry.key);
        if (entry.value.is_list()) {
            for (std::size_t i = 0; i < entry.value.items.size(); ++i)
                map.dropped(join_path(below, i), reason(entry.value.items[i].text));
            if (entry.value.items.empty()) map.dropped(below, reason(entry.key));
        } else {
            map.dropped(below, reason(entry.key));
        }
    }
    if (options.empty() || !options.is_map()) map.dropped(path, "JVM options: ScyllaDB has no JVM");
}

}  // namespace penumbra::kube
