#include "kube/manifests/planned.h"

#include <cmath>
#include <istream>

#include <fmt/format.h>

#include "base/input_file.h"
#include "kube/plan/range.h"
#include "kube/yaml/quantity.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

constexpr double kFullest = 0.7;  // of a disk, with incremental compaction: sizing.cc has the same upper end

std::optional<double> number_at(const Node& root, std::string_view path) {
    const Node* node = root.at(path);
    return node ? node->as_number() : std::nullopt;
}

}  // namespace

Status use_plan(const std::string& path, std::istream& in, ConvertOptions& options) {
    TRY(const auto text, read_typed_file(path, {.standard_input = &in}));
    Diagnostics problems(path);
    const auto documents = read_yaml(text, problems);  // JSON is YAML
    if (problems.errors() > 0) return fail(Errc::malformed, problems.render(text));
    const auto bad = [&](std::string_view what) {
        return fail(Errc::invalid_argument, fmt::format("--plan: {} {}", path, what));
    };
    if (documents.size() != 1 || !documents[0].root.find("candidates"))
        return bad("is not the output of `penumbra plan --format json`");
    const Node& root = documents[0].root;
    const auto nodes = number_at(root, "target.nodes.high");
    const Node* type = root.at("target.type");
    if (!nodes || !type) return bad("has no node count: run `penumbra plan` with the load and the data size");
    if (!options.replicas && is_true_at(root, "target.claimed"))
        return bad(
            "only repeats a claimed number of nodes: run `penumbra plan` with the load and the data size, or use "
            "--replicas");
    options.is_planned = !options.replicas;
    if (!options.replicas) options.replicas = static_cast<std::int64_t>(std::ceil(*nodes));
    if (options.instance_type.empty()) options.instance_type = type->text;
    if (const auto cpu = number_at(root, "target.cpu"); cpu && !options.cpu)
        options.cpu = static_cast<std::int64_t>(*cpu);
    if (const auto memory = number_at(root, "target.memory_gib"); memory && options.memory.empty())
        options.memory = fmt::format("{:.0f}Gi", *memory);
    if (const auto storage = number_at(root, "target.storage_gib"); storage && options.storage.empty())
        options.storage = fmt::format("{:.0f}Gi", *storage);
    if (const auto rf = number_at(root, "target.rf")) options.rf = static_cast<std::int64_t>(*rf);
    const auto stored = number_at(root, "stored_bytes_today.high");
    const auto capacity = Quantity::parse(options.storage);
    if (!stored || !capacity)
        return bad("has no data size, so the disk capacity cannot be checked: run `penumbra plan` with --data");
    const double room = static_cast<double>(*options.replicas) * capacity->value() * kFullest;
    if (*stored > room) {
        return fail(Errc::unsupported,
                    fmt::format("today's data does not fit: {} including replicas, but {} nodes of {} hold {} when "
                                "{:.0f} % full. Use {} nodes, or larger ones",
                                bytes(*stored), *options.replicas, options.storage, bytes(room), kFullest * 100,
                                std::ceil(*stored / (capacity->value() * kFullest))));
    }
    return ok();
}

}  // namespace penumbra::kube
