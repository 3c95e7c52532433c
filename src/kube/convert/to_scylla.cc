#include <algorithm>

#include "kube/convert/access.h"
#include "kube/convert/cluster_names.h"
#include "kube/convert/convert.h"
#include "kube/convert/mapper.h"
#include "kube/convert/placement.h"
#include "kube/convert/rack_sizes.h"
#include "kube/convert/rack_volumes.h"
#include "kube/convert/scylla_config.h"
#include "kube/convert/scylla_objects.h"
#include "kube/convert/to_scylla_parts.h"
#include "kube/model/cloud.h"
#include "kube/model/model.h"

namespace penumbra::kube {

namespace {

constexpr std::string_view kRacks = "ScyllaCluster spec.datacenter.racks[]";

class ToScylla {
  public:
    ToScylla(const Input& input, const Manifest& source, const ConvertOptions& options)
        : input_(input), options_(options), root_(source.root()), map_(root_, result_.report) {}

    Result<Conversion> run() {
        const auto server_type = map_.text("spec.serverType");
        if (server_type != "cassandra") {
            return fail(
                Errc::unsupported,
                fmt::format(
                    "{} is {}, not Apache Cassandra: its SSTables, graph and search have no counterpart in ScyllaDB",
                    map_.text("metadata.name"), server_type));
        }
        find_racks();
        metadata();
        version();
        config();
        racks();
        network();
        pods();
        operations();
        tasks();
        roles();
        leftovers();
        map_.account_for_rest("metadata");
        map_.account_for_rest("spec");
        assemble();
        return std::move(result_);
    }

  private:
    Node& spec() { return cluster_["spec"]; }

    /// The racks of the source, or those that --racks names, and what all of them may be called.
    void find_racks() {
        const auto listed = options_.racks.empty() ? map_.items("spec.racks") : std::span<const Node>();
        for (std::size_t i = 0; i < listed.size(); ++i) {
            const Node* name = listed[i].find("name");
            racks_.push_back({name ? name->text : "rack", &listed[i], join_path("spec.racks", i), {}});
        }
        for (const auto& text : options_.racks) {
            const auto [name, zone] = split_rack(text);
            racks_.push_back({name, nullptr, {}, zone});
        }
        if (racks_.empty()) racks_.push_back({"default", nullptr, {}, {}});
        const auto overridden = map_.text("spec.datacenterName");
        ClusterNames wanted{options_.name.empty() ? map_.text("spec.clusterName") : options_.name,
                            overridden.empty() ? map_.text("metadata.name") : overridden,
                            {}};
        for (const auto& rack : racks_) wanted.racks.push_back(rack.name);
        names_ = wanted.fitted();
        too_long_ = ClusterNames{to_dns_label(wanted.cluster), to_dns_label(wanted.datacenter), wanted.racks}
                        .longest_joined() > kLongestRackName;
    }

    /// Why a name is not the one of the source: alone it is no label, or joined with the others it is too long.
    std::string why_renamed(const std::string& was, const std::string& consequence) const {
        if (is_dns_label(was) && too_long_)
            return fmt::format(
                "scylla-operator joins the names of cluster, datacenter and rack, and pods do not start if the result "
                "exceeds {} characters. {}",
                kLongestRackName, consequence);
        return "the name is part of the pod names, so it must be a DNS label. " + consequence;
    }

    void metadata() {
        cluster_ = map_.begin_object(kScyllaApi, "ScyllaCluster");
        const auto cluster_name = map_.text("spec.clusterName");
        id_.name = names_.cluster;
        id_.name_space = options_.name_space;
        if (id_.name_space.empty()) id_.name_space = map_.text("metadata.namespace");
        const bool default_namespace = id_.name_space.empty();
        if (default_namespace) id_.name_space = kDefaultNamespace;
        Node& metadata = cluster_["metadata"];
        metadata.set("name", Node::string(id_.name));
        metadata.set("namespace", Node::string(id_.name_space));
        if (const Node* node = map_.at("spec.clusterName")) Mapper::carry_comments(*node, *metadata.find("name"));
        if (!options_.siblings.empty()) {
            map_.decision(
                "spec.clusterName", "ScyllaCluster metadata.name", id_.name,
                fmt::format(
                    "one of the datacenters {} of one cluster in this input. Each becomes a separate ScyllaDB cluster "
                    "with its own copy of the data. To form one cluster, convert each with the same --name and a "
                    "different --namespace, then set externalSeeds of the later ones to the first one's Service",
                    fmt::join(options_.siblings, ", ")));
        } else if (!options_.taken_name.empty()) {
            map_.decision("spec.clusterName", "ScyllaCluster metadata.name", id_.name,
                          fmt::format("another cluster of this input is called {} in this namespace. Clients will see "
                                      "the new cluster name. To choose it, convert the clusters separately with --name",
                                      options_.taken_name));
        } else if (id_.name == cluster_name) {
            map_.mapped("spec.clusterName", "ScyllaCluster metadata.name",
                        "scylla-operator names the cluster after the object; clients see the same cluster name");
        } else if (too_long_ && options_.name.empty()) {
            map_.decision("spec.clusterName", "ScyllaCluster metadata.name", id_.name,
                          why_renamed(to_dns_label(cluster_name),
                                      "Clients will see the new cluster name. Use --name to choose it"));
        } else {
            map_.changed("spec.clusterName", "ScyllaCluster metadata.name", id_.name,
                         "the object's name is the cluster name and must be a DNS label. Update clients that check the "
                         "cluster name");
        }
        if (!options_.elsewhere.empty()) {
            map_.decision(
                {}, "ScyllaCluster spec.externalSeeds", "none",
                fmt::format("{} {} the same clusterName. Each becomes a ScyllaDB cluster with its own copy of the "
                            "data. If they are datacenters of one cluster, convert them with the same --name, then set "
                            "externalSeeds of the later ones to the first one's Service",
                            fmt::join(options_.elsewhere, ", "), options_.elsewhere.size() == 1 ? "has" : "have"));
        }
        if (map_.at("metadata.namespace")) {
            map_.map_namespace("ScyllaCluster", options_.name_space);
        } else if (may_hold_the_source()) {
            map_.added("ScyllaCluster metadata.namespace", id_.name_space,
                       fmt::format("Cassandra may run in this namespace, so the output has no Namespace object. If it "
                                   "does not exist, run `kubectl create namespace {}`",
                                   id_.name_space));
        } else {
            map_.added("Namespace metadata.name", id_.name_space,
                       default_namespace ? "the source has no namespace. Use --namespace to choose one"
                                         : "set by --namespace");
        }
        Node& datacenter = spec()["datacenter"];
        const bool overridden = !map_.text("spec.datacenterName").empty();
        const auto dc = overridden ? map_.text("spec.datacenterName") : map_.text("metadata.name");
        datacenter.set("name", Node::string(names_.datacenter));
        const std::string why =
            "must match the datacenter name in the keyspaces' NetworkTopologyStrategy, or this datacenter gets no "
            "replicas";
        const auto* named_by = overridden ? "spec.datacenterName" : "metadata.name";
        if (names_.datacenter == dc) {
            map_.mapped(named_by, "ScyllaCluster spec.datacenter.name", why);
        } else {
            map_.decision(named_by, "ScyllaCluster spec.datacenter.name", names_.datacenter,
                          why_renamed(dc, fmt::format("Keyspaces on the new cluster must replicate to the new name: "
                                                      "run penumbra serve with `--map-datacenter {}={}`",
                                                      dc, names_.datacenter)));
        }
        if (overridden) map_.dropped("metadata.name", "the object's name; datacenterName names the datacenter");
        // What belongs to cass-operator or to the API server would confuse its new owner.
        map_.map_metadata(cluster_, [&](const std::string& path, std::string_view key) {
            if (!belongs_to_another_operator(key)) return false;
            map_.dropped(
                path, "belongs to cass-operator, K8ssandra or a deployment tool, and does not apply to the new object");
            return true;
        });
    }

    void version() {
        spec().set("version", Node::string(options_.scylla_version));
        const auto remark = scylla_version_remark(options_.scylla_version);
        map_.changed(
            "spec.serverVersion", "ScyllaCluster spec.version", options_.scylla_version,
            remark.empty() ? "ScyllaDB's long-term support release. Use --scylla-version to choose another" : remark);
        map_.mapped("spec.serverType", "ScyllaCluster kind", "only `cassandra` can be converted");
        spec().set("agentVersion", Node::string(options_.agent_version));
        map_.added("ScyllaCluster spec.agentVersion", options_.agent_version,
                   "pinned, because the default is `latest`. Use --agent-version to choose another");
        if (const auto image = map_.text("spec.serverImage"); !image.empty()) {
            map_.decision("spec.serverImage", "ScyllaCluster spec.repository", {},
                          "a Cassandra image. If you use a private registry, mirror docker.io/scylladb/scylla there "
                          "and set spec.repository and spec.agentRepository");
        } else if (map_.at("spec.serverImage")) {
            map_.dropped("spec.serverImage", "empty");
        }
    }

    void config() {
        if (const Node* config = root_.at("spec.config")) config_sections_of(*config, "spec.config");
        const auto secret_name = map_.text("spec.configSecret");
        if (secret_name.empty()) return;
        const auto from_secret = read_config_secret(input_, secret_name, map_.text("metadata.namespace"));
        if (!from_secret) {
            map_.decision("spec.configSecret", "ConfigMap scylla.yaml", "PasswordAuthenticator, CassandraAuthorizer",
                          "the Secret is not in this input, so its settings could not be read: add it to the file "
                          "(kubectl get secret -o yaml), or write scylla.yaml by hand. The source may require "
                          "passwords, so the result requires them");
            require_passwords(scylla_yaml_);
            return;
        }
        map_.changed("spec.configSecret", "ConfigMap scylla.yaml", {},
                     "decoded from the Secret in this input; ScyllaDB's settings come from a ConfigMap, so keep "
                     "credentials in the agent's Secret");
        Mapper map(*from_secret, result_.report);
        scylla_yaml_ = Node::map();
        if (const Node* yaml = from_secret->find("cassandra-yaml"))
            scylla_yaml_ = to_scylla_yaml(*yaml, "cassandra-yaml", map);
        for (const auto& entry : from_secret->entries) {
            if (entry.key.starts_with("jvm")) drop_jvm_options(entry.value, entry.key, map);
        }
    }

    void config_sections_of(const Node& config, const std::string& path) {
        for (const auto& entry : config.entries) {
            const auto below = join_path(path, entry.key);
            if (entry.key == "cassandra-yaml" && entry.value.is_map()) {
                scylla_yaml_ = to_scylla_yaml(entry.value, below, map_);
                if (entry.value.empty()) map_.dropped(below, "empty");
            } else if (entry.key.starts_with("jvm") || entry.key == "cassandra-env-sh") {
                drop_jvm_options(entry.value, below, map_);
            } else if (entry.key == "logback-xml") {
                map_.dropped(below,
                             "ScyllaDB logs to standard output; set the levels with default_log_level and "
                             "logger_log_level in scylla.yaml");
            } else {
                map_.dropped(below, "a Cassandra configuration file that ScyllaDB does not have");
            }
        }
        if (config.empty()) map_.dropped(path, "empty");
    }

    /// Labels of the workers: those of the rack win over the datacenter's, and --racks over both.
    void worker_labels(WorkerLabels& workers, const std::string& path, const std::string& why, bool of_today) {
        const Node* labels = root_.at(path);
        if (!labels || !labels->is_map()) return;
        std::vector<std::string> left_out;
        for (const auto& entry : labels->entries) {
            if (!workers.set(entry.key, entry.value.text)) left_out.push_back(entry.key);
        }
        if (result_.report.covers(path)) return;
        const auto target = std::string(kRacks) + ".placement.nodeAffinity";
        if (!left_out.empty()) {
            map_.decision(path, target, {},
                          fmt::format("left out: {}. These labels select the current workers, and ScyllaDB runs on new "
                                      "workers with local NVMe",
                                      fmt::join(left_out, ", ")));
        } else if (of_today) {
            map_.decision(path, target, {}, why);
        } else {
            map_.changed(path, target, {}, why);
        }
    }

    Node placement(const Node* rack, const std::string& rack_path, const std::string& zone_by_option) {
        WorkerLabels workers;
        workers.set(kNodeTypeLabel, "scylla");
        const auto target = std::string(kRacks) + ".placement";
        const Node* zone = rack ? rack->find("zone") : nullptr;
        if (zone && zone->is_scalar()) {
            workers.set(kZoneLabel, zone->text);
            map_.changed(rack_path + ".zone", target + ".nodeAffinity",
                         fmt::format("{} In [{}]", kZoneLabel, zone->text),
                         "this label replaces the deprecated zone field");
        }
        worker_labels(workers, "spec.nodeAffinityLabels", "required labels of the workers, as a node affinity of every rack",
                      false);
        for (const auto* selector : {"spec.nodeSelector", "spec.podTemplateSpec.spec.nodeSelector"})
            worker_labels(workers, selector,
                          "converted to a node affinity, because a ScyllaCluster has no nodeSelector. These labels "
                          "select the Cassandra workers: add them to the new workers, or remove them here",
                          true);
        if (zone && zone->is_scalar()) workers.set(kZoneLabel, zone->text);  // over the datacenter's
        if (rack)
            worker_labels(workers, rack_path + ".nodeAffinityLabels",
                          "required labels of the rack's workers, as a node affinity", false);
        if (!zone_by_option.empty()) workers.set(kZoneLabel, zone_by_option);
        Node placement = Node::map();
        merge_affinity(placement, workers.requirements());
        const auto affinity = [&](const std::string& path) {
            const Node* node = root_.at(path);
            if (!node || !node->is_map()) return;
            const auto left_out = merge_source_affinity(placement, *node);
            if (result_.report.covers(path)) return;
            if (left_out.empty()) {
                map_.mapped(path, target, "the same rules, merged with those of the rack");
            } else {
                map_.decision(path, target, {},
                              fmt::format("merged with the rack's rules, except for {}. Those refer to the current "
                                          "workers or pods, or conflict with the rack's labels",
                                          fmt::join(left_out, ", ")));
            }
        };
        if (rack) affinity(rack_path + ".affinity");
        affinity("spec.podTemplateSpec.spec.affinity");
        if (!map_.is_true("spec.allowMultipleNodesPerWorker"))
            placement["podAntiAffinity"][kRequired].push(make_anti_affinity(id_));
        Node& tolerations = placement["tolerations"];
        tolerations.push(make_dedicated_toleration());
        for (const auto* path : {"spec.tolerations", "spec.podTemplateSpec.spec.tolerations"}) {
            const Node* list = root_.at(path);
            if (!list || !list->is_list()) continue;
            for (const auto& item : list->items) tolerations.push_once(item);
            if (!result_.report.covers(path))
                map_.mapped(path, target + ".tolerations", "the same for every rack");
        }
        return placement;
    }

    void racks() {
        auto& racks = racks_;
        const bool no_racks = options_.racks.empty() && !racks.front().source;
        bool zones = true;
        for (std::size_t i = 0; i < racks.size(); ++i) {
            zones = zones && (racks[i].source || no_racks || !racks[i].zone.empty());
            const auto target = std::string(kRacks) + ".name";
            const auto from = racks[i].source ? racks[i].path + ".name" : std::string();
            if (names_.racks[i] != racks[i].name) {
                map_.decision(
                    from, target, names_.racks[i],
                    why_renamed(racks[i].name, "Rack names need not match the source. Use --racks to choose them"));
            } else if (racks[i].source) {
                map_.mapped(from, target, "the same name");
            }
        }
        if (!zones)
            map_.decision({}, std::string(kRacks) + ".placement.nodeAffinity", {},
                          "racks without a zone: the scheduler may put all racks in one zone. Use --racks "
                          "a=us-east-1a,b=us-east-1b,c=us-east-1c");
        if (!options_.racks.empty() && root_.at("spec.racks"))
            map_.changed("spec.racks", std::string(kRacks), fmt::format("{}", fmt::join(options_.racks, ", ")),
                         "replaced by --racks");
        const auto size = integer_at(root_, "spec.size").value_or(1);
        const auto nodes = options_.replicas.value_or(size);
        const auto members = spread(nodes, racks.size());
        const auto members_text = fmt::format("{}", fmt::join(members, " + "));
        if (options_.replicas) {
            map_.changed("spec.size", std::string(kRacks) + ".members", members_text,
                         options_.is_planned ? fmt::format("{} nodes by --plan instead of {}", nodes, size)
                                             : fmt::format("{} nodes by --replicas instead of {}. Use `penumbra plan` "
                                                           "to estimate the node count from load and data size",
                                                           nodes, size));
        } else {
            map_.mapped("spec.size", std::string(kRacks) + ".members",
                        fmt::format("{} nodes, spread as {}. Fewer nodes may be enough: estimate the count with "
                                    "`penumbra plan` and set it with --replicas",
                                    nodes, members_text));
        }
        if (no_racks) {
            map_.added(std::string(kRacks) + ".name", "default",
                       "the source has no racks, so cass-operator calls its one rack `default`");
        }
        if (static_cast<std::int64_t>(racks.size()) < options_.rf) {
            map_.decision(
                {}, std::string(kRacks), fmt::format("{} rack{}", racks.size(), racks.size() == 1 ? "" : "s"),
                fmt::format(
                    "fewer racks than the replication factor {}: replicas share a failure domain, and keyspaces with "
                    "tablets require one rack per replica. Define one rack per zone with --racks, or set --rf",
                    options_.rf));
        }
        if (nodes % static_cast<std::int64_t>(racks.size()) != 0) {
            map_.decision({}, std::string(kRacks) + ".members", members_text,
                          "racks of different size: with a replica in each rack the smallest rack's nodes hold more "
                          "data than the others. Keep them equal (--replicas)");
        }
        const Node resources = rack_resources(options_, map_);
        const Node storage = rack_storage(options_, size, nodes, map_);
        const auto extra = rack_volumes(map_);
        Node& list = spec()["datacenter"].set("racks", Node::list());
        for (std::size_t i = 0; i < racks.size(); ++i) {
            Node& rack = list.push(Node::map());
            rack.set("name", Node::string(names_.racks[i]));
            if (racks[i].source) Mapper::carry_comments(*racks[i].source, rack);
            rack.set("members", Node::integer(members[i]));
            if (const Node* node = root_.at("spec.size"); node && i == 0)
                Mapper::carry_comments(*node, *rack.find("members"));
            rack.set("storage", storage);
            rack.set("resources", resources);
            rack.set("agentResources", make_agent_resources());
            rack.set("placement", placement(racks[i].source, racks[i].path, racks[i].zone));
            if (!scylla_yaml_.empty()) rack.set("scyllaConfig", Node::string(id_.name + "-config"));
            for (const auto* field : {"volumes", "volumeMounts"}) {
                if (const Node* volumes = extra.find(field)) rack.set(field, *volumes);
            }
        }
        map_.added(std::string(kRacks) + ".agentResources", "100m, 256Mi",
                   "requests equal limits, because the default has no limits and that disables CPU pinning");
        map_.added(std::string(kRacks) + ".placement.nodeAffinity", fmt::format("{} In [scylla]", kNodeTypeLabel),
                   "ScyllaDB pods run only on workers that the NodeConfig has prepared");
        map_.added(std::string(kRacks) + ".placement.tolerations", std::string(kDedicatedTaint),
                   "lets you taint these workers to keep other pods off them");
        if (map_.is_true("spec.allowMultipleNodesPerWorker")) {
            map_.decision("spec.allowMultipleNodesPerWorker", std::string(kRacks) + ".placement.podAntiAffinity",
                          "none",
                          "several ScyllaDB nodes may share a worker, as the Cassandra nodes do. One worker failure "
                          "can then stop several nodes, and CPU pinning is less effective");
        } else {
            map_.drop_if_there("spec.allowMultipleNodesPerWorker", "false is written as a pod anti-affinity");
            map_.added(std::string(kRacks) + ".placement.podAntiAffinity", std::string(kHostnameLabel),
                       "one node per worker, which cass-operator enforces by default and scylla-operator does not");
        }
    }

    void network() {
        std::string service = "ClusterIP", nodes = "ServiceClusterIP", clients = "ServiceClusterIP";
        const bool host = map_.is_true("spec.networking.hostNetwork");
        const bool node_port = root_.at("spec.networking.nodePort") != nullptr;
        if (host) {
            service = "Headless";
            nodes = clients = "PodIP";
            map_.decision("spec.networking.hostNetwork", "ScyllaCluster spec.exposeOptions", "Headless, PodIP",
                          "host networking is deprecated in scylla-operator: nodes broadcast their pod IP instead. "
                          "Check that clients can reach the pod IPs");
        } else {
            map_.drop_if_there("spec.networking.hostNetwork", "false is the default in both");
        }
        if (node_port) {
            service = "LoadBalancer";
            nodes = "ServiceClusterIP";
            clients = "ServiceLoadBalancerIngress";
            map_.decision("spec.networking.nodePort", "ScyllaCluster spec.exposeOptions",
                          "LoadBalancer, ServiceLoadBalancerIngress",
                          "scylla-operator does not support node ports, so each node gets a load balancer, with extra "
                          "cost and new addresses. Remove this if all clients connect through the proxy");
        }
        if (map_.at("spec.networking") && map_.at("spec.networking")->empty()) map_.dropped("spec.networking", "empty");
        Node& expose = spec()["exposeOptions"];
        expose["nodeService"].set("type", Node::string(service));
        expose["broadcastOptions"]["nodes"].set("type", Node::string(nodes));
        expose["broadcastOptions"]["clients"].set("type", Node::string(clients));
        map_.added(
            "ScyllaCluster spec.exposeOptions", fmt::format("{}, nodes {}, clients {}", service, nodes, clients),
            "set explicitly, because it cannot be changed later. Clients, or the proxy, connect to the Service " +
                id_.name + "-client: 9042, 9142 with TLS, 19042 and 19142 shard-aware");
        if (map_.at("spec.additionalSeeds")) {
            map_.decision("spec.additionalSeeds", {}, {},
                          "not copied to externalSeeds, which is only for other ScyllaDB datacenters. A ScyllaDB node "
                          "that gossips with Cassandra nodes harms both");
        }
        for (const auto* name :
             {"dcService", "seedService", "allpodsService", "additionalSeedService", "nodePortService"}) {
            const auto path = fmt::format("spec.additionalServiceConfig.{}", name);
            const Node* service_config = root_.at(path);
            if (!service_config || !service_config->is_map()) continue;
            if (std::string_view(name) != "nodePortService" && std::string_view(name) != "allpodsService") {
                map_.dropped(path,
                             "scylla-operator creates the client Service itself and accepts no labels or annotations "
                             "for it; there is no seed Service");
                continue;
            }
            for (const auto& [from, to] :
                 {std::pair{"additionalLabels", "labels"}, {"additionalAnnotations", "annotations"}}) {
                for (const auto& entry : entries_at(*service_config, from)) {
                    if (!belongs_to_another_operator(entry.key)) expose["nodeService"][to].set(entry.key, entry.value);
                }
            }
            map_.changed(path, "ScyllaCluster spec.exposeOptions.nodeService", {},
                         "applied to the Service of each node");
        }
    }

    /// Containers that cass-operator and k8ssandra-operator run beside or before Cassandra.
    static bool is_operators_container(std::string_view name) {
        return name == "cassandra" || name == "server-config-init" || name == "server-config-init-base" ||
               name == "server-system-logger" || name == "jmx-credentials" || name == "vector-agent" ||
               name == "per-node-config" || name.starts_with("medusa");
    }

    void pods() {
        const auto into_pods = [&](std::string_view path, std::string_view what, std::string why) {
            const Node* entries = root_.at(path);
            if (!entries || !entries->is_map()) return;
            std::vector<std::string> foreign;
            for (const auto& entry : entries->entries) {
                if (belongs_to_another_operator(entry.key)) {
                    foreign.push_back(entry.key);
                } else {
                    spec()["podMetadata"][what].set(entry.key, entry.value);
                }
            }
            if (!foreign.empty())
                why += fmt::format("; omitted: {} (used by cass-operator, K8ssandra or deployment tools)",
                                   fmt::join(foreign, ", "));
            if (foreign.size() == entries->entries.size()) {
                map_.dropped(path, foreign.empty() ? "empty" : std::move(why));
            } else {
                map_.changed(path, fmt::format("ScyllaCluster spec.podMetadata.{}", what), {}, std::move(why));
            }
        };
        into_pods("spec.additionalLabels", "labels",
                  "applied only to pods; cass-operator applies them to every object that it creates");
        into_pods("spec.additionalAnnotations", "annotations",
                  "applied only to pods; cass-operator applies them to every object that it creates");
        into_pods("spec.podTemplateSpec.metadata.labels", "labels", "the pods' labels");
        into_pods("spec.podTemplateSpec.metadata.annotations", "annotations", "the pods' annotations");
        const std::string pod = "spec.podTemplateSpec.spec.";
        if (const Node* secrets = map_.map_if_there(pod + "imagePullSecrets", "ScyllaCluster spec.imagePullSecrets",
                                                    "unchanged; the registry must also have the ScyllaDB images"))
            spec().set("imagePullSecrets", *secrets);
        if (const Node* policy = map_.map_if_there(pod + "dnsPolicy", "ScyllaCluster spec.network.dnsPolicy"))
            spec()["network"].set("dnsPolicy", *policy);
        if (const Node* gates = map_.map_if_there(pod + "readinessGates", "ScyllaCluster spec.readinessGates"))
            spec().set("readinessGates", *gates);
        for (const auto* field : {"containers", "initContainers", "ephemeralContainers"}) {
            const Node* list = root_.at(pod + field);
            if (!list || !list->is_list()) continue;
            for (std::size_t i = 0; i < list->items.size(); ++i) {
                const auto path = join_path(pod + field, i);
                const auto name = map_.text(path + ".name");
                if (is_operators_container(name)) {
                    map_.dropped(path,
                                 "a cass-operator container that ScyllaDB pods do not have. Resources and mounts of "
                                 "the `cassandra` container are converted");
                } else {
                    map_.decision(path, {}, {},
                                  "a ScyllaCluster does not support custom containers: run it as a Deployment or "
                                  "DaemonSet, or inject it with a webhook");
                }
            }
            if (list->empty()) map_.dropped(pod + field, "empty");
        }
        for (const auto& entry : entries_at(root_, "spec.podTemplateSpec.spec")) {
            const auto path = join_path("spec.podTemplateSpec.spec", entry.key);
            if (!result_.report.covers(path) && entry.key != "affinity" && entry.key != "volumes" &&
                entry.key != "tolerations" && !entry.key.ends_with("ontainers")) {
                map_.dropped(path, "scylla-operator generates the pod spec and has no field for this");
            }
        }
        for (const auto& entry : entries_at(root_, "spec.podTemplateSpec.metadata")) {
            if (entry.key != "labels" && entry.key != "annotations")
                map_.dropped(join_path("spec.podTemplateSpec.metadata", entry.key),
                             "scylla-operator names its pods itself");
        }
        if (const Node* seconds = map_.map_if_there("spec.minReadySeconds", "ScyllaCluster spec.minReadySeconds"))
            spec().set("minReadySeconds", *seconds);
        map_.drop_if_there("spec.serviceAccountName", "scylla-operator creates and uses " + id_.name +
                                                          "-member. Bind your service account's roles to it");
        map_.drop_if_there("spec.serviceAccount", "scylla-operator creates and uses " + id_.name + "-member");
        for (const auto* field : {"systemLoggerResources", "systemLoggerImage", "disableSystemLoggerSidecar"})
            map_.drop_if_there(fmt::format("spec.{}", field),
                               "there is no log sidecar: ScyllaDB logs to standard output");
        for (const auto* field : {"configBuilderResources", "configBuilderImage"})
            map_.drop_if_there(fmt::format("spec.{}", field), "there is no config builder");
        map_.drop_if_there("spec.readOnlyRootFilesystem", "no field for it");
        map_.drop_if_there("spec.dockerImageRunsAsCassandra", "does nothing in cass-operator either");
    }

    void operations() {
        if (map_.is_true("spec.stopped")) {
            map_.decision("spec.stopped", {}, {},
                          "a ScyllaCluster cannot be stopped while it keeps its volumes. Apply these objects when you "
                          "want the cluster to run");
        } else {
            map_.drop_if_there("spec.stopped", "a ScyllaCluster always runs");
        }
        if (map_.is_true("spec.rollingRestartRequested")) {
            map_.decision("spec.rollingRestartRequested", "ScyllaCluster spec.forceRedeploymentReason", {},
                          "a pending restart does not apply to a new cluster. To restart it later, change "
                          "forceRedeploymentReason");
        } else {
            map_.drop_if_there("spec.rollingRestartRequested",
                               "to restart a ScyllaCluster, change forceRedeploymentReason");
        }
        for (const auto* field : {"canaryUpgrade", "canaryUpgradeCount", "maxUnavailable", "forceUpgradeRacks"}) {
            map_.drop_if_there(fmt::format("spec.{}", field),
                               "scylla-operator upgrades one node at a time, rack by rack");
        }
        map_.drop_if_there("spec.replaceNodes",
                           "a ScyllaDB node is replaced by a label on its Service (scylla/replace)");
        map_.drop_if_there("spec.managementApiAuth",
                           "there is no management API: the operator generates the agent's token");
        if (map_.at("spec.cdc"))
            map_.decision(
                "spec.cdc", {}, {},
                "sends changes to Pulsar through an agent in the Cassandra pod. ScyllaDB writes changes to a log table "
                "(table option cdc = {'enabled': true}). Enable it after the copy and read it with a connector");
        map_.drop_if_there("spec.dseWorkloads", "applies only to DSE");
    }

    void tasks() {
        const auto dc = map_.text("metadata.name");
        Node repairs = Node::list(), backups = Node::list();
        convert_reaper_and_medusa(input_, dc, map_.text("metadata.namespace"), result_.report, repairs, backups, options_.backup_location);
        if (repairs.empty()) {
            repairs.push(make_weekly_repair());
            map_.added("ScyllaCluster spec.repairs", "weekly, Saturday 02:00 UTC",
                       "every table has to be repaired within its gc_grace_seconds (10 days unless you changed it). "
                       "ScyllaDB Manager runs it, and has to be installed");
        }
        if (backups.empty() && !options_.backup_location.empty()) {
            Node& task = backups.push(Node::map());
            task.set("name", Node::string("daily"));
            task.set("cron", Node::string("0 4 * * *"));
            task.set("location", Node::strings({options_.backup_location}));
            task.set("retention", Node::integer(3));
            map_.added("ScyllaCluster spec.backups", options_.backup_location,
                       "set by --backup-location: a daily backup, three retained. ScyllaDB Manager runs it, and the "
                       "agent requires permissions on the bucket");
        }
        spec().set("repairs", std::move(repairs));
        if (backups.empty()) {
            const auto place = medusa_location(input_, map_.text("metadata.namespace"));
            map_.decision(
                {}, "ScyllaCluster spec.backups", "none",
                fmt::format("{}: --backup-location {} adds a daily backup. Cassandra's own backups (Medusa) cannot be "
                            "restored into ScyllaDB",
                            place.empty() ? "the input has no backup location" : "the input has no backup schedule",
                            place.empty() ? "s3:bucket" : place));
        } else {
            spec().set("backups", std::move(backups));
        }
    }

    void roles() {
        const auto authenticator = text_at(scylla_yaml_, "authenticator");
        users_ = users_of(authenticator, map_);
        const bool open = authenticator.empty() || authenticator == "AllowAllAuthenticator";
        if (!users_.empty() && open) {
            require_passwords(scylla_yaml_);
            map_.added("ConfigMap scylla.yaml authenticator", "PasswordAuthenticator",
                       "the source defines users, and ScyllaDB does not require passwords by default");
        } else if (open) {
            map_.decision(
                {}, "ConfigMap scylla.yaml authenticator", "none",
                "ScyllaDB does not require passwords by default. Set authenticator: PasswordAuthenticator and "
                "authorizer: CassandraAuthorizer in config.cassandra-yaml, and superuserSecretName, and convert again");
        }
        if (users_.empty()) return;
        for (auto& rack : spec()["datacenter"]["racks"].items)
            rack.set("scyllaConfig", Node::string(id_.name + "-config"));
        if (has_default_superuser(options_.scylla_version)) {
            map_.added("Job env ADMIN_USER", "cassandra",
                       "the Job logs in as the default role `cassandra`, and disables that role after it has created "
                       "your superuser");
        } else {
            map_.decision(
                {}, "Job env ADMIN_USER", id_.name + "-bootstrap-superuser",
                "since ScyllaDB 2026.2 a new cluster has no default role: set auth_superuser_name and "
                "auth_superuser_salted_password in scylla.yaml, and put the same name and password into this Secret");
        }
        // So that the way back finds them again.
        std::string list;
        for (const auto& user : users_) {
            if (user.implied) continue;  // cass-operator makes it again by itself
            if (user.superuser && user.secret == map_.text("spec.superuserSecretName") && &user == &users_.front()) {
                cluster_["metadata"]["annotations"].set(kSuperuserAnnotation, Node::string(user.secret));
            } else {
                list +=
                    fmt::format("{}{}:{}", list.empty() ? "" : ",", user.secret, user.superuser ? "superuser" : "user");
            }
        }
        if (!list.empty()) cluster_["metadata"]["annotations"].set(kUsersAnnotation, Node::string(list));
    }

    void leftovers() {
        if (!scylla_yaml_.empty())
            map_.added(std::string(kRacks) + ".scyllaConfig", id_.name + "-config", "the ConfigMap with scylla.yaml");
        node_config();
        map_.added("ScyllaDBMonitoring spec", id_.name + "-monitoring",
                   "Prometheus and Grafana with ScyllaDB's dashboards; requires Prometheus Operator");
    }

    /// Which disks the NodeConfig takes depends on how the cloud calls them.
    void node_config() {
        for (const auto& rack : options_.racks) {
            if (cloud_ == Cloud::unknown) cloud_ = cloud_of_name(split_rack(rack).second);
        }
        if (cloud_ == Cloud::unknown) cloud_ = cloud_of_name(options_.instance_type);
        if (cloud_ == Cloud::unknown) cloud_ = cloud_of_datacenter(root_);
        if (cloud_ == Cloud::unknown) cloud_ = options_.cloud;
        const std::string what =
            "RAID 0 over the local NVMe disks, XFS, kernel parameters and perftune for ScyllaDB. The kubelet also "
            "requires cpuManagerPolicy: static";
        if (cloud_ == Cloud::aws) {
            map_.added("NodeConfig spec", id_.name + "-nodes", what);
        } else if (cloud_ == Cloud::unknown) {
            map_.decision({}, "NodeConfig spec.localDiskSetup", id_.name + "-nodes",
                          what +
                              ". The input does not identify the cloud provider: modelRegex matches only AWS instance "
                              "storage. For other providers, set it to the model that `lsblk -o NAME,MODEL` shows");
        } else {
            map_.decision(
                {}, "NodeConfig spec.localDiskSetup", id_.name + "-nodes",
                fmt::format(
                    "{}. It formats every /dev/nvme disk of its workers, as scylla-operator's example for {} does. If "
                    "the boot disk is also NVMe (`lsblk -o NAME,MODEL`), add a modelRegex that excludes it",
                    what, to_string(cloud_)));
        }
    }

    /// `kubectl delete -f` on an output with this Namespace would delete Cassandra too.
    bool may_hold_the_source() const {
        return options_.is_source_namespace || id_.name_space == map_.text("metadata.namespace");
    }

    void assemble() {
        const auto wanted = [&](std::string_view what) {
            return std::find(options_.without.begin(), options_.without.end(), what) == options_.without.end();
        };
        auto& objects = result_.objects;
        if (wanted("namespace") && !may_hold_the_source()) objects.push_back(make_namespace(id_));
        if (wanted("nodeconfig")) objects.push_back(make_node_config(id_, cloud_));
        if (!scylla_yaml_.empty()) {
            Node config = make_object("v1", "ConfigMap", id_.name + "-config", id_.name_space);
            config["data"].set("scylla.yaml", Node::string(write_yaml(scylla_yaml_)));
            objects.push_back(std::move(config));
        }
        order_keys(spec(), {"version", "repository", "agentVersion", "podMetadata", "imagePullSecrets", "network",
                            "exposeOptions", "datacenter", "repairs", "backups"});
        for (auto& object : bring_along(input_, cluster_, users_, id_.name_space, map_))
            objects.push_back(std::move(object));
        objects.push_back(std::move(cluster_));
        if (!users_.empty() && wanted("roles")) objects.push_back(make_roles_job(id_, options_.scylla_version, users_));
        if (wanted("monitoring")) objects.push_back(make_monitoring(id_));
    }

    struct Rack {
        std::string name;
        const Node* source = nullptr;
        std::string path;
        std::string zone;
    };

    const Input& input_;
    const ConvertOptions& options_;
    const Node& root_;
    std::vector<Rack> racks_;
    ClusterNames names_;
    bool too_long_ = false;
    Conversion result_;
    Mapper map_;
    Node cluster_;
    Node scylla_yaml_ = Node::map();
    ClusterId id_;
    Cloud cloud_ = Cloud::unknown;
    std::vector<RoleUser> users_;
};

}  // namespace

std::vector<std::int64_t> spread(std::int64_t nodes, std::size_t racks) {
    const auto count = static_cast<std::int64_t>(std::max<std::size_t>(racks, 1));
    std::vector<std::int64_t> members;
    for (std::int64_t i = 0; i < count; ++i) members.push_back(nodes / count + (i < nodes % count ? 1 : 0));
    return members;
}

Result<Conversion> convert_to_scylla(const Input& input, const Manifest& datacenter, const ConvertOptions& options) {
    return ToScylla(input, datacenter, options).run();
}

}  // namespace penumbra::kube
