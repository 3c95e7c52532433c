#include <algorithm>

#include "kube/manifests/k8ssandra.h"
#include "kube/validate/rules.h"
#include "kube/validate/validate.h"

namespace penumbra::kube {

namespace {

/// Puts a document's objects into the input one by one: kubectl prints several as a List, and k8ssandra-operator's
/// object stands for several of cass-operator's.
class Collector {
  public:
    explicit Collector(Input& input) : input_(input) {}

    void add(Document document) {
        Node& root = document.root;
        if (root.is_list()) {  // what `jq .items` leaves of a List
            add_items(root.items, document.footer);
            return;
        }
        if (!root.is_map()) {
            input_.diagnostics.error(root.mark, {}, "a document that is not an object",
                                     "a manifest starts with apiVersion and kind");
            return;
        }
        const auto kind = text_at(root, "kind");
        if (kind.ends_with("List") && root.find("items") && root.find("items")->is_list()) {
            add_list(std::move(document), kind);
        } else if (kind == "K8ssandraCluster") {
            k8ssandra_.push_back(std::move(document));
        } else {
            push(std::move(document));
        }
    }

    /// A datacenter that is in the input itself is left to speak for itself: it is what runs.
    void finish() {
        for (auto& document : k8ssandra_) {
            auto objects = expand_k8ssandra_cluster(document.root, input_.diagnostics);
            for (auto& object : objects) {
                const auto same = [&](const Manifest& other) {
                    return other.kind == text_at(object, "kind") && other.name() == text_at(object, "metadata.name") &&
                           text_at(other.root(), "metadata.namespace") == text_at(object, "metadata.namespace");
                };
                if (std::any_of(input_.manifests.begin(), input_.manifests.end(), same)) continue;
                if (!document.root.entries.empty()) keep_comments(document.root.entries.front().value.comments, object);
                push({std::move(object), std::move(document.footer)});
                document.footer.clear();
            }
        }
    }

  private:
    void add_list(Document list, const std::string& kind) {
        auto& items = list.root.find("items")->items;
        if (items.empty()) return;
        if (items.front().is_map()) keep_comments(list.root.entries.front().value.comments, items.front());
        // The API server's own lists, such as a CassandraDatacenterList, say once what their items are.
        const auto item_kind = kind.substr(0, kind.size() - std::string_view("List").size());
        for (auto& item : items) {
            if (item_kind.empty() || !item.is_map() || item.find("kind")) continue;
            item.set("apiVersion", Node::string(text_at(list.root, "apiVersion")));
            item.set("kind", Node::string(item_kind));
        }
        add_items(items, list.footer);
    }

    /// The comments below the whole stay with its last part.
    void add_items(std::vector<Node>& items, std::vector<std::string>& footer) {
        for (std::size_t i = 0; i < items.size(); ++i) {
            std::vector<std::string> below;
            if (i + 1 == items.size()) below.swap(footer);
            add({std::move(items[i]), std::move(below)});
        }
    }

    /// What stands above the whole stands above its first part.
    static void keep_comments(std::vector<std::string>& comments, Node& object) {
        if (object.entries.empty()) return;
        auto& there = object.entries.front().value.comments;
        there.insert(there.begin(), comments.begin(), comments.end());
        comments.clear();
    }

    void push(Document document) {
        Manifest manifest;
        manifest.document = std::move(document);
        manifest.api_version = text_at(manifest.root(), "apiVersion");
        manifest.kind = text_at(manifest.root(), "kind");
        manifest.type = Schema::instance().kind(manifest.api_version, manifest.kind);
        input_.manifests.push_back(std::move(manifest));
    }

    Input& input_;
    std::vector<Document> k8ssandra_;
};

}  // namespace

std::string Manifest::name() const {
    return text_at(document.root, "metadata.name");
}

const Manifest* Input::find(std::string_view kind, std::string_view name, std::string_view name_space) const {
    for (const auto& manifest : manifests) {
        const auto space = text_at(manifest.root(), "metadata.namespace");
        if (manifest.kind == kind && manifest.name() == name &&
            (space.empty() || name_space.empty() || space == name_space))
            return &manifest;
    }
    return nullptr;
}

Input read_input(std::string file, std::string source, const YamlLimits& limits) {
    Input input;
    input.file = std::move(file);
    input.source = std::move(source);
    input.diagnostics = Diagnostics(input.file);
    Collector collector(input);
    for (auto& document : read_yaml(input.source, input.diagnostics, limits)) collector.add(std::move(document));
    collector.finish();
    return input;
}

}  // namespace penumbra::kube
