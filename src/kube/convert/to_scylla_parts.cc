#include "kube/convert/to_scylla_parts.h"

#include <algorithm>

#include <fmt/format.h>

#include "kube/convert/scylla_objects.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

/// A fleet has a dc1 in many namespaces, each with its own schedules and bucket.
bool is_elsewhere(const Node& root, std::string_view name_space) {
    const auto space = text_at(root, "metadata.namespace");
    return !space.empty() && !name_space.empty() && space != name_space;
}

}  // namespace

std::pair<std::string, std::string> split_rack(std::string_view text) {
    const auto equals = std::min(text.find('='), text.size());
    return {std::string(text.substr(0, equals)), std::string(text.substr(std::min(equals + 1, text.size())))};
}

std::optional<std::string> decode_base64(std::string_view text) {
    std::string out;
    std::uint32_t bits = 0;
    int have = 0;
    for (const char c : text) {
        int value = -1;
        if (c >= 'A' && c <= 'Z') value = c - 'A';
        if (c >= 'a' && c <= 'z') value = c - 'a' + 26;
        if (c >= '0' && c <= '9') value = c - '0' + 52;
        if (c == '+') value = 62;
        if (c == '/') value = 63;
        if (c == '=' || c == '\n' || c == '\r' || c == ' ') continue;
        if (value < 0) return std::nullopt;
        bits = (bits << 6) | static_cast<std::uint32_t>(value);
        have += 6;
        if (have >= 8) {
            have -= 8;
            out += static_cast<char>((bits >> have) & 0xff);
        }
    }
    return out;
}

std::optional<Node> read_config_secret(const Input& input, std::string_view secret_name,
                                       std::string_view name_space) {
    const Manifest* secret = input.find("Secret", secret_name, name_space);
    if (!secret) return std::nullopt;
    std::optional<std::string> text;
    if (const Node* plain = secret->root().at("stringData.config"); plain && plain->is_scalar()) text = plain->text;
    if (const Node* encoded = secret->root().at("data.config"); encoded && encoded->is_scalar())
        text = decode_base64(encoded->text);
    if (!text) return std::nullopt;
    Diagnostics ignored;
    auto documents = read_yaml(*text, ignored);  // JSON is YAML
    if (ignored.errors() > 0 || documents.size() != 1 || !documents.front().root.is_map()) return std::nullopt;
    return std::move(documents.front().root);
}

std::string medusa_location(const Input& input, std::string_view name_space) {
    for (const auto& manifest : input.manifests) {
        if (manifest.kind != "MedusaConfiguration" || is_elsewhere(manifest.root(), name_space)) continue;
        const auto provider = text_at(manifest.root(), "spec.storageProperties.storageProvider");
        const auto bucket = text_at(manifest.root(), "spec.storageProperties.bucketName");
        if (bucket.empty() || bucket.find(':') != std::string::npos) continue;
        if (provider.starts_with("s3")) return "s3:" + bucket;
        if (provider == "google_storage") return "gcs:" + bucket;
        if (provider == "azure_blobs") return "azure:" + bucket;
    }
    return {};
}

void convert_reaper_and_medusa(const Input& input, const std::string& dc, const std::string& name_space,
                               Report& report, Node& repairs, Node& backups, const std::string& backup_location) {
    const auto location = backup_location.empty() ? medusa_location(input, name_space) : backup_location;
    for (const auto& manifest : input.manifests) {
        const Node& root = manifest.root();
        if (is_elsewhere(root, name_space)) continue;
        if (manifest.kind == "MedusaBackupSchedule" && text_at(root, "spec.backupSpec.cassandraDatacenter") == dc) {
            const auto cron = text_at(root, "spec.cronSchedule");
            const auto from = fmt::format("MedusaBackupSchedule {}", manifest.name());
            if (location.empty()) {
                report.add({Verdict::decision,
                            from,
                            root.mark,
                            cron,
                            "ScyllaCluster spec.backups",
                            {},
                            "the input has a backup schedule but no bucket: add the MedusaConfiguration to the input, "
                            "or use --backup-location"});
                continue;
            }
            Node& task = backups.push(Node::map());
            auto name = to_dns_label(manifest.name());
            const auto taken = [&] {
                return std::any_of(backups.items.begin(), backups.items.end() - 1,
                                   [&](const Node& other) { return other.find("name")->text == name; });
            };
            while (taken()) name += "-2";
            task.set("name", Node::string(name));
            task.set("cron", Node::string(cron));
            task.set("location", Node::strings({location}));
            task.set("retention", Node::integer(3));
            report.add({Verdict::changed, from, root.mark, cron, "ScyllaCluster spec.backups", location,
                        "the same schedule in ScyllaDB Manager; three backups are kept. Medusa's backups cannot be "
                        "restored into ScyllaDB"});
        }
        if (manifest.kind == "Reaper" && repairs.empty()) {
            repairs.push(make_weekly_repair());
            report.add({Verdict::changed,
                        fmt::format("Reaper {}", manifest.name()),
                        root.mark,
                        {},
                        "ScyllaCluster spec.repairs",
                        "weekly",
                        "ScyllaDB Manager replaces Reaper and runs full repairs. Reaper's schedules are stored in its "
                        "database and are not converted"});
        }
    }
}

void order_keys(Node& map, std::initializer_list<std::string_view> first) {
    const auto rank = [&](const Node::Entry& entry) {
        const auto found = std::find(first.begin(), first.end(), std::string_view(entry.key));
        return found - first.begin();
    };
    std::stable_sort(map.entries.begin(), map.entries.end(),
                     [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
}

}  // namespace penumbra::kube
