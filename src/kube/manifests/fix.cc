#include "kube/manifests/fix.h"

#include <algorithm>

#include <fmt/format.h>

#include "kube/convert/placement.h"
#include "kube/convert/scylla_objects.h"
#include "kube/convert/to_scylla_parts.h"
#include "kube/model/model.h"
#include "kube/model/server_yaml.h"
#include "kube/yaml/quantity.h"

namespace penumbra::kube {

namespace {

class Fixer {
  public:
    Fixer(Manifest& manifest, const ConvertOptions& options)
        : manifest_(manifest), root_(manifest.document.root), options_(options) {}

    std::vector<Fix> run() {
        if (manifest_.type) names(root_, *manifest_.type, {});
        if (manifest_.is_cassandra()) cassandra();
        if (manifest_.is_scylla()) scylla();
        return std::move(fixes_);
    }

  private:
    void fixed(Mark mark, std::string path, std::string what) {
        fixes_.push_back({mark, std::move(path), std::move(what)});
    }

    /// Slips in field names, unless the right one is there too; values in the wrong kind of quotes.
    void names(Node& node, const Type& type, const std::string& path) {
        if (type.kind == Type::Kind::list && node.is_list()) {
            for (std::size_t i = 0; i < node.items.size(); ++i) names(node.items[i], *type.element, join_path(path, i));
        }
        if (type.kind == Type::Kind::map && node.is_map()) {
            for (auto& entry : node.entries) names(entry.value, *type.element, join_path(path, entry.key));
        }
        if (node.is_scalar()) {
            if (type.kind == Type::Kind::string && node.plain && node.scalar_type() != ScalarType::string) {
                node.plain = false;
                fixed(node.mark, path, fmt::format("`{}` quoted, because it must be a string", node.text));
            }
            const bool number = type.kind == Type::Kind::integer && scalar_type_of(node.text) == ScalarType::integer;
            const bool boolean = type.kind == Type::Kind::boolean && scalar_type_of(node.text) == ScalarType::boolean;
            if (!node.plain && (number || boolean)) {
                node.plain = true;
                fixed(node.mark, path, fmt::format("`{}` unquoted", node.text));
            }
        }
        if (type.kind != Type::Kind::object || !node.is_map()) return;
        std::vector<std::string> known;
        for (const auto& field : type.fields) known.push_back(field.name);
        for (auto& entry : node.entries) {
            if (!type.field(entry.key) && misplaced_field(path, entry.key).empty()) {
                const auto nearest = nearest_name(entry.key, known);
                if (!nearest.empty() && !node.find(nearest)) {
                    fixed(entry.mark, join_path(path, entry.key), fmt::format("renamed to `{}`", nearest));
                    entry.key = nearest;
                }
            }
            if (const auto* field = type.field(entry.key)) names(entry.value, *field->type, join_path(path, entry.key));
        }
    }

    void cassandra() {
        Node* spec = root_.find("spec");
        if (!spec || !spec->is_map()) return;
        if (!spec->find("serverType")) {
            spec->set("serverType", Node::string("cassandra"));
            fixed(spec->mark, "spec.serverType", "added: cassandra");
        }
        if (!spec->find("size")) {
            for (const auto* wrong : {"replicas", "nodes", "nodeCount", "members"}) {
                if (auto* entry = const_cast<Node::Entry*>(spec->entry(wrong)); entry && entry->value.as_integer()) {
                    fixed(entry->mark, fmt::format("spec.{}", wrong),
                          "renamed to `size`, the field for a datacenter's node count");
                    entry->key = "size";
                    break;
                }
            }
        }
        if (const Node* misnamed = spec->find("version"); misnamed && !spec->find("serverVersion")) {
            const_cast<Node::Entry*>(spec->entry("version"))->key = "serverVersion";
            fixed(misnamed->mark, "spec.version", "renamed to `serverVersion`");
        }
        Node* storage = spec->find("storageConfig");
        if (!storage || !storage->find("cassandraDataVolumeClaimSpec")) {
            Node claim = Node::map();
            claim.set("accessModes", Node::strings({"ReadWriteOnce"}));
            // An instance type says how large the new nodes' disks are, not today's.
            const bool known = !options_.storage.empty() && options_.instance_type.empty();
            Node size = Node::string(known ? options_.storage : "1Ti");
            if (!known)
                size.comments.push_back(
                    "decision: the manifest has no volume size. Look it up with kubectl get pvc and set it with "
                    "--storage");
            claim["resources"]["requests"].set("storage", std::move(size));
            if (!options_.storage_class.empty()) claim.set("storageClassName", Node::string(options_.storage_class));
            const Mark mark = storage ? spec->entry("storageConfig")->mark : spec->mark;
            (*spec)["storageConfig"].set("cassandraDataVolumeClaimSpec", std::move(claim));
            fixed(mark, "spec.storageConfig",
                  known ? fmt::format("added: a claim of {} per node", options_.storage)
                        : "added: a claim of 1Ti per node (assumed; set the real size with --storage)");
        }
        const auto version = Version::parse(text_at(*spec, "serverVersion"));
        if (Node* config = spec->find("config"); version && config && config->is_map()) {
            jvm_options(*config, *version);
            gone_keys(*config, *version);
        }
        order_keys(*spec, {"clusterName", "serverType", "serverVersion"});
    }

    /// Keys of 3.11 that Cassandra no longer starts with.
    void gone_keys(Node& config, const Version& version) {
        Node* yaml = config.find("cassandra-yaml");
        if (version.major < 4 || !yaml || !yaml->is_map()) return;
        std::vector<std::string> gone;
        for (const auto& entry : yaml->entries) {
            const auto* key = find_cassandra_key(entry.key);
            if (!key || !key->until_311) continue;
            gone.push_back(entry.key);
            fixed(entry.mark, join_path("spec.config.cassandra-yaml", entry.key),
                  "removed: not supported since Cassandra 4.0");
        }
        for (const auto& key : gone) yaml->erase(key);
    }

    /// jvm-options is 3.11's file; from 4.0 on the heap and the collector have files of their own.
    void jvm_options(Node& config, const Version& version) {
        auto* entry = const_cast<Node::Entry*>(config.entry("jvm-options"));
        if (entry && version.major >= 4 && !config.find("jvm-server-options")) {
            entry->key = "jvm-server-options";
            fixed(entry->mark, "spec.config.jvm-options",
                  fmt::format("renamed to `jvm-server-options`, the file of Cassandra {}.{}", version.major,
                              version.minor));
        }
        entry = const_cast<Node::Entry*>(config.entry("jvm-server-options"));
        if (entry && version.major == 3 && !config.find("jvm-options")) {
            entry->key = "jvm-options";
            fixed(entry->mark, "spec.config.jvm-server-options",
                  "renamed to `jvm-options`, the file of Cassandra 3.11");
        }
    }

    /// What the webhook refuses in a task, where only one thing can be meant.
    void tasks(Node& spec) {
        for (const auto* kind : {"repairs", "backups"}) {
            Node* list = spec.find(kind);
            for (std::size_t i = 0; list && i < list->items.size(); ++i) {
                Node& task = list->items[i];
                const auto path = join_path(fmt::format("spec.{}", kind), i);
                if (Node* name = task.find("name"); name && name->is_scalar() && !is_dns_subdomain(name->text)) {
                    fixed(name->mark, path + ".name", fmt::format("renamed to `{}`", to_dns_label(name->text)));
                    name->text = to_dns_label(name->text);
                }
                time_zone(task, path);
            }
        }
    }

    /// `CRON_TZ=Europe/Berlin 0 2 * * 6`: the zone has a field of its own.
    void time_zone(Node& task, const std::string& path) {
        Node* cron = task.find("cron");
        if (!cron || !cron->is_scalar() || task.find("timezone")) return;
        const auto equals = cron->text.find('='), blank = cron->text.find(' ');
        const auto word = cron->text.substr(0, equals);
        if (blank == std::string::npos || equals > blank || (word != "TZ" && word != "CRON_TZ")) return;
        const auto zone = cron->text.substr(equals + 1, blank - equals - 1);
        fixed(cron->mark, path + ".cron", fmt::format("`{}` moved to `timezone`", zone));
        cron->text = cron->text.substr(blank + 1);
        task.set("timezone", Node::string(zone));
    }

    void scylla() {
        Node* spec = root_.find("spec");
        if (!spec || !spec->is_map()) return;
        tasks(*spec);
        Node rack = Node::map();
        const auto take = [&](std::string_view key, std::string what) -> std::optional<Node> {
            const auto* entry = spec->entry(key);
            if (!entry) return std::nullopt;
            fixed(entry->mark, join_path("spec", key), std::move(what));
            Node value = entry->value;
            spec->erase(key);
            return value;
        };
        const bool has_racks = spec->at("datacenter.racks") && !spec->at("datacenter.racks")->empty();
        std::optional<std::int64_t> nodes;
        for (const auto* wrong : {"size", "replicas", "members", "nodes", "nodeCount"}) {
            const auto count = integer_at(*spec, wrong);
            if (!count) continue;
            if (!has_racks) nodes = count;
            const auto there = take(wrong, has_racks ? "removed: each rack already sets its members"
                                                     : "moved to `spec.datacenter.racks[].members`");
            rack.comments.insert(rack.comments.end(), there->comments.begin(), there->comments.end());
        }
        const auto resources = take("resources", has_racks ? "moved into each rack that has none"
                                                           : "moved to `spec.datacenter.racks[].resources`");
        const auto storage = take("storage", "moved to `spec.datacenter.racks[].storage`");
        auto moved_racks = has_racks ? std::nullopt : take("racks", "moved to `spec.datacenter.racks`");
        take("cpuset", fmt::format("removed (`{}`): deprecated and always treated as true; CPU pinning requires limits "
                                   "equal to requests",
                                   text_at(*spec, "cpuset")));
        Node& datacenter = (*spec)["datacenter"];
        if (!datacenter.is_map() && !datacenter.is_null()) return;
        if (!datacenter.find("name")) {
            Node name = Node::string("dc1");
            name.comments.push_back(
                "decision: the datacenter that the keyspaces replicate to; it cannot be changed later");
            datacenter.set("name", std::move(name));
            fixed(spec->mark, "spec.datacenter.name",
                  "added: dc1 (assumed). It must match the datacenter name in the keyspaces' replication");
        }
        if (moved_racks) datacenter.set("racks", std::move(*moved_racks));
        Node& racks = datacenter["racks"];
        if (racks.is_null() || (racks.is_list() && racks.empty())) {
            racks = Node::list();
            const auto names = options_.racks.empty() ? std::vector<std::string>{"default"} : options_.racks;
            const auto members = spread(options_.replicas.value_or(nodes.value_or(3)), names.size());
            for (std::size_t i = 0; i < names.size(); ++i) {
                Node one = rack;
                one.kind = Node::Kind::map;
                const auto [name, zone] = split_rack(names[i]);
                one.set("name", Node::string(name));
                one.set("members", Node::integer(members[i]));
                if (!zone.empty()) {
                    Node placement = Node::map();
                    merge_affinity(placement, {make_requirement(kZoneLabel, zone)});
                    one.set("placement", std::move(placement));
                }
                racks.push(std::move(one));
            }
            fixed(spec->mark, "spec.datacenter.racks",
                  names.size() == 1
                      ? fmt::format("added: one rack of {} members (--racks names one per zone)", members[0])
                      : fmt::format("added: {} racks, by --racks", names.size()));
        }
        if (!racks.is_list()) return;
        for (std::size_t i = 0; i < racks.items.size(); ++i) {
            if (racks.items[i].is_map())
                rack_fields(racks.items[i], join_path("spec.datacenter.racks", i), resources, storage);
        }
        if (const Node* agent = spec->find("agentVersion"); !agent || agent->text == "latest") {
            spec->set("agentVersion", Node::string(options_.agent_version));
            fixed(spec->mark, "spec.agentVersion",
                  fmt::format("pinned to {}: the default, `latest`, changes over time", options_.agent_version));
        }
        order_keys(*spec, {"version", "repository", "agentVersion", "developerMode"});
    }

    void rack_fields(Node& rack, const std::string& path, const std::optional<Node>& resources,
                     const std::optional<Node>& storage) {
        if (!rack.find("storage")) {
            if (storage && storage->is_map()) {
                rack.set("storage", *storage);
            } else {
                const bool known = !options_.storage.empty();
                Node capacity = Node::string(known ? options_.storage : "1500Gi");
                if (!known)
                    capacity.comments.push_back(
                        "decision: the manifest has no size, so this is from scylla-operator's example. Set yours with "
                        "--storage");
                rack["storage"].set("capacity", std::move(capacity));
                rack["storage"].set("storageClassName", Node::string(options_.storage_class.empty()
                                                                         ? kLocalStorageClass
                                                                         : std::string_view(options_.storage_class)));
                fixed(rack.mark, path + ".storage",
                      known ? fmt::format("added: {}", options_.storage)
                            : "added: 1500Gi (assumed; set the real size with --storage)");
            }
        }
        if (!rack.find("resources") && resources) rack.set("resources", *resources);
        if (!rack.find("resources") && options_.cpu && !options_.memory.empty()) {
            rack["resources"]["limits"].set("cpu", Node::integer(*options_.cpu));
            rack["resources"]["limits"].set("memory", Node::string(options_.memory));
            fixed(rack.mark, path + ".resources", "added from --cpu and --memory");
        }
        Node* given = rack.find("resources");
        if (!given || !given->is_map()) return;
        Node* requests = given->find("requests");
        Node* limits = given->find("limits");
        if (requests && !limits) {
            given->set("limits", *requests);
            fixed(given->mark, path + ".resources.limits",
                  "added, equal to the requests: the webhook requires limits, and CPU pinning requires them to equal "
                  "the requests (Guaranteed QoS)");
        } else if (limits && !requests) {
            given->set("requests", *limits);
            fixed(given->mark, path + ".resources.requests", "added, equal to the limits");
        } else if (requests && limits && requests->is_map() && !requests->same(*limits)) {
            for (const auto& entry : limits->entries) requests->set(entry.key, entry.value);
            fixed(given->mark, path + ".resources.requests", "set to the limits, which CPU pinning requires");
        }
        if (!rack.find("agentResources")) {
            rack.set("agentResources", make_agent_resources());
            fixed(rack.mark, path + ".agentResources",
                  "added with limits equal to requests: the agent's default has no limits, which disables CPU pinning");
        }
        order_keys(rack, {"name", "members", "storage", "resources", "agentResources"});
    }

    Manifest& manifest_;
    Node& root_;
    const ConvertOptions& options_;
    std::vector<Fix> fixes_;
};

}  // namespace

std::vector<Fix> apply_fixes(Manifest& manifest, const ConvertOptions& options) {
    return Fixer(manifest, options).run();
}

}  // namespace penumbra::kube
