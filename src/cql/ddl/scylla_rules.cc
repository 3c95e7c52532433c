#include "cql/ddl/scylla_rules.h"

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/language/rewrite.h"

namespace penumbra::cql::ddl {

namespace {

/// The default of twcs_max_window_count.
constexpr std::int64_t kMaxTimeWindows = 50;

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::find(words, word) != words.end();
}

/// Zero for a text that is no 32-bit number.
std::int64_t number_in(std::string_view text) {
    std::int32_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
}

const Property* find_property(const Statement& statement, std::string_view name) {
    const auto& all = statement.schema->properties;
    const auto found = std::ranges::find(all, name, &Property::name);
    return found == all.end() ? nullptr : &*found;
}

std::optional<OptionMap> map_property(const Statement& statement, std::string_view name) {
    const auto* property = find_property(statement, name);
    return property ? OptionMap::from(statement.text, property->value) : std::nullopt;
}

std::string_view keyspace_of(const Statement& statement, const Options& options) {
    return statement.table.qualified() ? statement.table.keyspace : std::string_view(options.keyspace);
}

/// compaction_strategy_impl::validate_options_for_strategy_type
bool takes_compaction_option(std::string_view strategy, std::string_view key, const Dialect& to) {
    if (key == "unchecked_tombstone_compaction") return to.has(feature::kUncheckedTombstoneCompaction);
    if (is_among(key, {"class", "enabled", "tombstone_threshold", "tombstone_compaction_interval", "min_threshold",
                       "max_threshold", "min_sstable_size", "bucket_low", "bucket_high"}))
        return true;
    if (strategy == "IncrementalCompactionStrategy")
        return is_among(key, {"sstable_size_in_mb", "space_amplification_goal"});
    if (strategy == "LeveledCompactionStrategy" && key == "sstable_size_in_mb") return true;
    if (strategy == "TimeWindowCompactionStrategy" &&
        is_among(key, {"compaction_window_unit", "compaction_window_size", "timestamp_resolution",
                       "expired_sstable_check_frequency_seconds", "enable_optimized_twcs_queries"}))
        return true;
    return key == "cold_reads_to_omit";
}

bool have_racks(const std::vector<std::string>& list, const std::string& datacenter, const Options& options) {
    const auto racks = options.racks.find(datacenter);
    if (racks == options.racks.end()) return options.racks.empty();
    return std::ranges::all_of(list, [&](const auto& rack) { return racks->second.contains(rack); });
}

/// assert_rf_rack_valid_keyspace: each data centre has one replica, one for each rack, or a rack list.
bool fits_racks(const OptionMap& replication, const Options& options) {
    for (const auto& [datacenter, racks] : options.racks) {
        auto factor = number_in(replication.value_or("replication_factor", "0"));
        for (const auto& entry : replication.entries()) {
            const auto mapped = options.datacenters.find(entry.key);
            const bool is_mapped = mapped != options.datacenters.end();
            if ((is_mapped ? mapped->second.name : entry.key) != datacenter) continue;
            const auto& value = is_mapped && !mapped->second.factor.empty() ? mapped->second.factor : entry.value;
            const bool keeps_list = entry.list && value == entry.value && have_racks(*entry.list, datacenter, options);
            factor = keeps_list ? 0 : number_in(value);
        }
        if (factor > 1 && factor != std::ssize(racks)) return false;
    }
    return true;
}

bool gets_tablets(const Statement& statement, const Dialect& to, const Options& options) {
    if (statement.schema->verb != SchemaStatement::Verb::create)
        return !options.there || options.there->uses_tablets(statement.schema->name.keyspace);
    if (const auto chosen = map_property(statement, "tablets")) return chosen->value_or("enabled", "true") != "false";
    return why_without_tablets(statement, to, options).empty();
}

}  // namespace

const Table* table_of(const Statement& statement, const Options& options) {
    return options.tables ? options.tables->table(keyspace_of(statement, options), statement.table.name) : nullptr;
}

std::int64_t default_ttl_of(const Statement& statement, const Options& options) {
    if (const auto* ttl = find_property(statement, "default_time_to_live")) return number_in(ttl->value.text);
    const auto* table = statement.schema->verb == SchemaStatement::Verb::alter ? table_of(statement, options) : nullptr;
    return table ? table->default_ttl : 0;
}

std::string why_scylla_lacks(std::string_view option, PropertyOf of, const Statement& statement, const Dialect& to,
                             const Options& options) {
    if (!to.scylla) return {};
    if (option == "scylla_encryption_options" && to.lacks(feature::kEnterprise))
        return "this ScyllaDB has no encryption at rest, so its files are not encrypted";
    if (option == "tablets" && of == PropertyOf::keyspace)
        return to.lacks(feature::kTablets) ? "this ScyllaDB does not support tablets" : "";
    if (option == "tablets") {
        const auto keyspace = keyspace_of(statement, options);
        const bool has_vnodes =
            options.there && options.there->has_keyspace(keyspace) && !options.there->uses_tablets(keyspace);
        if (has_vnodes || to.lacks(feature::kTabletOptions)) return "it requires tablets and ScyllaDB 2025.2";
    }
    // A release that has one of these options stores it in a column of the same name.
    const auto* stored = options.there ? options.there->table("system_schema", "scylla_tables") : nullptr;
    if (is_among(option, {"in_memory", "storage_engine", "large_data_guardrails_enabled"}) && stored != nullptr &&
        stored->column(option) == nullptr)
        return "this ScyllaDB does not support it";
    return {};
}

std::string why_without_tablets(const Statement& statement, const Dialect& to, const Options& options) {
    if (!to.scylla || to.lacks(feature::kTablets) || find_property(statement, "tablets") != nullptr) return {};
    if (options.tablets_off) return "the setting tablets-off is enabled";
    const auto replication = map_property(statement, "replication");
    if (!replication || !to.has(feature::kTablets)) return {};
    if (!replication->value_or("class", "NetworkTopologyStrategy").ends_with("NetworkTopologyStrategy"))
        return to.has(feature::kTabletsForEveryStrategy) ? "tablets require NetworkTopologyStrategy" : "";
    if (!to.has(feature::kCountersWithTablets))
        return "before ScyllaDB 2026.1 tablets lack counters, and by default indexes and views";
    if (!fits_racks(*replication, options))
        return "tablets allow indexes and views only where the replication factor is 1 or the number of racks";
    return {};
}

std::vector<std::string> fit_compaction(OptionMap& compaction, std::string_view strategy, std::int64_t default_ttl,
                                        const Dialect& to) {
    std::vector<std::string> reasons;
    const auto is_refused = [&](const auto& entry) { return !takes_compaction_option(strategy, entry.key, to); };
    if (to.has(feature::kCheckedCompactionOptions) && std::erase_if(compaction.entries(), is_refused) > 0)
        reasons.push_back(fmt::format("ScyllaDB refuses sub-options that its {} does not support", strategy));
    if (strategy != "TimeWindowCompactionStrategy") return reasons;
    const auto name = compaction.value_or("compaction_window_unit", "DAYS");
    const std::int64_t unit = name == "MINUTES" ? 60 : name == "HOURS" ? 3600 : 86400;
    const auto size = number_in(compaction.value_or("compaction_window_size", "1"));
    if (size > 0 && default_ttl / (unit * size) > kMaxTimeWindows) {
        const auto covered = unit * kMaxTimeWindows;
        compaction.set("compaction_window_size", std::to_string((default_ttl + covered - 1) / covered));
        reasons.push_back(
            fmt::format("ScyllaDB allows at most {} windows within default_time_to_live", kMaxTimeWindows));
    }
    return reasons;
}

std::string fit_rack_list(OptionMap::Entry& datacenter, const Statement& statement, const Dialect& to,
                          const Options& options) {
    if (!datacenter.list) return {};
    const bool takes_lists = to.scylla && !to.lacks(feature::kRackLists) && gets_tablets(statement, to, options);
    if (takes_lists && have_racks(*datacenter.list, datacenter.key, options)) return {};
    datacenter.list.reset();
    datacenter.written = string_literal(datacenter.value);
    return takes_lists ? "the cluster has different rack names, so the server chooses the racks"
                       : "rack lists require tablets and ScyllaDB 2026.1";
}

std::string unknown_datacenter(const OptionMap::Entry& datacenter, const Options& options) {
    if (options.racks.empty() || options.racks.contains(datacenter.key) || datacenter.value == "0") return {};
    std::vector<std::string_view> names;
    names.reserve(options.racks.size());
    for (const auto& one : options.racks) names.emplace_back(one.first);
    return fmt::format("the cluster has no data centre '{}', only '{}': set map-datacenter to SOURCE=TARGET",
                       datacenter.key, fmt::join(names, "', '"));
}

std::string shared_vector_options(const Statement& statement) {
    auto options = map_property(statement, "options");
    if (!options) return {};
    std::erase_if(options->entries(), [](const auto& entry) {
        return !is_among(entry.key, {"similarity_function", "maximum_node_connections", "construction_beam_width"});
    });
    return options->entries().empty() ? std::string() : " WITH OPTIONS = " + options->to_cql();
}

}  // namespace penumbra::cql::ddl
