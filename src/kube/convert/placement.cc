#include "kube/convert/placement.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "kube/convert/convert.h"
#include "kube/convert/scylla_objects.h"

namespace penumbra::kube {

namespace {

constexpr std::string_view kCassandrasPods = "rules about Cassandra's pods";
constexpr std::string_view kPreferred = "preferredDuringSchedulingIgnoredDuringExecution";

/// Labels that say which machine or pool a worker is, by their keys' beginnings.
bool names_a_worker(std::string_view key) {
    constexpr std::array<std::string_view, 13> keys{"node.kubernetes.io/instance-type",
                                                    "beta.kubernetes.io/instance-type",
                                                    "kubernetes.io/hostname",
                                                    "kubernetes.io/arch",
                                                    "beta.kubernetes.io/arch",
                                                    "eks.amazonaws.com/",
                                                    "alpha.eksctl.io/",
                                                    "cloud.google.com/",
                                                    "kubernetes.azure.com/",
                                                    "agentpool",
                                                    "karpenter.sh/",
                                                    "karpenter.k8s.aws/",
                                                    "karpenter.azure.com/"};
    return std::any_of(keys.begin(), keys.end(), [&](std::string_view known) { return key.starts_with(known); });
}

/// Names that Kubernetes has given up, and that current workers no longer carry.
std::string_view current_key(std::string_view key) {
    if (key == "failure-domain.beta.kubernetes.io/zone") return kZoneLabel;
    if (key == "failure-domain.beta.kubernetes.io/region") return "topology.kubernetes.io/region";
    if (key == "beta.kubernetes.io/os") return "kubernetes.io/os";
    return key;
}

/// Whether a worker that meets every `In` of `term` for this key can meet `expression` too.
bool can_both_hold(const Node& term, const Node& expression) {
    const auto how = text_at(expression, "operator");
    const auto listed = [&](const Node& value) {
        return std::ranges::count(items_at(expression, "values"), value.text, &Node::text) > 0;
    };
    for (const auto& there : items_at(term, "matchExpressions")) {
        if (text_at(there, "key") != text_at(expression, "key") || text_at(there, "operator") != "In") continue;
        const Node* values = there.find("values");
        if (!values) continue;
        const bool fits = std::any_of(values->items.begin(), values->items.end(), [&](const Node& value) {
            return how == "In" ? listed(value) : how == "NotIn" ? !listed(value) : how != "DoesNotExist";
        });
        if (!fits) return false;
    }
    return true;
}

/// Whether a rule for pods is about Cassandra's own: they go away, and a pod that has to be near them never starts
/// again.
bool is_about_cassandra(const Node& rule) {
    bool found = false;
    for_each_leaf(rule, {}, [&](const std::string& path, const Node& leaf) {
        for (const auto* word : {"cassandra", "cass-operator", "k8ssandra"})
            found = found || path.find(word) != std::string::npos || leaf.text.find(word) != std::string::npos;
    });
    return found;
}

}  // namespace

bool WorkerLabels::set(std::string_view key, std::string_view value) {
    if (names_a_worker(key)) return false;
    key = current_key(key);
    if (key == kNodeTypeLabel && !labels_.empty()) return true;  // ours, which the NodeConfig selects by, stands first
    for (auto& [there, old] : labels_) {
        if (there == key) {
            old = value;
            return true;
        }
    }
    labels_.emplace_back(key, value);
    return true;
}

std::vector<Node> WorkerLabels::requirements() const {
    std::vector<Node> out;
    out.reserve(labels_.size());
    for (const auto& [key, value] : labels_) out.push_back(make_requirement(key, value));
    return out;
}

void merge_affinity(Node& placement, const std::vector<Node>& requirements) {
    Node& terms = placement["nodeAffinity"][kRequired]["nodeSelectorTerms"];
    if (terms.empty()) terms.push(Node::map());
    for (auto& term : terms.items) {
        for (const auto& requirement : requirements) term["matchExpressions"].push(requirement);
    }
}

std::vector<std::string> merge_source_affinity(Node& placement, const Node& affinity) {
    std::vector<std::string> left_out;
    const auto terms = items_at(affinity, fmt::format("nodeAffinity.{}.nodeSelectorTerms", kRequired));
    if (!terms.empty()) {
        const Node ours = placement["nodeAffinity"][kRequired]["nodeSelectorTerms"];
        Node whole = Node::list(), reduced = Node::list();  // alternatives that hold as written, and those that do not
        for (const auto& our_term : ours.items) {
            for (const auto& term : terms) {
                Node both = our_term;
                bool contradicts = false;
                for (const auto& expression : items_at(term, "matchExpressions")) {
                    const auto key = text_at(expression, "key");
                    const bool clash = !can_both_hold(our_term, expression);
                    contradicts = contradicts || clash;
                    if (!clash && !names_a_worker(key)) {
                        both["matchExpressions"].push_once(expression);
                    } else if (std::find(left_out.begin(), left_out.end(), key) == left_out.end()) {
                        left_out.push_back(key);
                    }
                }
                if (term.find("matchFields")) left_out.push_back("matchFields");  // a worker by its name
                (contradicts ? reduced : whole).push_once(both);
            }
        }
        placement["nodeAffinity"][kRequired].set("nodeSelectorTerms", whole.empty() ? std::move(reduced) : whole);
    }
    if (const Node* preferred = affinity.at(fmt::format("nodeAffinity.{}", kPreferred))) {
        Node& ours = placement["nodeAffinity"][kPreferred];
        for (const auto& term : preferred->items) ours.push_once(term);
    }
    for (const auto* kind : {"podAffinity", "podAntiAffinity"}) {
        for (const auto how : {kRequired, kPreferred}) {
            for (const auto& rule : items_at(affinity, fmt::format("{}.{}", kind, how))) {
                if (!is_about_cassandra(rule)) {
                    placement[kind][how].push_once(rule);
                } else if (std::find(left_out.begin(), left_out.end(), kCassandrasPods) == left_out.end()) {
                    left_out.emplace_back(kCassandrasPods);
                }
            }
        }
    }
    return left_out;
}

}  // namespace penumbra::kube
