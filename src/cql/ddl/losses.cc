#include "cql/ddl/losses.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/ddl/describe.h"
#include "cql/ddl/option_rule.h"
#include "cql/ddl/scylla_rules.h"
#include "cql/ddl/translate.h"
#include "cql/language/parser.h"
#include "cql/types/text.h"

namespace penumbra::cql::ddl {

namespace {

constexpr std::string_view kEncryption = "scylla_encryption_options";

bool is_encrypted(const Table& table) {
    const auto own = table.options.find(kEncryption);
    if (own != table.options.end()) return own->second.find("'key_provider': 'none'") == std::string::npos;
    // DataStax Enterprise encrypts in the compressor.
    const auto compression = table.options.find("compression");
    return compression != table.options.end() && compression->second.find("Encrypt") != std::string::npos;
}

/// The two systems spell these options differently, so equal settings have different texts.
bool is_spelled_by_server(std::string_view option) {
    return option == "compaction" || option == "compression" || option == "speculative_retry" || option == "caching";
}

/// Adds the sub-options of `value` that the other system has not taken. The thresholds are every strategy's defaults.
void add_lost_compaction(const std::string& value, const std::string& there, std::vector<Change>& changes) {
    const auto text = "ALTER TABLE t WITH compaction = " + value;
    const auto statement = parse(text);
    const auto map = statement.schema ? map_property(statement, "compaction") : std::nullopt;
    if (!map) return;
    for (const auto& entry : map->entries()) {
        if (!is_among(entry.key, {"min_threshold", "max_threshold"}) && !there.contains(quote_text(entry.key)))
            changes.push_back({fmt::format("'{}' omitted from compaction", entry.key), "the other cluster lacks it"});
    }
}

/// How a known option of a table differs on the other cluster.
struct OptionDifference {
    std::vector<Change> changes;  ///< what the translation loses
    bool can_be_set = false;      ///< the cluster takes the value, and has another one
};

OptionDifference compare_option(const std::string& name, const std::string& value, const Table& twin,
                                const Schema& from, const SchemaPtr& to, const Dialect& dialect) {
    const auto found = twin.options.find(name);
    if (found != twin.options.end() && found->second == value) return {};
    Options options;
    options.there = to;
    auto changes = translate(fmt::format("ALTER TABLE t WITH {} = {}", name, value), dialect, options).changes;
    // A mere change of spelling loses nothing.
    std::erase_if(changes, [](const Change& change) { return change.why.starts_with("how "); });
    if (changes.empty() && name == "compaction" && found != twin.options.end() && from.is_scylla() != to->is_scylla())
        add_lost_compaction(value, found->second, changes);
    const bool can_be_set = changes.empty() && (from.is_scylla() == to->is_scylla() || !is_spelled_by_server(name));
    return {std::move(changes), can_be_set};
}

std::string value_there(const OptionValues& twin, const std::string& name) {
    const auto found = twin.find(name);
    return found == twin.end() ? "not set" : found->second;
}

void compare_index(const Table& table, const Index& index, const Table& twin, bool on_scylla, const Dialect& dialect,
                   std::vector<Loss>& out) {
    const auto other = std::ranges::find(twin.indexes, index.target, &Index::target);
    if (other == twin.indexes.end()) return;  // differences() reports it
    if (!has_index_like(twin, index, on_scylla) || index.class_name.empty() != other->class_name.empty()) {
        const auto changes = translate(create_index(table, index), dialect, {}).changes;
        out.push_back({Loss::Kind::other,
                       fmt::format("the index {} has a different type on the other cluster: {}", index.name,
                                   changes.empty() ? "drop it there and copy the schema again" : changes.front().why)});
    }
}

}  // namespace

std::vector<Loss> lost_protections(const Table& table, const Table& twin) {
    std::vector<Loss> out;
    for (const auto& [column, mask] : table.masks) {
        if (twin.masks.contains(column)) continue;
        out.push_back(
            {Loss::Kind::masks,
             fmt::format("the column {} is not masked on the other cluster, so every reader sees its values", column)});
    }
    if (is_encrypted(table) && !is_encrypted(twin))
        out.push_back({Loss::Kind::encryption,
                       "the table is not encrypted on the other cluster, so its files may be plain text"});
    if (!table.row_ttl_column.empty() && table.row_ttl_column != twin.row_ttl_column) {
        out.push_back(
            {Loss::Kind::row_ttl,
             fmt::format("the column {} is not a per-row TTL column on the other cluster, so rows never expire",
                         table.row_ttl_column)});
    }
    return out;
}

std::vector<Loss> lost_options(const OptionValues& options, const OptionValues& twin, const OptionValues& defaults) {
    std::vector<Loss> out;
    for (const auto& [name, value] : options) {
        if (!may_change_reads(name, value) || value_there(twin, name) == value || value_there(defaults, name) == value)
            continue;
        out.push_back(
            {Loss::Kind::options,
             fmt::format("the option {} = {} is {} on the other cluster, so applications may read something else there",
                         name, value, value_there(twin, name))});
    }
    return out;
}

std::vector<Loss> lost_options(const Table& table, const Table& twin, const OptionValues& defaults) {
    auto out = lost_options(table.options, twin.options, defaults);
    for (const auto& what : table.unknown) {
        if (std::ranges::count(twin.unknown, what) > 0) continue;
        out.push_back(
            {Loss::Kind::options, fmt::format("{} is missing on the other cluster. Penumbra does not know it, "
                                              "so applications may read something else there",
                                              what)});
    }
    for (const auto& [column, check] : table.constraints) {
        const auto there = twin.constraints.find(column);
        if (there != twin.constraints.end() && there->second == check) continue;
        out.push_back({Loss::Kind::constraints,
                       fmt::format("the column {} lacks CHECK {} on the other cluster, so applications may read values "
                                   "that this one refuses",
                                   column, check)});
    }
    return out;
}

std::string default_options_statement(const Statement& create, const Table& table, const Schema& from,
                                      const SchemaPtr& to, const Dialect& dialect) {
    const auto* twin = to->table(table.keyspace, table.name);
    if (twin == nullptr) return {};
    std::vector<std::string> wanted;
    for (const auto& [name, value] : table.options) {
        // No configuration changes their defaults. A later statement has set them, and it must keep its place.
        if (is_among(name, {"default_time_to_live", "gc_grace_seconds", "cdc", "comment"})) continue;
        if (name.starts_with("transactional_")) continue;  // A gate asks to turn Accord off.
        if (std::ranges::count(create.schema->properties, name, &Property::name) == 0 &&
            compare_option(name, value, *twin, from, to, dialect).can_be_set)
            wanted.push_back(fmt::format("{} = {}", name, value));
    }
    if (wanted.empty()) return {};
    return fmt::format("ALTER {} {} WITH {}", table.is_view ? "MATERIALIZED VIEW" : "TABLE", table.cql_name(),
                       fmt::join(wanted, " AND "));
}

std::vector<Loss> losses_of(const Table& table, const Schema& from, const SchemaPtr& to, const Dialect& dialect) {
    const auto* twin = to->table(table.keyspace, table.name);
    auto out = twin ? lost_protections(table, *twin) : std::vector<Loss>();
    auto copied = table;
    copied.unknown.clear();
    std::ranges::move(lost_options(table, twin ? *twin : copied), std::back_inserter(out));
    for (const auto& trigger : table.triggers) {
        if (twin && std::ranges::find(twin->triggers, trigger) != twin->triggers.end()) continue;
        out.push_back({Loss::Kind::other, fmt::format("the trigger {} is missing on the other cluster. It would run "
                                                      "for each copied row, so create it manually after the copy",
                                                      trigger)});
    }
    if (twin == nullptr) return out;
    for (const auto& [name, value] : table.options) {
        if (may_change_reads(name, value) || name == kEncryption || name == "default_time_to_live") continue;
        const auto difference = compare_option(name, value, *twin, from, to, dialect);
        for (const auto& change : difference.changes)
            out.push_back({Loss::Kind::other, change.what + ": " + change.why});
        if (!difference.can_be_set) continue;
        out.push_back({Loss::Kind::other,
                       fmt::format("{} = {} is {} on the other cluster, and `schema copy` does not alter options", name,
                                   value, value_there(twin->options, name))});
    }
    for (const auto& index : table.indexes)
        compare_index(table, index, *twin, from.is_scylla() && to->is_scylla(), dialect, out);
    return out;
}

}  // namespace penumbra::cql::ddl
