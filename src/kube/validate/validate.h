#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kube/model/schema.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

/// One object of a file.
struct Manifest {
    Document document;
    std::string api_version;
    std::string kind;
    const Type* type = nullptr;  ///< nullptr: a kind that is none of our business

    const Node& root() const { return document.root; }
    std::string name() const;
    bool is_cassandra() const { return kind == "CassandraDatacenter"; }
    bool is_scylla() const { return kind == "ScyllaCluster"; }
};

/// A file of manifests as read, with all that is wrong in it.
struct Input {
    std::string file;
    std::string source;
    std::vector<Manifest> manifests;
    Diagnostics diagnostics;

    /// In that namespace, or where one of the two names none. A fleet has a ConfigMap of one name in many namespaces.
    const Manifest* find(std::string_view kind, std::string_view name, std::string_view name_space) const;
};

/// Reads a file's text and recognises the objects in it, those inside a List or a K8ssandraCluster too. Does not judge
/// them yet.
Input read_input(std::string file, std::string source, const YamlLimits& limits = {});

/// What a judgement is for. A conversion is not stopped by what it leaves out anyway, such as a key that Cassandra 5 no
/// longer has: that is a warning then.
enum class Purpose : std::uint8_t { check, convert };
/// Judges every object: its shape against the schema, then the rules that the operators' webhooks and servers apply.
void validate(Input& input, Purpose purpose = Purpose::check);

// The rules beyond shape, per kind.
void check_cassandra_datacenter(const Node& root, Purpose purpose, Diagnostics& out);
void check_scylla_cluster(const Node& root, Purpose purpose, Diagnostics& out);

/// The names that may stand in `spec.config` of a CassandraDatacenter.
const std::vector<std::string>& config_sections();

/// `cluster-datacenter-rack` names a StatefulSet; its pods carry that name and a hash of ten characters as a label.
inline constexpr std::size_t kLongestRackName = 63 - 11;

bool is_dns_label(std::string_view text);
/// Labels with dots between them: what most objects may be called.
bool is_dns_subdomain(std::string_view text);
/// `text` as a DNS label: lower case, dashes for what is not allowed.
std::string to_dns_label(std::string_view text);

}  // namespace penumbra::kube
