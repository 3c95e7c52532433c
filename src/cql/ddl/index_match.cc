#include "cql/ddl/index_match.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/types/text.h"

namespace penumbra::cql::ddl {

namespace {

/// Without the package, and in lower case.
std::string plain_name(std::string_view text) {
    return lowercase_of(text.substr(text.starts_with("org.") || text.starts_with("com.") ? text.rfind('.') + 1 : 0));
}

/// An option that Penumbra does not know counts.
bool decides_matches(std::string_view option, std::string_view value) {
    constexpr auto kTuning = std::to_array<std::string_view>(
        {"target", "class_name", "index_version", "max_compaction_flush_memory_in_mb", "maximum_node_connections",
         "construction_beam_width", "search_beam_width", "optimize_for", "quantization", "oversampling", "rescoring"});
    using Setting = std::pair<std::string_view, std::string_view>;
    constexpr auto kDefaults = std::to_array<Setting>({{"case_sensitive", "true"},
                                                       {"normalize", "false"},
                                                       {"ascii", "false"},
                                                       {"mode", "prefix"},
                                                       {"similarity_function", "cosine"}});
    return std::ranges::count(kTuning, option) == 0 && std::ranges::count(kDefaults, Setting(option, value)) == 0;
}

/// Equal for indexes that match the same rows.
std::string matching_of(const Table& table, const Index& index) {
    auto kind = plain_name(index.class_name);
    if (kind.empty() || kind == "legacy_local_table") kind = "secondary";
    if (kind == "storageattachedindex") kind = "sai";
    const auto* column = table.column(index.target);
    // Each system has one class for vectors.
    if (kind == "sai" && column != nullptr && column->type->kind == TypeKind::vector) kind = "vector_index";
    std::vector<std::string> options;
    for (const auto& [option, written] : index.options) {
        const auto value = plain_name(written);
        if (decides_matches(option, value)) options.push_back(fmt::format("{} = {}", option, value));
    }
    return options.empty() ? kind : fmt::format("{} ({})", kind, fmt::join(options, ", "));
}

/// Empty if the definition of one of them is not known. A server stores at least the target among the options.
std::set<std::string> matchings_on(const Table& table, const std::string& target) {
    std::set<std::string> found;
    for (const auto& index : table.indexes) {
        if (index.target != target) continue;
        if (index.options.empty()) return {};
        found.insert(matching_of(table, index));
    }
    return found;
}

/// SAI leaves out terms over 8 KiB. `target` is a column, or a part of one such as `keys(m)`.
bool may_have_long_terms(const Table& table, std::string_view target) {
    const auto open = target.starts_with('"') ? std::string_view::npos : target.find('(');
    const auto part = open == std::string_view::npos ? std::string_view() : target.substr(0, open);
    const auto name = open == std::string_view::npos ? target : target.substr(open + 1, target.size() - open - 2);
    const auto column = std::ranges::find_if(
        table.columns, [&](const ColumnDef& one) { return one.name == name || quote_identifier(one.name) == name; });
    if (column == table.columns.end()) return true;
    const auto is_long = [](const TypePtr& type) {
        using enum TypeKind;
        constexpr std::array kShort{bigint,   boolean, double_, float_, int_,     timestamp, uuid,
                                    timeuuid, inet,    date,    time,   smallint, tinyint};
        return std::ranges::count(kShort, type->kind) == 0;
    };
    const auto& elements = column->type->elements;
    if (part == "keys" && !elements.empty()) return is_long(elements.front());
    if (part == "values" && !elements.empty()) return is_long(elements.back());
    return part == "entries" ? std::ranges::any_of(elements, is_long) : is_long(column->type);
}

}  // namespace

std::vector<std::string> index_mismatches(const Table& table, const Table& twin) {
    std::vector<std::string> found;
    std::set<std::string> compared;
    for (const auto& index : table.indexes) {
        if (!compared.insert(index.target).second) continue;
        const auto here = matchings_on(table, index.target);
        const auto there = matchings_on(twin, index.target);
        if (here.empty() || there.empty() || here == there) continue;
        // Without options, SAI answers the searches of a secondary index for all short values. The reverse is not true.
        if (here == std::set<std::string>{"secondary"} && there == std::set<std::string>{"sai"}) {
            if (may_have_long_terms(table, index.target)) {
                found.push_back(fmt::format(
                    "the index {} on {} is sai on the other cluster, which skips values over 8 KiB by default, so a "
                    "search may miss rows",
                    index.name, index.target));
            }
            continue;
        }
        found.push_back(fmt::format(
            "the index {} on {} is {}, but {} on the other cluster, so a search may fail or find other rows",
            index.name, index.target, fmt::join(here, " and "), fmt::join(there, " and ")));
    }
    return found;
}

}  // namespace penumbra::cql::ddl
