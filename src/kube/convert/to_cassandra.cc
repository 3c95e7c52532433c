#include <algorithm>
#include <limits>
#include <map>
#include <set>

#include "kube/convert/convert.h"
#include "kube/convert/mapper.h"
#include "kube/convert/scylla_config.h"
#include "kube/convert/scylla_objects.h"
#include "kube/convert/to_scylla_parts.h"
#include "kube/model/model.h"
#include "kube/yaml/quantity.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

class ToCassandra {
  public:
    ToCassandra(const Input& input, const Manifest& source, const ConvertOptions& options)
        : input_(input), options_(options), root_(source.root()), map_(root_, result_.report) {}

    Result<Conversion> run() {
        if (root_.at("spec.alternator")) {
            return fail(Errc::unsupported,
                        fmt::format("{} serves Alternator (the DynamoDB API), which Cassandra does not support",
                                    map_.text("metadata.name")));
        }
        metadata();
        server();
        if (auto status = count_nodes(); !status) return fail(status.error());
        racks();
        network();
        pods();
        roles();
        dropped();
        map_.account_for_rest("metadata");
        map_.account_for_rest("spec");
        order_keys(spec(), {"clusterName", "serverType", "serverVersion", "datacenterName", "size", "racks",
                            "storageConfig", "resources", "config"});
        result_.objects.push_back(std::move(dc_));
        return std::move(result_);
    }

  private:
    Node& spec() { return dc_["spec"]; }
    std::span<const Node> source_racks() const { return map_.items("spec.datacenter.racks"); }

    void metadata() {
        dc_ = map_.begin_object(kCassandraApi, "CassandraDatacenter");
        const auto dc = map_.text("spec.datacenter.name");
        const auto name = options_.name.empty() ? to_dns_label(dc) : options_.name;
        dc_["metadata"].set("name", Node::string(name));
        const auto name_space = options_.name_space.empty() ? map_.text("metadata.namespace") : options_.name_space;
        if (!name_space.empty()) dc_["metadata"].set("namespace", Node::string(name_space));
        map_.map_namespace("CassandraDatacenter", options_.name_space);
        auto cluster_name = map_.text("metadata.name");
        const bool too_short = cluster_name.size() < 2;
        if (too_short) cluster_name = "cluster-" + cluster_name;
        spec().set("clusterName", Node::string(cluster_name));
        if (const Node* node = map_.at("metadata.name")) Mapper::carry_comments(*node, *spec().find("clusterName"));
        if (too_short) {
            map_.changed("metadata.name", "CassandraDatacenter spec.clusterName", cluster_name,
                         "cass-operator requires at least two characters. Update clients that check the cluster name");
        } else {
            map_.mapped("metadata.name", "CassandraDatacenter spec.clusterName",
                        "a ScyllaCluster's name is its cluster's name");
        }
        if (name == dc) {
            map_.mapped("spec.datacenter.name", "CassandraDatacenter metadata.name",
                        "must match the datacenter name in the keyspaces' NetworkTopologyStrategy");
        } else {
            spec().set("datacenterName", Node::string(dc));
            map_.changed("spec.datacenter.name", "CassandraDatacenter spec.datacenterName", dc,
                         "kept as an override, since the object has another name");
        }
        map_.map_metadata(dc_, [&](const std::string& path, std::string_view key) {
            const bool foreign = key.find("scylladb.com/") != std::string_view::npos ||
                                 key == "kubectl.kubernetes.io/last-applied-configuration" ||
                                 key.starts_with("app.kubernetes.io/");
            if (foreign) map_.dropped(path, "belongs to scylla-operator or a deployment tool");
            return foreign || key == kSuperuserAnnotation || key == kUsersAnnotation;
        });
    }

    void server() {
        spec().set("serverType", Node::string("cassandra"));
        map_.added("CassandraDatacenter spec.serverType", "cassandra", "required");
        spec().set("serverVersion", Node::string(options_.cassandra_version));
        map_.decision("spec.version", "CassandraDatacenter spec.serverVersion", options_.cassandra_version,
                      "Cassandra and ScyllaDB versions are unrelated: choose one with --cassandra-version. Cassandra "
                      "does not support tablets or ScyllaDB's CQL extensions");
        map_.drop_if_there("spec.repository", "ScyllaDB's image");
        map_.drop_if_there("spec.agentVersion", "there is no ScyllaDB Manager Agent");
        map_.drop_if_there("spec.agentRepository", "there is no ScyllaDB Manager Agent");
    }

    /// A datacenter has one node at least, and as many as a 32-bit number holds.
    Status count_nodes() const {
        std::int64_t nodes = 0;
        for (const auto& rack : source_racks()) nodes += integer_at(rack, "members").value_or(0);
        if (nodes >= 1 && nodes <= std::numeric_limits<std::int32_t>::max()) return ok();
        return fail(Errc::unsupported,
                    fmt::format("{} has {} nodes in its racks, but a CassandraDatacenter requires from 1 to 2147483647",
                                map_.text("metadata.name"), nodes));
    }

    void racks() {
        std::int64_t size = 0;
        std::set<std::int64_t> members;
        Node racks = Node::list();  // a value: what else goes into the spec meanwhile moves its fields
        const Node* first_resources = nullptr;
        const Node* first_storage = nullptr;
        bool anti_affinity = true, same_tolerations = true;
        const Node* first_tolerations = nullptr;
        std::set<std::string> names;
        for (std::size_t i = 0; i < source_racks().size(); ++i) {
            const Node& source = source_racks()[i];
            const auto path = join_path("spec.datacenter.racks", i);
            Node& rack = racks.push(Node::map());
            const auto name = map_.text(path + ".name");
            auto new_name = name.size() < 2 ? "rack-" + name : name;
            while (!names.insert(new_name).second) new_name += "-2";
            rack.set("name", Node::string(new_name));
            Mapper::carry_comments(source, rack);
            if (new_name == name) {
                map_.mapped(path + ".name", "CassandraDatacenter spec.racks[].name", "the same name");
            } else {
                map_.changed(path + ".name", "CassandraDatacenter spec.racks[].name", new_name,
                             "cass-operator requires at least two characters. Replica placement does not change");
            }
            const auto count = integer_at(source, "members").value_or(0);
            size += count;
            members.insert(count);
            rack_placement(source, path, rack, anti_affinity);
            const Node* tolerations = source.at("placement.tolerations");
            if (i == 0) first_tolerations = tolerations;
            const bool same = (!tolerations && !first_tolerations) ||
                              (tolerations && first_tolerations && tolerations->same(*first_tolerations));
            same_tolerations = same_tolerations && same;
            if (tolerations)
                map_.mapped(path + ".placement.tolerations", "CassandraDatacenter spec.tolerations",
                            "applies to all racks");
            if (const Node* resources = source.find("resources")) {
                if (!first_resources) {
                    first_resources = resources;
                    map_.mapped(path + ".resources", "CassandraDatacenter spec.resources",
                                "applies to all racks; the JVM also requires off-heap memory");
                } else if (resources->same(*first_resources)) {
                    map_.mapped(path + ".resources", "CassandraDatacenter spec.resources",
                                "the same as the first rack's");
                } else {
                    map_.decision(path + ".resources", "CassandraDatacenter spec.resources", {},
                                  "cass-operator has one size of node for all racks: the first rack's value is used");
                }
            }
            if (const Node* storage = source.find("storage")) {
                const bool repeats = first_storage && storage->same(*first_storage);
                if (!first_storage) first_storage = storage;
                if (storage == first_storage || repeats) {
                    map_.mapped(path + ".storage.capacity",
                                "CassandraDatacenter spec.storageConfig.cassandraDataVolumeClaimSpec",
                                "the same size per node");
                } else {
                    map_.decision(path + ".storage.capacity",
                                  "CassandraDatacenter spec.storageConfig.cassandraDataVolumeClaimSpec", {},
                                  "cass-operator has one size of volume for all racks: the first rack's value is used");
                }
                map_.drop_if_there(path + ".storage.metadata", "cass-operator labels its claims itself");
            }
            map_.drop_if_there(path + ".agentResources", "there is no ScyllaDB Manager Agent");
            map_.drop_if_there(path + ".scyllaAgentConfig", "there is no ScyllaDB Manager Agent");
            map_.drop_if_there(path + ".agentVolumeMounts", "there is no ScyllaDB Manager Agent");
            map_.drop_if_there(path + ".exposeOptions", "cass-operator's Services are per datacenter");
            rack_config(source, path);
            rack_volumes(source, path, i == 0);
        }
        spec().set("racks", std::move(racks));
        const auto nodes = options_.replicas.value_or(size);
        spec().set("size", Node::integer(nodes));
        for (std::size_t i = 0; i < source_racks().size(); ++i) {
            const auto path = join_path("spec.datacenter.racks", i) + ".members";
            if (!map_.at(path)) continue;
            if (options_.replicas) {
                map_.changed(path, "CassandraDatacenter spec.size", std::to_string(nodes),
                             options_.is_planned ? "set by --plan" : "set by --replicas");
            } else if (members.size() > 1) {
                map_.decision(
                    path, "CassandraDatacenter spec.size", std::to_string(nodes),
                    "the sum of all racks. cass-operator spreads nodes evenly, so the rack sizes will change");
            } else {
                map_.mapped(path, "CassandraDatacenter spec.size",
                            "summed over the racks, which cass-operator fills evenly");
            }
        }
        if (!same_tolerations)
            map_.decision(
                {}, "CassandraDatacenter spec.tolerations", {},
                "racks differ in their tolerations: cass-operator has one list, and the first rack's value is used");
        Node tolerations = Node::list();
        const Node dedicated = make_dedicated_toleration();
        for (const auto& toleration : first_tolerations ? first_tolerations->items : std::vector<Node>{}) {
            if (!toleration.same(dedicated)) tolerations.push(toleration);
        }
        if (!tolerations.empty()) spec().set("tolerations", std::move(tolerations));
        if (!anti_affinity) {
            spec().set("allowMultipleNodesPerWorker", Node::boolean(true));
            map_.decision(
                {}, "CassandraDatacenter spec.allowMultipleNodesPerWorker", "true",
                "the source allows several nodes on one worker. Remove this field if you have a worker for each node");
        }
        storage_config(first_storage);
        resources(first_resources);
    }

    void rack_placement(const Node& source, const std::string& path, Node& rack, bool& anti_affinity) {
        const Node* placement = source.find("placement");
        bool apart = false;
        if (placement) {
            const auto below = path + ".placement";
            Node affinity = Node::map();
            if (const Node* terms = placement->at(fmt::format("nodeAffinity.{}.nodeSelectorTerms", kRequired));
                terms && terms->is_list()) {
                // One term of plain labels is what nodeAffinityLabels say; everything richer stays an affinity.
                bool plain = terms->items.size() == 1 && !terms->items[0].find("matchFields");
                Node labels = Node::map();
                if (plain) {
                    for (const auto& expression : items_at(terms->items[0], "matchExpressions")) {
                        const Node* key = expression.find("key");
                        const Node* how = expression.find("operator");
                        const Node* values = expression.find("values");
                        plain = plain && key && how && values && how->text == "In" && values->items.size() == 1 &&
                                !labels.find(key->text);
                        if (!plain) break;
                        if (key->text == kNodeTypeLabel) continue;
                        labels.set(key->text, Node::string(values->items[0].text));
                    }
                }
                const auto from = fmt::format("{}.nodeAffinity.{}", below, kRequired);
                if (plain) {
                    if (!labels.empty()) rack.set("nodeAffinityLabels", std::move(labels));
                    map_.changed(from, "CassandraDatacenter spec.racks[].nodeAffinityLabels", {},
                                 fmt::format("converted to labels, because each key has one value. {} selects ScyllaDB "
                                             "workers and is omitted",
                                             kNodeTypeLabel));
                } else {
                    affinity["nodeAffinity"].set(kRequired, *placement->at(fmt::format("nodeAffinity.{}", kRequired)));
                    map_.mapped(from, "CassandraDatacenter spec.racks[].affinity", "the same rule");
                }
            }
            for (const auto& entry : entries_at(*placement, "nodeAffinity")) {
                if (entry.key == kRequired) continue;
                affinity["nodeAffinity"].set(entry.key, entry.value);
                map_.mapped(fmt::format("{}.nodeAffinity.{}", below, entry.key),
                            "CassandraDatacenter spec.racks[].affinity", "the same rule");
            }
            if (const Node* node = placement->find("podAffinity")) {
                affinity.set("podAffinity", *node);
                map_.mapped(below + ".podAffinity", "CassandraDatacenter spec.racks[].affinity",
                            "the same rule; its labels of ScyllaDB pods no longer match any pod");
            }
            if (const Node* node = placement->find("podAntiAffinity"); node && node->is_map()) {
                for (const auto& entry : node->entries) {
                    Node rest = Node::list();
                    for (const auto& term : entry.value.items) {
                        if (entry.key == kRequired && text_at(term, "topologyKey") == kHostnameLabel) {
                            apart = true;
                        } else {
                            rest.push(term);
                        }
                    }
                    if (!rest.empty()) affinity["podAntiAffinity"].set(entry.key, std::move(rest));
                }
                map_.changed(below + ".podAntiAffinity", "CassandraDatacenter spec.racks[].affinity", {},
                             "one node per worker is cass-operator's default, so that rule is left out; others stay");
            }
            if (!affinity.empty()) rack.set("affinity", std::move(affinity));
            if (placement->empty()) map_.dropped(below, "empty");
        }
        anti_affinity = anti_affinity && apart;
    }

    void rack_config(const Node& source, const std::string& path) {
        const Node* name = source.find("scyllaConfig");
        if (!name || !name->is_scalar() || name->text.empty()) {
            map_.drop_if_there(path + ".scyllaConfig", "empty");
            return;
        }
        const auto from = path + ".scyllaConfig";
        if (!config_from_.empty()) {
            if (name->text == config_from_) {
                map_.changed(from, "CassandraDatacenter spec.config.cassandra-yaml", {},
                             "the same ConfigMap as the first rack's");
            } else {
                map_.decision(from, "CassandraDatacenter spec.config.cassandra-yaml", {},
                              "racks have different settings; cass-operator has one file for all, and the first rack's "
                              "value is used");
            }
            return;
        }
        const Manifest* config = input_.find("ConfigMap", name->text, map_.text("metadata.namespace"));
        const Node* yaml = config ? config->root().at("data.\"scylla.yaml\"") : nullptr;
        if (!yaml || !yaml->is_scalar()) {
            map_.decision(from, "CassandraDatacenter spec.config.cassandra-yaml", {},
                          fmt::format("the ConfigMap {} is not in this input, so its settings could not be read: add "
                                      "it to the file. The source may require passwords, so the result requires them",
                                      name->text));
            require_passwords(spec()["config"]["cassandra-yaml"]);
            return;
        }
        Diagnostics problems;
        auto documents = read_yaml(yaml->text, problems);
        if (problems.errors() > 0 || documents.size() > 1 || (!documents.empty() && !documents[0].root.is_map())) {
            map_.decision(from, "CassandraDatacenter spec.config.cassandra-yaml", {},
                          "scylla.yaml in that ConfigMap is not a YAML map");
            return;
        }
        config_from_ = name->text;
        map_.changed(from, "CassandraDatacenter spec.config.cassandra-yaml", {},
                     "the keys of scylla.yaml that Cassandra knows, see below");
        const Node settings = documents.empty() ? Node::map() : std::move(documents[0].root);
        Mapper map(settings, result_.report);
        const auto version = Version::parse(options_.cassandra_version).value_or(Version{4, 1, 0});
        // Paths of the report are those of the ConfigMap's own file.
        Node cassandra = to_cassandra_yaml(settings, "", version, map);
        if (!cassandra.empty()) spec()["config"].set("cassandra-yaml", std::move(cassandra));
    }

    void rack_volumes(const Node& source, const std::string& path, bool first) {
        for (const auto* field : {"volumes", "volumeMounts"}) {
            if (!source.find(field)) continue;
            if (first) {
                map_.changed(fmt::format("{}.{}", path, field),
                             "CassandraDatacenter spec.storageConfig.additionalVolumes", {},
                             "a volume and its mount are one entry there; applies to all racks");
            } else {
                map_.mapped(fmt::format("{}.{}", path, field),
                            "CassandraDatacenter spec.storageConfig.additionalVolumes",
                            "the first rack's volumes apply to all racks");
            }
        }
        if (!first) return;
        for (const auto& volume : items_at(source, "volumes")) {
            const Node* name = volume.find("name");
            for (const auto& mount : items_at(source, "volumeMounts")) {
                const Node* which = mount.find("name");
                const Node* where = mount.find("mountPath");
                if (!name || !which || !where || which->text != name->text) continue;
                Node& added = spec()["storageConfig"]["additionalVolumes"].push(Node::map());
                added.set("name", *name);
                added.set("mountPath", *where);
                Node& from = added["volumeSource"];
                for (const auto& entry : volume.entries) {
                    if (entry.key != "name") from.set(entry.key, entry.value);
                }
            }
        }
    }

    void storage_config(const Node* storage) {
        Node claim = Node::map();
        claim.set("accessModes", Node::strings({"ReadWriteOnce"}));
        const Node* capacity = storage ? storage->find("capacity") : nullptr;
        const auto size = !options_.storage.empty() ? options_.storage : capacity ? capacity->text : "1Ti";
        claim["resources"]["requests"].set("storage", Node::string(size));
        const Node* storage_class = storage ? storage->find("storageClassName") : nullptr;
        const bool local = !storage_class || storage_class->text == kLocalStorageClass;
        if (!options_.storage_class.empty()) {
            claim.set("storageClassName", Node::string(options_.storage_class));
        } else if (!local) {
            claim.set("storageClassName", *storage_class);
        } else {
            claim.comments.push_back(
                "decision: without a storageClassName the default class is used. Set one with --storage-class");
        }
        for (std::size_t i = 0; i < source_racks().size(); ++i) {
            const auto path = join_path("spec.datacenter.racks", i) + ".storage.storageClassName";
            if (!map_.at(path)) continue;
            if (local && options_.storage_class.empty()) {
                map_.decision(
                    path, "CassandraDatacenter spec.storageConfig.cassandraDataVolumeClaimSpec.storageClassName", {},
                    "local NVMe through ScyllaDB's CSI driver; choose the class for Cassandra with --storage-class");
            } else {
                map_.changed(path,
                             "CassandraDatacenter spec.storageConfig.cassandraDataVolumeClaimSpec.storageClassName",
                             options_.storage_class.empty() ? storage_class->text : options_.storage_class,
                             "one class for all racks");
            }
        }
        map_.added("CassandraDatacenter spec.storageConfig.cassandraDataVolumeClaimSpec.accessModes", "ReadWriteOnce",
                   "required by cass-operator; scylla-operator sets it implicitly");
        Node& config = spec()["storageConfig"];
        config.set("cassandraDataVolumeClaimSpec", std::move(claim));
        order_keys(config, {"cassandraDataVolumeClaimSpec"});
    }

    void resources(const Node* source) {
        if (!source) return;
        Node resources = *source;
        if (options_.cpu || !options_.memory.empty()) {
            for (const auto* part : {"requests", "limits"}) {
                if (options_.cpu) resources[part].set("cpu", Node::integer(*options_.cpu));
                if (!options_.memory.empty()) resources[part].set("memory", Node::string(options_.memory));
            }
        }
        if (spec().find("allowMultipleNodesPerWorker")) {
            // cass-operator takes several nodes on a worker only with requests and limits of both.
            for (const auto* amount : {"cpu", "memory"}) {
                const Node* limit = resources.at(fmt::format("limits.{}", amount));
                const Node* request = resources.at(fmt::format("requests.{}", amount));
                const auto asked = request ? Quantity::parse(request->text) : std::nullopt;
                if (!limit || (asked && asked->milli > 0)) continue;
                Node same = *limit;
                resources["requests"].set(amount, std::move(same));
            }
        }
        const Node* memory =
            resources.at("limits.memory") ? resources.at("limits.memory") : resources.at("requests.memory");
        if (const auto quantity = memory ? Quantity::parse(memory->text) : std::nullopt;
            quantity && *quantity >= Quantity::whole(512 << 20)) {
            // Half of the memory for the heap and never above 31 GiB, where compressed object pointers end.
            const std::int64_t mib = std::min<std::int64_t>(quantity->ceil() / 2, 31 * (std::int64_t(1) << 30)) >> 20;
            Node heap = Node::string(mib % 1024 == 0 ? fmt::format("{}G", mib / 1024) : fmt::format("{}M", mib));
            const auto version = Version::parse(options_.cassandra_version).value_or(Version{4, 1, 0});
            const std::string section = version.major < 4 ? "jvm-options" : "jvm-server-options";
            Node& options = spec()["config"][section];
            options.set("initial_heap_size", heap);
            options.set("max_heap_size", heap);
            options.comments.push_back("decision: a proposal, half of the memory and at most 31 GiB");
            map_.decision({}, fmt::format("CassandraDatacenter spec.config.{}", section), heap.text,
                          "the proposed heap is half of the memory, up to 31 GiB. Test it under load and watch garbage "
                          "collection pauses");
        }
        spec().set("resources", std::move(resources));
    }

    void network() {
        if (map_.is_true("spec.network.hostNetworking")) {
            spec()["networking"].set("hostNetwork", Node::boolean(true));
            map_.mapped("spec.network.hostNetworking", "CassandraDatacenter spec.networking.hostNetwork", "unchanged");
        } else {
            map_.drop_if_there("spec.network.hostNetworking", "false is the default in both");
        }
        if (const Node* policy =
                map_.map_if_there("spec.network.dnsPolicy", "CassandraDatacenter spec.podTemplateSpec.spec.dnsPolicy"))
            pod_spec().set("dnsPolicy", *policy);
        map_.drop_if_there("spec.network.ipFamilyPolicy", "no field for it");
        map_.drop_if_there("spec.network.ipFamilies", "no field for it");
        if (map_.at("spec.network") && map_.at("spec.network")->empty()) map_.dropped("spec.network", "empty");
        if (map_.text("spec.exposeOptions.nodeService.type") == "LoadBalancer") {
            map_.decision("spec.exposeOptions", "CassandraDatacenter spec.networking", {},
                          "cass-operator creates no load balancers. For external clients, use networking.nodePort or "
                          "hostNetwork, or connect them through the proxy");
        } else {
            map_.drop_if_there("spec.exposeOptions",
                               "cass-operator's nodes always broadcast their pod IPs, and clients use the Service "
                               "<clusterName>-<datacenter>-service");
        }
        if (map_.at("spec.externalSeeds"))
            map_.decision(
                "spec.externalSeeds", {}, {},
                "not copied to additionalSeeds: a Cassandra node that gossips with ScyllaDB nodes harms both");
        map_.drop_if_there("spec.dnsDomains", "no field for it");
    }

    void pods() {
        for (const auto& [what, to] :
             {std::pair{"labels", "additionalLabels"}, {"annotations", "additionalAnnotations"}}) {
            const auto path = fmt::format("spec.podMetadata.{}", what);
            if (const Node* entries = root_.at(path); entries && entries->is_map()) {
                spec().set(to, *entries);
                map_.changed(path, fmt::format("CassandraDatacenter spec.{}", to), {},
                             "cass-operator applies them to every object that it creates, including pods");
            }
        }
        if (map_.at("spec.podMetadata") && map_.at("spec.podMetadata")->empty())
            map_.dropped("spec.podMetadata", "empty");
        if (const Node* secrets = map_.map_if_there("spec.imagePullSecrets",
                                                    "CassandraDatacenter spec.podTemplateSpec.spec.imagePullSecrets"))
            pod_spec().set("imagePullSecrets", *secrets);
        if (const Node* gates = map_.map_if_there("spec.readinessGates",
                                                  "CassandraDatacenter spec.podTemplateSpec.spec.readinessGates"))
            pod_spec().set("readinessGates", *gates);
        if (const Node* seconds = map_.map_if_there("spec.minReadySeconds", "CassandraDatacenter spec.minReadySeconds"))
            spec().set("minReadySeconds", *seconds);
    }

    Node& pod_spec() {
        Node& pod = spec()["podTemplateSpec"]["spec"];
        // The API server wants a list of containers in every pod spec; an empty one leaves cass-operator's as they are.
        if (!pod.find("containers")) pod.set("containers", Node::list());
        return pod;
    }

    void roles() {
        const auto annotation = [&](std::string_view key) { return map_.text(join_path("metadata.annotations", key)); };
        const auto superuser = annotation(kSuperuserAnnotation);
        if (!superuser.empty()) {
            spec().set("superuserSecretName", Node::string(superuser));
            map_.changed(join_path("metadata.annotations", kSuperuserAnnotation),
                         "CassandraDatacenter spec.superuserSecretName", superuser,
                         "the Secret that the roles Job used");
        } else {
            map_.decision({}, "CassandraDatacenter spec.superuserSecretName", "none",
                          "cass-operator generates a superuser and stores its password in the Secret "
                          "<clusterName>-superuser. Set superuserSecretName to use your own credentials");
        }
        const auto list = annotation(kUsersAnnotation);
        for (std::string_view users = list; !users.empty();) {
            auto one = take_until(users, ",");
            Node& user = spec()["users"].push(Node::map());
            user.set("secretName", Node::string(take_until(one, ":")));
            user.set("superuser", Node::boolean(one == "superuser"));
        }
        if (!list.empty())
            map_.changed(join_path("metadata.annotations", kUsersAnnotation), "CassandraDatacenter spec.users", {},
                         "the Secrets that the roles Job used");
    }

    void dropped() {
        for (const auto* what : {"repairs", "backups"}) {
            const auto path = fmt::format("spec.{}", what);
            const Node* tasks = root_.at(path);
            if (!tasks || !tasks->is_list()) continue;
            for (std::size_t i = 0; i < tasks->items.size(); ++i) {
                const auto& task = tasks->items[i];
                auto line = fmt::format("was {}[{}] of ScyllaDB Manager: {}", what, i, write_json(task, 0));
                dc_.comments.push_back(line);
                map_.decision(join_path(path, i), "a comment", {},
                              std::string_view(what) == "repairs"
                                  ? "cass-operator schedules no repairs: use Reaper (K8ssandra). Without repairs, "
                                    "deleted rows can reappear"
                                  : "cass-operator takes no backups: use Medusa (K8ssandra). ScyllaDB's backups cannot "
                                    "be restored into Cassandra");
            }
            if (tasks->empty()) map_.dropped(path, "empty");
        }
        const std::pair<const char*, const char*> rest[] = {
            {"developerMode", "relaxes ScyllaDB's checks of its machine"},
            {"cpuset", "deprecated in scylla-operator, and not applicable to a JVM"},
            {"sysctls", "kernel parameters of ScyllaDB; Cassandra requires vm.max_map_count=1048575 on its workers"},
            {"scyllaArgs", "command-line options of ScyllaDB"},
            {"automaticOrphanedNodeCleanup", "cass-operator replaces nodes with a CassandraTask"},
            {"enableParallelNodeOperations", "cass-operator starts one node at a time"},
            {"genericUpgrade", "cass-operator upgrades by rolling restarts"},
            {"forceRedeploymentReason", "cass-operator restarts nodes with a CassandraTask and its restart command"},
            {"minTerminationGracePeriodSeconds", "cass-operator drains a node before it stops it"}};
        for (const auto& [field, why] : rest) map_.drop_if_there(fmt::format("spec.{}", field), why);
    }

    const Input& input_;
    const ConvertOptions& options_;
    const Node& root_;
    Conversion result_;
    Mapper map_;
    Node dc_;
    std::string config_from_;
};

}  // namespace

Result<Conversion> convert_to_cassandra(const Input& input, const Manifest& cluster, const ConvertOptions& options) {
    return ToCassandra(input, cluster, options).run();
}

}  // namespace penumbra::kube
