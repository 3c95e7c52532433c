#include "sim/store/ddl/properties.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/ranges.h>

#include "cql/ddl/option_map.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::ErrorCode;
using cql::Property;
using cql::TypeKind;
using TextMap = std::map<std::string, std::string>;

constexpr auto kPlainOptions = std::to_array<std::pair<std::string_view, TypeKind>>({
    {"additional_write_policy", TypeKind::text},
    {"allow_auto_snapshot", TypeKind::boolean},
    {"bloom_filter_fp_chance", TypeKind::double_},
    {"cdc", TypeKind::boolean},
    {"comment", TypeKind::text},
    {"crc_check_chance", TypeKind::double_},
    {"default_time_to_live", TypeKind::int_},
    {"gc_grace_seconds", TypeKind::int_},
    {"incremental_backups", TypeKind::boolean},
    {"max_index_interval", TypeKind::int_},
    {"memtable", TypeKind::text},
    {"memtable_flush_period_in_ms", TypeKind::int_},
    {"min_index_interval", TypeKind::int_},
    {"read_repair", TypeKind::text},
    {"speculative_retry", TypeKind::text},
});

Result<TextMap> map_of(const cql::Statement& statement, const Property& property) {
    const auto parsed = cql::ddl::OptionMap::from(statement.text, property.value);
    if (!parsed)
        return refuse(ErrorCode::syntax_error, "Invalid value for property '{}'. It should be a map", property.name);
    TextMap map;
    for (const auto& entry : parsed->entries()) map[entry.key] = entry.value;
    return map;
}

Result<Bytes> value_of(const Property& property, TypeKind kind) {
    auto value = cql::from_text(*cql::scalar(kind), property.value.text);
    if (value && property.value.is_constant()) return value;
    return refuse(ErrorCode::syntax_error, "Invalid value for property '{}'", property.name);
}

/// Puts the package in front of the map's class, and returns the class without it.
Result<std::string> complete_class(TextMap& map, std::string_view package) {
    const auto found = map.find("class");
    if (found == map.end()) return refuse(ErrorCode::config_error, "Missing sub-option 'class'");
    auto name = found->second.substr(found->second.rfind('.') + 1);
    found->second = fmt::format("org.apache.cassandra.{}.{}", package, name);
    return name;
}

Status complete_compaction(TextMap& map, Release release) {
    TRY(const auto name, complete_class(map, "db.compaction"));
    const bool exists = name == "SizeTieredCompactionStrategy" || name == "LeveledCompactionStrategy" ||
                        name == "TimeWindowCompactionStrategy" ||
                        (name == "UnifiedCompactionStrategy" && release != Release::v4_1);
    if (!exists) return refuse(ErrorCode::config_error, "Unable to find compaction strategy class '{}'", name);
    map.insert({{"max_threshold", "32"}, {"min_threshold", "4"}});
    return ok();
}

Status complete_compression(TextMap& map) {
    if (map.empty() || (map.contains("enabled") && map["enabled"] == "false")) {
        map = {{"enabled", "false"}};
        return ok();
    }
    map.erase("enabled");
    map.insert({"chunk_length_in_kb", "16"});
    TRY(complete_class(map, "io.compress"));
    return ok();
}

Result<std::string> map_option(const cql::Statement& statement, const Property& property, Release release) {
    TRY(auto map, map_of(statement, property));
    if (property.name == "compaction") {
        TRY(complete_compaction(map, release));
    }
    if (property.name == "compression") {
        TRY(complete_compression(map));
    }
    if (property.name == "caching") map.insert({{"keys", "NONE"}, {"rows_per_partition", "NONE"}});
    const auto& text = cql::scalar(TypeKind::text);
    return cql::to_literal(*cql::map_of(text, text), cql::encode_text_map(map));
}

/// Cassandra stores `99PERCENTILE` as `99p`, `NONE` as `NEVER`, and other words in upper case.
std::string policy_text(std::string_view given) {
    std::string text(given);
    std::ranges::transform(text, text.begin(), [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
    const auto unit = text.find_first_not_of("0123456789.");
    if (unit == 0 || unit == std::string::npos) return text;
    return fmt::format("{}{}", std::stod(text), text[unit] == 'P' ? "p" : "ms");
}

Status set_plain_option(const Property& property, Release release, Table& table) {
    const std::string name(property.name);
    const auto known = std::ranges::find(kPlainOptions, name, [](const auto& option) { return option.first; });
    const bool is_new = name == "allow_auto_snapshot" || name == "incremental_backups";
    if (known == kPlainOptions.end() || (is_new && release == Release::v4_1))
        return refuse(ErrorCode::syntax_error, "Unknown property '{}'", name);
    TRY(auto value, value_of(property, known->second));
    if (known->second == TypeKind::int_) {
        const auto number = cql::decode_int(value).value();
        if (number < 0) return refuse(ErrorCode::config_error, "{} must be greater than or equal to 0", name);
        if (name == "default_time_to_live") table.default_ttl = number;
        if (name == "gc_grace_seconds") table.gc_grace_seconds = number;
    }
    if (name == "speculative_retry" || name == "additional_write_policy" || name == "read_repair") {
        const auto policy = policy_text(property.value.text);
        value = cql::encode_text(policy == "NONE" && name != "read_repair" ? "NEVER" : policy);
    }
    TRY(const auto literal, cql::to_literal(*cql::scalar(known->second), value));
    table.options[name] = literal;
    if (literal == (is_new ? "true" : name == "cdc" ? "false" : name == "memtable" ? "'default'" : ""))
        table.options.erase(name);
    return ok();
}

/// ScyllaDB's serializer.hh: the count, and then each key and value with its length. Numbers are little-endian.
std::string extension_literal(const TextMap& map) {
    const auto number = [](std::size_t value) { return fmt::format("{:02x}{:02x}0000", value % 256, value / 256); };
    auto literal = "0x" + number(map.size());
    for (const auto& [key, value] : map) {
        for (const auto& text : {key, value}) {
            literal += number(text.size());
            for (const char letter : text) literal += fmt::format("{:02x}", static_cast<unsigned char>(letter));
        }
    }
    return literal;
}

/// Cassandra has none of these. Scenarios use them for Penumbra's rules about ScyllaDB's options. No server has
/// `future_option`, which stands for an option that only the newer of two releases has.
bool is_extension(const Property& property, Release release) {
    if (property.name == "future_option") return release == Release::v5_0;
    return property.name == "tombstone_gc" || property.name == "scylla_tags" ||
           (property.name == "cdc" && !property.value.is_constant());
}

Status set_extension(const cql::Statement& statement, const Property& property, Table& table) {
    TRY(auto map, map_of(statement, property));
    if (property.name == "tombstone_gc") {
        map.insert({"propagation_delay_in_seconds", "3600"});
        table.tombstone_gc = map["mode"];
        table.propagation_delay = std::stoll(map["propagation_delay_in_seconds"]);
    }
    constexpr std::string_view kPrefix = "extension ";  // no column of system_schema has such a name
    table.options[fmt::format("{}{}", kPrefix, property.name)] = extension_literal(map);
    std::vector<std::string> entries;
    for (const auto& [name, literal] : table.options) {
        if (name.starts_with(kPrefix)) entries.push_back(fmt::format("'{}': {}", name.substr(kPrefix.size()), literal));
    }
    table.options["extensions"] = fmt::format("{{{}}}", fmt::join(entries, ", "));
    return ok();
}

Status set_replication(TextMap map, std::span<const std::string> datacenters, Keyspace& keyspace) {
    TRY(const auto strategy, complete_class(map, "locator"));
    const bool is_simple = strategy == "SimpleStrategy";
    if (!is_simple && strategy != "NetworkTopologyStrategy")
        return refuse(ErrorCode::config_error, "Unable to find replication strategy class '{}'", strategy);
    if (map.size() == 1) map["replication_factor"] = "1";
    if (!is_simple && !datacenters.empty() && map.contains("replication_factor")) {
        const auto everywhere = map.extract("replication_factor");
        for (const auto& datacenter : datacenters) map.emplace(datacenter, everywhere.mapped());
    }
    for (const auto& [name, value] : map) {
        if (name == "class") continue;
        if (is_simple ? name != "replication_factor"
                      : !datacenters.empty() && std::ranges::count(datacenters, name) == 0)
            return refuse(ErrorCode::config_error, "Unrecognized strategy option {{{}}} passed to {}", name, strategy);
        if (value.empty() || value.size() > 4 || value.find_first_not_of("0123456789") != std::string::npos)
            return refuse(ErrorCode::config_error, "Replication factor must be numeric; found {}", value);
    }
    keyspace.replication = std::move(map);
    return ok();
}

}  // namespace

Status set_keyspace_properties(const cql::Statement& statement, std::span<const std::string> datacenters,
                               Keyspace& keyspace) {
    for (const auto& property : statement.schema->properties) {
        if (property.name == "replication") {
            TRY(auto map, map_of(statement, property));
            TRY(set_replication(std::move(map), datacenters, keyspace));
        } else if (property.name == "durable_writes") {
            TRY(const auto value, value_of(property, TypeKind::boolean));
            keyspace.durable_writes = cql::decode_boolean(value).value();
        } else {
            return refuse(ErrorCode::syntax_error, "Unknown property '{}'", property.name);
        }
    }
    if (keyspace.replication.empty()) return refuse(ErrorCode::config_error, "Missing mandatory option 'replication'");
    return ok();
}

const cql::OptionValues& default_table_options() {
    static const cql::OptionValues kDefaults{
        {"additional_write_policy", "'99p'"},
        {"bloom_filter_fp_chance", "0.01"},
        {"caching", "{'keys': 'ALL', 'rows_per_partition': 'NONE'}"},
        {"comment", "''"},
        {"compaction",
         "{'class': 'org.apache.cassandra.db.compaction.SizeTieredCompactionStrategy', 'max_threshold': '32', "
         "'min_threshold': '4'}"},
        {"compression", "{'chunk_length_in_kb': '16', 'class': 'org.apache.cassandra.io.compress.LZ4Compressor'}"},
        {"crc_check_chance", "1.0"},
        {"dclocal_read_repair_chance", "0.0"},
        {"default_time_to_live", "0"},
        {"extensions", "{}"},
        {"gc_grace_seconds", "864000"},
        {"max_index_interval", "2048"},
        {"memtable_flush_period_in_ms", "0"},
        {"min_index_interval", "128"},
        {"read_repair", "'BLOCKING'"},
        {"read_repair_chance", "0.0"},
        {"speculative_retry", "'99p'"},
    };
    return kDefaults;
}

Status set_table_options(const cql::Statement& statement, Release release, Table& table) {
    const auto& properties = statement.schema->properties;
    for (const auto& property : properties) {
        const auto name = property.name;
        if (name == "clustering order by" || name == "id" || name == "extensions") continue;
        if (name == "compact storage") return unsupported("COMPACT STORAGE");
        if (name == "caching" || name == "compaction" || name == "compression") {
            TRY(table.options[std::string(name)], map_option(statement, property, release));
        } else if (is_extension(property, release)) {
            TRY(set_extension(statement, property, table));
        } else {
            TRY(set_plain_option(property, release, table));
        }
    }
    const bool chooses_filter = statement.schema->verb == cql::SchemaStatement::Verb::create &&
                                std::ranges::count(properties, "bloom_filter_fp_chance", &Property::name) == 0;
    if (chooses_filter && table.options["compaction"].find("Leveled") != std::string::npos)
        table.options["bloom_filter_fp_chance"] = "0.1";
    if (table.default_ttl > 0 && (table.is_counter || table.is_view))
        return invalid("Cannot set default_time_to_live on a view or a table with counters");
    return ok();
}

}  // namespace penumbra::sim
