#include "kube/validate/validate.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <ranges>
#include <set>

#include <fmt/format.h>

#include "kube/model/model.h"
#include "kube/model/schedule.h"
#include "kube/model/server_yaml.h"
#include "kube/model/versions.h"
#include "kube/validate/rules.h"

namespace penumbra::kube {

namespace {

/// `severity` is for keys that a conversion leaves out: Cassandra does not start with them, and ScyllaDB never sees
/// them.
void check_cassandra_yaml(const Node& yaml, const std::string& path, const std::optional<Version>& version,
                          Severity severity, Diagnostics& out) {
    static const auto names = cassandra_key_names();
    for (const auto& entry : yaml.entries) {
        const auto below = join_path(path, entry.key);
        const auto* key = find_cassandra_key(entry.key);
        if (!key) {
            const auto nearest = nearest_name(entry.key, names);
            // The lists of 3.11 and 4.0 are complete; later releases keep adding keys, so there only a likely slip is
            // an error.
            if (nearest.empty() && version && *version >= Version{4, 1, 0}) {
                out.warning(entry.mark, below, fmt::format("`{}` is not a known cassandra.yaml key", entry.key),
                            "Cassandra fails to start with an unknown key");
                continue;
            }
            // A slip in a key that ScyllaDB would use is worth stopping for: its setting would be lost.
            const auto* meant = nearest.empty() ? nullptr : find_cassandra_key(nearest);
            const bool lost = meant && meant->fate == KeyFate::used;
            out.add(lost ? Severity::error : severity, entry.mark, below,
                    fmt::format("cassandra.yaml has no key `{}`", entry.key),
                    nearest.empty() ? "Cassandra fails to start with an unknown key"
                                    : fmt::format("did you mean `{}`?", nearest));
            continue;
        }
        if (!version) continue;
        const bool new_style = entry.key == key->new_name && key->new_name != key->name;
        if ((new_style || key->since_41) && *version < Version{4, 1, 0}) {
            out.add(severity, entry.mark, below,
                    fmt::format("Cassandra {}.{} does not know `{}`, which was added in 4.1", version->major,
                                version->minor, entry.key),
                    key->since_41 ? "" : fmt::format("write `{}`", key->name));
        }
        if (key->until_311 && version->major > 3)
            out.add(severity, entry.mark, below, fmt::format("`{}` was removed in Cassandra 4.0", entry.key),
                    "remove it");
        if (key->name == "partitioner" && entry.value.is_scalar() &&
            !entry.value.text.ends_with("Murmur3Partitioner")) {
            out.warning(entry.value.mark, below,
                        fmt::format("`{}`: ScyllaDB supports only Murmur3Partitioner", entry.value.text),
                        "Penumbra migrates data only between clusters that use Murmur3Partitioner");
        }
    }
}

void check_config(const Node& config, std::string_view server_type, const std::optional<Version>& version,
                  Severity severity, Diagnostics& out) {
    if (!config.is_map()) {
        if (!config.is_null()) out.error(config.mark, "spec.config", "expected a map of configuration files");
        return;
    }
    for (const auto& entry : config.entries) {
        const auto path = join_path("spec.config", entry.key);
        const auto& sections = config_sections();
        if (std::find(sections.begin(), sections.end(), entry.key) == sections.end()) {
            const auto nearest = nearest_name(entry.key, sections);
            out.add(severity, entry.mark, path, fmt::format("there is no configuration file `{}`", entry.key),
                      nearest.empty() ? "" : fmt::format("did you mean `{}`?", nearest));
            continue;
        }
        if (!entry.value.is_map() && !entry.value.is_null() && entry.key != "logback-xml")
            out.error(entry.value.mark, path, "expected a map");
        if (version && server_type != "hcd") {
            if (entry.key == "jvm-options" && (version->major >= 4 || server_type == "dse")) {
                out.add(
                    severity, entry.mark, path,
                    fmt::format("`jvm-options` is for Cassandra 3.11; this is {}.{}", version->major, version->minor),
                    version->major >= 5
                        ? "`jvm-server-options` holds the heap, `jvm11-server-options` or `jvm17-server-options` the "
                          "garbage collector"
                        : "`jvm-server-options` holds the heap, `jvm11-server-options` the garbage collector");
            }
            if (entry.key.starts_with("jvm") && entry.key != "jvm-options" && version->major == 3) {
                out.add(severity, entry.mark, path,
                        fmt::format("`{}` requires Cassandra 4.0 or later; this is 3.11", entry.key),
                        "write `jvm-options`");
            }
        }
        if (entry.key.starts_with("dse-") && server_type == "cassandra")
            out.add(severity, entry.mark, path, fmt::format("`{}` is for DSE", entry.key), "remove it");
        if (entry.key == "cassandra-yaml") check_cassandra_yaml(entry.value, path, version, severity, out);
    }
}

/// A value that a Helm chart would have filled in. Other tools write braces too (Vault's agent takes templates in
/// annotations), so only what Helm alone knows counts.
const Node* find_placeholder(const Node& node) {
    if (node.is_scalar() && node.text.find("{{") != std::string::npos) {
        for (const auto* word : {".Values", ".Release.", ".Chart.", "include \""}) {
            if (node.text.find(word) != std::string::npos) return &node;
        }
    }
    for (const auto& item : node.items) {
        if (const Node* found = find_placeholder(item)) return found;
    }
    for (const auto& entry : node.entries) {
        if (const Node* found = find_placeholder(entry.value)) return found;
    }
    return nullptr;
}

}  // namespace

bool is_dns_label(std::string_view text) {
    if (text.empty() || text.size() > 63 || text.front() == '-' || text.back() == '-') return false;
    return std::all_of(text.begin(), text.end(),
                       [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-'; });
}

bool is_dns_subdomain(std::string_view text) {
    if (text.empty() || text.size() > 253) return false;
    return std::ranges::all_of(std::views::split(text, '.'),
                               [](auto label) { return is_dns_label({label.begin(), label.end()}); });
}

std::string to_dns_label(std::string_view text) {
    std::string out;
    for (const char c : text) {
        const auto low = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        if ((low >= 'a' && low <= 'z') || (low >= '0' && low <= '9')) {
            out += low;
        } else if (!out.empty() && out.back() != '-') {
            out += '-';
        }
        if (out.size() == 63) break;
    }
    while (!out.empty() && out.back() == '-') out.pop_back();
    return out.empty() ? "cluster" : out;
}

const std::vector<std::string>& config_sections() {
    static const std::vector<std::string> sections{
        "cassandra-yaml",       "cassandra-env-sh",    "jvm-options",
        "jvm-server-options",   "jvm8-server-options", "jvm11-server-options",
        "jvm17-server-options", "logback-xml",         "dse-yaml",
        "dse-default",          "dse-env-sh"};
    return sections;
}

void validate(Input& input, Purpose purpose) {
    auto& out = input.diagnostics;
    const auto unknown_field = purpose == Purpose::check ? Severity::error : Severity::warning;
    for (const auto& manifest : input.manifests) {
        const Node& root = manifest.root();
        const Mark top = root.entries.empty() ? Mark{1, 1} : root.entries.front().mark;
        if (manifest.api_version.empty() || manifest.kind.empty()) {
            out.error(top, {}, "an object without apiVersion and kind",
                      fmt::format("a CassandraDatacenter is `{}`, a ScyllaCluster `{}`", kCassandraApi, kScyllaApi));
            continue;
        }
        if (const Node* place = manifest.type ? find_placeholder(root) : nullptr) {
            out.error(place->mark, {}, fmt::format("an unrendered Helm template: {}", place->text),
                      "render it first: helm template RELEASE CHART | penumbra convert -");
            continue;
        }
        if (!manifest.type) {
            const auto known = Schema::instance().kinds();
            for (const auto& name : known) {
                // The right kind under another version or group, or the other way round, is a mistake; other kinds are
                // just not ours.
                if (name.ends_with(" " + manifest.kind)) {
                    out.error(root.find("apiVersion")->mark, "apiVersion",
                              fmt::format("{} is not `{}`", manifest.kind, manifest.api_version),
                              fmt::format("`{}`", name.substr(0, name.find(' '))));
                }
            }
            const auto nearest = nearest_name(manifest.kind, {"CassandraDatacenter", "ScyllaCluster"});
            if (manifest.api_version == kCassandraApi || manifest.api_version == kScyllaApi) {
                out.error(root.find("kind")->mark, "kind",
                          fmt::format("{} has no known kind `{}`", manifest.api_version, manifest.kind),
                          nearest.empty() ? "" : fmt::format("did you mean {}?", nearest));
            } else if (std::none_of(known.begin(), known.end(),
                                    [&](const auto& name) { return name.ends_with(" " + manifest.kind); })) {
                out.note(root.find("kind")->mark, "kind",
                         fmt::format("{} is ignored: conversions do not use this kind", manifest.kind));
            }
            continue;
        }
        check_shape(root, *manifest.type, {}, top, out, unknown_field);
        if (manifest.is_cassandra()) check_cassandra_datacenter(root, purpose, out);
        if (manifest.is_scylla()) check_scylla_cluster(root, purpose, out);
        const Node* schedule = manifest.kind == "MedusaBackupSchedule" ? root.at("spec.cronSchedule") : nullptr;
        if (schedule && schedule->is_scalar() && !cron_problem(schedule->text).empty()) {
            out.error(
                schedule->mark, "spec.cronSchedule",
                fmt::format("`{}` is not a valid cron expression: {}", schedule->text, cron_problem(schedule->text)));
        }
    }
    std::set<std::string> seen;
    for (const auto& manifest : input.manifests) {
        const auto id =
            fmt::format("{} {}/{}", manifest.kind, text_at(manifest.root(), "metadata.namespace"), manifest.name());
        if (!manifest.name().empty() && !seen.insert(id).second) {
            out.error(manifest.root().find("metadata")->mark, "metadata.name",
                      fmt::format("{} appears twice in this file", id), "the later one would overwrite the earlier");
        }
    }
    if (input.manifests.empty() && out.errors() == 0) 
        out.error({}, {}, "no manifest in this file",
                  "`kubectl get` prints an empty List for a namespace without such objects; -A looks in all");
}

void check_cassandra_datacenter(const Node& root, Purpose purpose, Diagnostics& out) {
    check_names(root, out);
    const Node* spec = root.find("spec");
    if (!spec || !spec->is_map()) return;
    const auto server_type = text_at(*spec, "serverType");
    if (purpose == Purpose::convert && (server_type == "dse" || server_type == "hcd")) {
        out.error(
            spec->find("serverType")->mark, "spec.serverType",
            fmt::format("this is {}, not Apache Cassandra",
                        server_type == "dse" ? "DataStax Enterprise" : "Hyper-Converged Database"),
            "its SSTables, graph and search have no counterpart in ScyllaDB: export its tables through CQL instead");
        return;
    }
    // What stops cass-operator alone does not stop a conversion.
    const auto refused = purpose == Purpose::check ? Severity::error : Severity::warning;
    const Node* version_node = spec->find("serverVersion");
    std::optional<Version> version;
    if (version_node && version_node->is_scalar()) {
        version = Version::parse(version_node->text);
        const auto problem =
            cassandra_version_problem(server_type.empty() ? "cassandra" : server_type, version_node->text);
        if (!problem.empty())  // a conversion takes ScyllaDB's version, whatever this one is
            out.add(refused, version_node->mark, "spec.serverVersion",
                    fmt::format("`{}` does not run with serverType {}", version_node->text,
                                server_type.empty() ? "cassandra" : server_type),
                    problem);
    }
    if (const auto* config = spec->entry("config")) {
        check_config(config->value, server_type.empty() ? "cassandra" : server_type, version, refused, out);
        if (const auto* secret = spec->entry("configSecret")) {
            out.warning(secret->mark, "spec.configSecret",
                        "both config and configSecret are set, and cass-operator uses only the Secret", "remove one");
        }
    }
    if (const auto* storage = spec->entry("storageConfig"); storage && storage->value.is_map()) {
        const Node* claim = storage->value.find("cassandraDataVolumeClaimSpec");
        if (!claim) {
            out.error(storage->mark, "spec.storageConfig.cassandraDataVolumeClaimSpec", "required but missing",
                      "the volume of each node");
        } else if (claim->is_map() && !quantity_at(*claim, "resources.requests.storage")) {
            out.error(claim->mark, "spec.storageConfig.cassandraDataVolumeClaimSpec.resources.requests.storage",
                      "required but missing", "how large each node's volume is, such as 1Ti");
        }
        if (const Node* volumes = storage->value.find("additionalVolumes")) {
            for (std::size_t i = 0; i < volumes->items.size(); ++i) {
                const auto& volume = volumes->items[i];
                const bool claim_set = volume.find("pvcSpec") != nullptr,
                           source_set = volume.find("volumeSource") != nullptr;
                if (claim_set == source_set) {
                    out.error(
                        volume.mark, join_path("spec.storageConfig.additionalVolumes", i),
                        claim_set ? "both pvcSpec and volumeSource are set" : "neither pvcSpec nor volumeSource is set",
                        "set exactly one of them");
                }
            }
        }
    }
    if (const Node* racks = spec->find("racks"); racks && racks->is_list()) {
        check_unique_names(*racks, "spec.racks", "racks", out);
        const Node* size = spec->find("size");
        const auto nodes = size ? size->as_integer() : std::nullopt;
        if (nodes && *nodes < static_cast<std::int64_t>(racks->items.size())) {
            out.warning(size->mark, "spec.size",
                        fmt::format("{} nodes in {} racks: some racks stay empty", *nodes, racks->items.size()));
        }
    }
    for (const auto* name : {"resources", "systemLoggerResources", "configBuilderResources"}) {
        if (const Node* resources = spec->find(name); resources && resources->is_map())
            check_resources(*resources, fmt::format("spec.{}", name), out);
    }
    const auto* multiple = spec->entry("allowMultipleNodesPerWorker");
    if (multiple && multiple->value.as_boolean().value_or(false)) {
        for (const auto* which : {"requests.cpu", "requests.memory", "limits.cpu", "limits.memory"}) {
            const Node* resources = spec->find("resources");
            const auto amount = resources ? quantity_at(*resources, which) : std::nullopt;
            if (!amount || amount->milli == 0) {
                out.add(refused, multiple->mark, "spec.allowMultipleNodesPerWorker",
                        fmt::format("needs spec.resources.{}", which),
                        "cass-operator's webhook refuses several nodes on a worker without requests and limits");
            }
        }
    }
    for (const auto& service : entries_at(*spec, "additionalServiceConfig")) {
        for (const auto* map : {"additionalLabels", "additionalAnnotations"}) {
            for (const auto& entry : entries_at(service.value, map)) {
                if (entry.key.starts_with("cassandra.datastax.com") || entry.key.starts_with("k8ssandra.io")) {
                    out.add(refused, entry.mark, fmt::format("spec.additionalServiceConfig.{}.{}", service.key, map),
                            fmt::format("`{}` is reserved", entry.key), "cass-operator's webhook refuses it");
                }
            }
        }
    }
    for (const auto& workload : entries_at(*spec, "dseWorkloads")) {
        if (server_type == "cassandra" && workload.value.as_boolean().value_or(false)) {
            out.add(refused, workload.mark, join_path("spec.dseWorkloads", workload.key),
                    "DSE workloads with serverType cassandra", "cass-operator's webhook refuses it");
        }
    }
}

}  // namespace penumbra::kube
