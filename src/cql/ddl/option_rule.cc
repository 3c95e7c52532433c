#include "cql/ddl/option_rule.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <vector>

#include <fmt/format.h>

#include "cql/ddl/option_map.h"
#include "cql/language/parser.h"
#include "cql/types/text.h"

namespace penumbra::cql::ddl {

namespace {

/// The system that has introduced an option.
enum class OptionHome : std::uint8_t { both, cassandra, scylla };

/// An option whose loss changes no result of a read, or that a gate asks for by name.
struct KnownOption {
    std::string_view name;
    OptionHome home = OptionHome::both;
    /// It depends on the server's configuration, so any refusal that names it means that the server lacks it.
    bool is_configured = false;
    std::string_view consequence = {};
};

constexpr auto kKnownOptions = [] {
    using enum OptionHome;
    return std::to_array<KnownOption>({
        {"bloom_filter_fp_chance"},
        {"caching"},
        {"cdc"},
        {"comment"},
        {"compaction"},
        {"compression"},
        {"crc_check_chance"},
        {"dclocal_read_repair_chance"},
        {"default_time_to_live"},
        {"durable_writes"},
        {"gc_grace_seconds"},
        {"max_index_interval"},
        {"memtable_flush_period_in_ms"},
        {"min_index_interval"},
        {"options"},
        {"read_repair_chance"},
        {"replication"},
        {"speculative_retry"},
        {"additional_write_policy", cassandra},
        {"allow_auto_snapshot", cassandra},
        {"auto_repair", cassandra, true},
        {"extensions", cassandra},
        {"fast_path", cassandra, true},
        {"incremental_backups", cassandra},
        {"memtable", cassandra, true},
        {"nodesync", cassandra},
        {"read_repair", cassandra},
        {"transactional_migration_from"},
        {"transactional_mode"},
        {"auto_repair_enabled", scylla, true},
        {"auto_repair_threshold_in_seconds", scylla, true},
        {"consistency", scylla},
        {"encryption", scylla, false, "; the files are not encrypted"},
        {"in_memory", scylla},
        {"index_interval", scylla},
        {"large_data_guardrails_enabled", scylla, true, "; large rows are not refused"},
        {"paxos_grace_seconds", scylla},
        {"per_partition_rate_limit", scylla, false, "; the rate is not limited"},
        {"populate_io_cache_on_flush", scylla},
        {"preferred_rack", scylla, true},
        {"replicate_on_write", scylla},
        {"scylla_encryption_options", scylla, false, "; the files are not encrypted"},
        {"storage", scylla},
        {"storage_engine", scylla, true},
        {"synchronous_updates", scylla, false, "; views are updated asynchronously"},
        {"tablets", scylla},
        {"tombstone_gc", scylla, false, "; gc_grace_seconds applies instead"},
    });
}();

const KnownOption* find_known_option(std::string_view name) {
    const auto* const found = std::ranges::find(kKnownOptions, name, &KnownOption::name);
    return found == kKnownOptions.end() ? nullptr : found;
}

/// Whether `word` stands in `text`, and is not a part of a longer name there.
bool has_whole_word(std::string_view text, std::string_view word) {
    const auto is_of_name = [text](std::size_t at) {
        return at < text.size() && (std::isalnum(static_cast<unsigned char>(text[at])) != 0 || text[at] == '_');
    };
    for (auto at = text.find(word); !word.empty() && at != std::string_view::npos; at = text.find(word, at + 1)) {
        if ((at == 0 || !is_of_name(at - 1)) && !is_of_name(at + word.size())) return true;
    }
    return false;
}

/// The keys of Options::refused for the sub-options that `error` names, or else for the class.
std::vector<std::string> refused_parts(const std::string& name, const OptionMap& map, std::string_view error) {
    std::vector<std::string> parts;
    bool names_class = false;
    for (const auto& entry : map.entries()) {
        if (is_among(entry.key, {"class", "sstable_compression"})) {
            names_class = has_whole_word(error, lowercase_of(entry.value.substr(entry.value.rfind('.') + 1)));
        } else if (!is_among(entry.key, {"enabled", "keys"}) && has_whole_word(error, lowercase_of(entry.key))) {
            parts.push_back(fmt::format("{}.{}", name, entry.key));  // The two others are common words of errors.
        }
    }
    if (parts.empty() && names_class) parts.push_back(name + ".class");
    return parts;
}

/// Whether an error in lower case says that the server lacks a sub-option or the size-tiered name, and not that a value
/// is wrong.
bool says_part_is_lacking(std::string_view error) {
    constexpr auto kPhrases =
        std::to_array<std::string_view>({"not understood by", "invalid compaction strategy options",
                                         "unknown compression option", "sizetieredcompactionstrategy is deprecated"});
    return std::ranges::any_of(kPhrases, [error](std::string_view phrase) { return error.contains(phrase); });
}

}  // namespace

bool may_change_reads(std::string_view name, std::string_view value) {
    return find_known_option(name) == nullptr || (name == "synchronous_updates" && value == "true");
}

bool stores_option(const Schema& schema, std::string_view name) {
    constexpr auto kOptionTables =
        std::to_array<std::string_view>({"tables", "keyspaces", "scylla_tables", "scylla_keyspaces"});
    return std::ranges::any_of(kOptionTables, [&](std::string_view one) {
        const auto* table = schema.table("system_schema", one);
        return table != nullptr && table->column(name) != nullptr;
    });
}

std::string why_omitted(std::string_view name, const Dialect& to, const Options& options) {
    const auto* known = find_known_option(name);
    const auto consequence = known != nullptr ? known->consequence : std::string_view();
    if (const auto refusal = options.refused.find(name); refusal != options.refused.end())
        return fmt::format("{} refused it ({}){}", to_string(to), refusal->second, consequence);
    // These columns exist although no statement can set them.
    if (name.ends_with("read_repair_chance") && to.cassandra_since(4, 0)) return "removed in Cassandra 4.0";
    if (name == "extensions" && to.scylla) return "ScyllaDB does not accept extensions in a statement";
    // A server may keep an option elsewhere. Only those that Cassandra has introduced are known to have a column.
    if (known == nullptr || known->home == OptionHome::both || (known->home == OptionHome::scylla && to.scylla))
        return {};
    const bool shows_columns = options.there && options.there->table("system_schema", "tables") != nullptr;
    const bool has_it =
        shows_columns ? stores_option(*options.there, name) : known->home == OptionHome::cassandra && !to.scylla;
    return has_it ? std::string() : fmt::format("this {} does not have it{}", to_string(to), consequence);
}

bool learn_from_refusal(std::string_view sent, std::string_view error, Options& options) {
    const auto statement = parse(sent);
    if (!statement.schema) return false;
    const auto said = lowercase_of(error);
    std::vector<std::string> whole;
    std::vector<std::string> parts;
    for (const auto& property : statement.schema->properties) {
        const auto name = lowercase_of(property.name);
        const auto* known = find_known_option(name);
        // A refused value of any other option is a fault that the operator must see.
        const bool is_named = known == nullptr || known->is_configured
                                  ? property.range.in(sent).contains('=') && has_whole_word(said, name)
                                  : said.contains(fmt::format("unknown property '{}'", name));
        // Without this rule a client's misspelt option would succeed.
        if (is_named && (known != nullptr || !options.is_first_cluster)) whole.push_back(name);
        const auto map = OptionMap::from(sent, property.value);
        const bool is_tuning = is_among(name, {"compaction", "compression", "caching"});
        const bool may_lose_parts =
            options.is_first_cluster ? is_tuning && says_part_is_lacking(said) : is_tuning || name == "options";
        if (map && may_lose_parts) std::ranges::move(refused_parts(name, *map, said), std::back_inserter(parts));
    }
    const auto before = options.refused.size();
    for (auto& name : whole.empty() ? parts : whole) options.refused.try_emplace(std::move(name), error);
    return options.refused.size() > before;
}

}  // namespace penumbra::cql::ddl
