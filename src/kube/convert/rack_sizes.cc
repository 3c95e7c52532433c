#include "kube/convert/rack_sizes.h"

#include "kube/yaml/quantity.h"

namespace penumbra::kube {

namespace {

constexpr std::string_view kRacks = "ScyllaCluster spec.datacenter.racks[]";
constexpr std::string_view kOperatorExample =
    "the size that scylla-operator's documentation uses for a worker with 8 vCPU and 64 GiB";

/// Where the resources of Cassandra's container stand: a container in the pod's template wins over the field above it,
/// as cass-operator has it.
std::string resources_path(const Mapper& map) {
    const std::string containers = "spec.podTemplateSpec.spec.containers";
    for (std::size_t i = 0; i < map.items(containers).size(); ++i) {
        const auto path = join_path(containers, i);
        const Node* resources = map.at(path + ".resources");
        if (map.text(path + ".name") == "cassandra" && resources && !resources->empty()) return path + ".resources";
    }
    return "spec.resources";
}

struct Amount {
    Quantity quantity;
    std::string text;
};

std::optional<Amount> amount(const Mapper& map, const std::string& path) {
    const Node* node = map.at(path);
    const auto quantity = node && node->is_scalar() ? Quantity::parse(node->text) : std::nullopt;
    if (!quantity || quantity->milli <= 0) return std::nullopt;  // zero says as little as nothing
    return Amount{*quantity, node->text};
}

/// What a node's container asks for. Its worker has that much, and need not have what the limit allows.
std::optional<Amount> requested(const Mapper& map, const std::string& resources, const char* what) {
    if (auto request = amount(map, fmt::format("{}.requests.{}", resources, what))) return request;
    return amount(map, fmt::format("{}.limits.{}", resources, what));
}

/// A volume that holds data of Cassandra's beside the main one, and not its commit log or logs.
bool holds_data(const Mapper& map, const std::string& volume) {
    const auto mount = map.text(volume + ".mountPath");
    for (const auto& directory : map.items("spec.config.cassandra-yaml.data_file_directories")) {
        if (directory.text.starts_with(mount)) return true;
    }
    return mount.find("data") != std::string::npos;
}

double bytes_of(const std::string& text) {
    const auto quantity = Quantity::parse(text);
    return quantity ? quantity->value() : 0;
}

}  // namespace

Node rack_resources(const ConvertOptions& options, Mapper& map) {
    const auto source = resources_path(map);
    const auto cpu = requested(map, source, "cpu");
    const auto memory = requested(map, source, "memory");
    const bool by_user = options.cpu || !options.memory.empty();
    // Rounded down: the worker has what was asked for, and a CPU more may be one that it has not.
    const auto whole_cpus = cpu ? std::max<std::int64_t>(1, cpu->quantity.milli / 1000) : 6;
    const auto cpus = options.cpu.value_or(whole_cpus);
    const auto memory_text = !options.memory.empty() ? options.memory : memory ? memory->text : "50Gi";
    const auto now = fmt::format("cpu {}, memory {}, limits = requests", cpus, memory_text);
    Node resources = Node::map();
    for (const auto* part : {"requests", "limits"}) {
        resources[part].set("cpu", Node::integer(cpus));
        resources[part].set("memory", Node::string(memory_text));
    }
    const auto target = std::string(kRacks) + ".resources";
    const Node* given = map.at(source);
    const auto by_options =
        options.instance_type.empty() ? std::string("--cpu and --memory") : "--instance-type " + options.instance_type;
    if (!given && by_user) {
        map.added(target, now,
                  options.instance_type.empty()
                      ? "set by --cpu and --memory"
                      : fmt::format("set by {}. Two CPUs and some memory are reserved for the worker", by_options));
    } else if (!given) {
        resources.comments.push_back("decision: the source sets no resources; this is " +
                                     std::string(kOperatorExample));
        map.decision({}, target, now,
                     fmt::format("the source has no resources, and a ScyllaCluster requires limits. This is {}. Set "
                                 "your own with --instance-type, or --cpu and --memory",
                                 kOperatorExample));
    } else if (by_user) {
        map.changed(
            source, target, now,
            fmt::format("set by {}. CPU pinning requires whole CPUs and requests equal to limits (Guaranteed QoS)",
                        by_options));
    } else if (!cpu || !memory) {
        resources.comments.push_back("decision: values missing from the source come from " +
                                     std::string(kOperatorExample));
        map.decision(source, target, now,
                     fmt::format("a rack requires CPU and memory limits, and the source does not set both. The missing "
                                 "values come from {}. Set your own with --cpu and --memory, or --instance-type",
                                 kOperatorExample));
    } else if (cpu->quantity.milli < 1000) {
        map.decision(source, target, now,
                     "rounded up to one CPU, because ScyllaDB uses whole CPUs. Check that the worker has one free");
    } else if (cpu->quantity.is_whole() && given->find("requests") && given->find("limits") &&
               given->find("requests")->same(*given->find("limits"))) {
        map.mapped(source, target,
                   "already Guaranteed QoS with whole CPUs, which CPU pinning requires. ScyllaDB has no JVM and uses "
                   "all of this memory");
    } else {
        map.changed(source, target, now,
                    "based on the current requests. CPUs are rounded down and limits equal requests, because CPU "
                    "pinning requires Guaranteed QoS");
    }
    return resources;
}

Node rack_storage(const ConvertOptions& options, std::int64_t nodes_before, std::int64_t nodes_after, Mapper& map) {
    const std::string claim = "spec.storageConfig.cassandraDataVolumeClaimSpec";
    const auto target = std::string(kRacks) + ".storage";
    const Node* requested_size = map.at(claim + ".resources.requests.storage");
    auto capacity = requested_size ? requested_size->text : std::string("1500Gi");
    double before = bytes_of(capacity);
    const std::string volumes = "spec.storageConfig.additionalVolumes";
    for (std::size_t i = 0; i < map.items(volumes).size(); ++i) {
        const auto path = join_path(volumes, i);
        const auto size = amount(map, path + ".pvcSpec.resources.requests.storage");
        if (!size || !holds_data(map, path)) continue;
        before += size->quantity.value();
        capacity = format_bytes(static_cast<std::int64_t>(before));
        map.changed(path, target + ".capacity", capacity,
                    "a rack has one claim per node: the size of this volume was added to that claim");
    }
    const auto today = capacity;
    if (!options.storage.empty()) capacity = options.storage;
    Node storage = Node::map();
    storage.set("capacity", Node::string(capacity));
    if (requested_size) Mapper::carry_comments(*requested_size, *storage.find("capacity"));
    const double sum_before = before * static_cast<double>(nodes_before);
    const double sum_after = bytes_of(capacity) * static_cast<double>(nodes_after);
    if (requested_size && sum_after < sum_before) {
        storage.find("capacity")
            ->comments.push_back(
                fmt::format("decision: {:.0f} % of the current total disk space", 100 * sum_after / sum_before));
        map.decision(
            claim + ".resources.requests.storage", target + ".capacity", capacity,
            fmt::format(
                "less disk than today: {} x {} instead of {} x {}, {:.0f} % of it. ScyllaDB also requires 30 to 50 % "
                "free space. Check the data size with `nodetool status` and the node count with `penumbra plan`",
                nodes_after, capacity, nodes_before, today, 100 * sum_after / sum_before));
    } else if (requested_size && options.storage.empty()) {
        map.mapped(claim + ".resources.requests.storage", target + ".capacity",
                   "the same size per node. ScyllaDB requires about half of it free unless tables use incremental "
                   "compaction. With fewer nodes, each node stores more data");
    } else if (requested_size) {
        map.changed(
            claim + ".resources.requests.storage", target + ".capacity", capacity,
            options.instance_type.empty() ? "set by --storage" : "set by --instance-type " + options.instance_type);
    }
    const auto storage_class = options.storage_class.empty() ? std::string(kLocalStorageClass) : options.storage_class;
    storage.set("storageClassName", Node::string(storage_class));
    if (map.at(claim + ".storageClassName")) {
        map.changed(claim + ".storageClassName", target + ".storageClassName", storage_class,
                    options.storage_class.empty()
                        ? "local NVMe through ScyllaDB's Local CSI driver, on the XFS file system that the NodeConfig "
                          "creates. A network disk (gp2, gp3) would increase ScyllaDB's latency"
                        : "set by --storage-class");
    } else {
        map.added(target + ".storageClassName", storage_class,
                  "local NVMe through ScyllaDB's Local CSI driver, which has to be installed");
    }
    for (const auto* field : {"accessModes", "volumeMode", "volumeName", "selector", "dataSource", "dataSourceRef",
                              "volumeAttributesClassName"}) {
        map.drop_if_there(fmt::format("{}.{}", claim, field),
                          "scylla-operator creates the claim itself, as an empty ReadWriteOnce file system");
    }
    map.drop_if_there(claim + ".resources.limits", "a claim's limit has no effect");
    return storage;
}

}  // namespace penumbra::kube
