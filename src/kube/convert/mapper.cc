#include "kube/convert/mapper.h"

#include <algorithm>

#include "kube/convert/scylla_objects.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

std::size_t find_password(std::string_view text) {
    constexpr std::string_view word = "password";
    const auto same = [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a - 'A' + 'a' : a) == b; };
    const auto found = std::search(text.begin(), text.end(), word.begin(), word.end(), same);
    return found == text.end() ? std::string_view::npos : static_cast<std::size_t>(found - text.begin());
}

/// A value as the report shows it. People hand reports on, so passwords stay out: those of keys, of variables in a
/// container's environment, and of Java's options (-D...Password=...).
Node without_passwords(Node node, std::string_view key) {
    if (node.is_scalar() && !node.text.empty()) {
        const auto equals = node.text.find('=', std::min(find_password(node.text), node.text.size()));
        if (find_password(key) != std::string_view::npos) node.text = "***";
        if (equals < node.text.size()) node.text = node.text.substr(0, equals + 1) + "***";
    }
    const Node* name = node.find("name");
    const std::string variable = name ? name->text : std::string();
    for (auto& entry : node.entries)
        entry.value = without_passwords(std::move(entry.value), entry.key == "value" ? variable : entry.key);
    for (auto& item : node.items) item = without_passwords(std::move(item), key);
    return node;
}

}  // namespace

void Mapper::add(Verdict verdict, std::string_view from, std::string to, std::string now, std::string why) {
    ReportEntry entry;
    entry.verdict = verdict;
    entry.from = from;
    if (const Node* node = from.empty() ? nullptr : at(from)) {
        entry.mark = node->mark;
        const Node shown = without_passwords(*node, from.substr(from.rfind('.') + 1));
        if (shown.is_scalar()) entry.was = shown.text;
        if (shown.is_list() || shown.is_map()) entry.was = write_json(shown, 0);
        // A comment that stands at a field without a counterpart would be lost in silence.
        if (verdict == Verdict::dropped) {
            for (const auto& comment : node->comments) why += fmt::format(" (its comment: \"{}\")", comment);
            if (!node->trailing.empty()) why += fmt::format(" (its comment: \"{}\")", node->trailing);
        }
    }
    entry.to = std::move(to);
    entry.now = std::move(now);
    entry.why = std::move(why);
    report_.add(std::move(entry));
}

Node Mapper::begin_object(std::string_view api_version, const std::string& kind) {
    changed("apiVersion", kind + " apiVersion", std::string(api_version), "the resource type of the other operator");
    changed("kind", kind + " kind", kind, "the resource type of the other operator");
    Node object = make_object(api_version, kind, {}, {});
    if (!source_.entries.empty()) object.comments = source_.entries.front().value.comments;
    return object;
}

void Mapper::map_namespace(const std::string& kind, const std::string& chosen) {
    if (chosen.empty()) {
        map_if_there("metadata.namespace", kind + " metadata.namespace");
    } else if (at("metadata.namespace")) {
        changed("metadata.namespace", kind + " metadata.namespace", chosen, "set by --namespace");
    }
}

void Mapper::map_metadata(Node& object,
                          const std::function<bool(const std::string& path, std::string_view key)>& sets_aside) {
    for (const auto* what : {"labels", "annotations"}) {
        const auto parent = join_path("metadata", what);
        const Node* entries = at(parent);
        if (!entries || !entries->is_map()) continue;
        for (const auto& entry : entries->entries) {
            const auto path = join_path(parent, entry.key);
            if (sets_aside(path, entry.key)) continue;
            object["metadata"][what].set(entry.key, entry.value);
            mapped(path, fmt::format("{} {}", text_at(object, "kind"), parent), "unchanged");
        }
        if (entries->empty()) dropped(parent, "empty");
    }
    for (const auto* field :
         {"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
          "deletionGracePeriodSeconds", "managedFields", "selfLink", "ownerReferences", "finalizers", "generateName"}) {
        drop_if_there(fmt::format("metadata.{}", field), "set by the API server or the operator");
    }
    drop_if_there("status", "set by the operator");
}

void Mapper::account_for_rest(std::string_view root_path) {
    const Node* root = at(root_path);
    if (!root) return;
    for_each_leaf(*root, root_path, [&](const std::string& path, const Node&) {
        if (!report_.covers(path))
            decision(path, {}, {},
                     "not converted: there is no rule for this field. Check whether the cluster depends on it");
    });
}

}  // namespace penumbra::kube
