#include "cql/ddl/scylla_rules.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/types/text.h"

namespace penumbra::cql::ddl {

namespace {

/// The default of twcs_max_window_count.
constexpr std::int64_t kMaxTimeWindows = 50;

/// Zero for a text that is no 32-bit number.
std::int64_t number_in(std::string_view text) {
    std::int32_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
}

std::optional<double> real_in(std::string_view text) {
    double number = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
    return read.ec == std::errc() ? std::optional(number) : std::nullopt;
}

const Property* find_property(const Statement& statement, std::string_view name) {
    const auto& all = statement.schema->properties;
    const auto found = std::ranges::find(all, name, &Property::name);
    return found == all.end() ? nullptr : &*found;
}

std::string_view keyspace_of(const Statement& statement, const Options& options) {
    return statement.table.qualified() ? statement.table.keyspace : std::string_view(options.keyspace);
}

/// The validate functions of compaction/*_compaction_strategy.cc. Cassandra accepts these values.
bool is_out_of_range(const OptionMap::Entry& option) {
    if (option.key == "timestamp_resolution") return !is_among(option.value, {"MICROSECONDS", "MILLISECONDS"});
    const auto number = real_in(option.value);
    if (!number) return false;
    return (option.key == "tombstone_threshold" && *number > 1) ||
           (option.key == "tombstone_compaction_interval" && *number <= 0) ||
           (option.key == "bucket_low" && (*number <= 0 || *number >= 1)) ||
           (option.key == "bucket_high" && *number <= 1);
}

void fit_compaction_values(OptionMap& compaction, std::vector<std::string>& reasons) {
    std::erase_if(compaction.entries(), [&](const OptionMap::Entry& option) {
        if (!is_out_of_range(option)) return false;
        reasons.push_back(fmt::format("ScyllaDB refuses {} = {}, so its default applies", option.key, option.value));
        return true;
    });
    for (const std::string_view key : {"enabled", "unchecked_tombstone_compaction"}) {
        const auto* option = compaction.find(key);
        if (option == nullptr || option->written != string_literal(option->value)) continue;
        const auto lowered = lowercase_of(option->value);
        if (lowered == option->value) continue;
        compaction.set(key, lowered);
        reasons.push_back(fmt::format("ScyllaDB reads {} only in lower case", key));
    }
}

bool have_racks(const std::vector<std::string>& list, const std::string& datacenter, const Options& options) {
    const auto racks = options.racks.find(datacenter);
    if (racks == options.racks.end()) return options.racks.empty();
    return std::ranges::all_of(list, [&](const auto& rack) { return racks->second.contains(rack); });
}

/// For each data centre, the replication factor and the number of racks. The factor of a rack list is 0.
std::vector<std::pair<std::int64_t, std::int64_t>> factors_and_racks(const OptionMap& replication,
                                                                     const Options& options) {
    std::vector<std::pair<std::int64_t, std::int64_t>> found;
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
        found.emplace_back(factor, std::ssize(racks));
    }
    return found;
}

/// assert_rf_rack_valid_keyspace: each data centre has one replica, one for each rack, or a rack list.
bool fits_racks(const OptionMap& replication, const Options& options) {
    return std::ranges::all_of(factors_and_racks(replication, options),
                               [](const auto& one) { return one.first <= 1 || one.first == one.second; });
}

/// A dry run asks about keyspaces that the other cluster does not have yet.
bool will_use_tablets(std::string_view keyspace, const Options& options) {
    if (options.there && options.there->has_keyspace(keyspace)) return options.there->uses_tablets(keyspace);
    return options.tablets_enforced || (options.tables && options.tables->uses_tablets(keyspace));
}

/// Whether a keyspace that is yet to be created will have more replicas than racks in a data centre.
bool will_lack_racks(std::string_view keyspace, const Options& options) {
    if (!options.tables || !options.tables->has_keyspace(keyspace) ||
        (options.there && options.there->has_keyspace(keyspace)))
        return false;
    const auto text = "CREATE KEYSPACE k WITH replication = " + options.tables->keyspaces().at(std::string(keyspace));
    const auto create = parse(text);
    const auto replication = create.schema ? map_property(create, "replication") : std::nullopt;
    return replication && std::ranges::any_of(factors_and_racks(*replication, options),
                                              [](const auto& one) { return one.first > one.second; });
}

/// create_view_statement.cc: with tablets, a view that has its table's partition key shares the table's tablets.
bool is_colocated_view(const Statement& statement, const Options& options) {
    if (statement.schema->object != SchemaStatement::Object::materialized_view || !options.tables) return false;
    const auto& name = statement.schema->name;
    const auto keyspace = name.qualified() ? name.keyspace : keyspace_of(statement, options);
    const auto* view = options.tables->table(keyspace, name.name);
    const auto* base = view ? options.tables->table(keyspace, view->base) : nullptr;
    return base && will_use_tablets(keyspace, options) &&
           std::ranges::equal(view->partition_key(), base->partition_key(), {}, &ColumnDef::name, &ColumnDef::name);
}

bool gets_tablets(const Statement& statement, const Dialect& to, const Options& options) {
    if (statement.schema->verb != SchemaStatement::Verb::create)
        return !options.there || options.there->uses_tablets(statement.schema->name.keyspace);
    if (options.tablets_enforced) return true;
    if (const auto chosen = map_property(statement, "tablets")) return chosen->value_or("enabled", "true") != "false";
    return why_without_tablets(statement, to, options).empty();
}

}  // namespace

std::optional<OptionMap> map_property(const Statement& statement, std::string_view name) {
    const auto* property = find_property(statement, name);
    return property ? OptionMap::from(statement.text, property->value) : std::nullopt;
}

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
    if (option == "tablets" && of == PropertyOf::keyspace) {
        const auto chosen = map_property(statement, "tablets");
        if (must_have_tablets(statement, options) && chosen && chosen->value_or("enabled", "true") == "false")
            return "this ScyllaDB enforces tablets";
        return to.lacks(feature::kTablets) ? "this ScyllaDB does not support tablets" : "";
    }
    if (option == "tablets") {
        const auto keyspace = keyspace_of(statement, options);
        const bool has_vnodes =
            options.there && options.there->has_keyspace(keyspace) && !options.there->uses_tablets(keyspace);
        if (has_vnodes || to.lacks(feature::kTabletOptions)) return "it requires tablets and ScyllaDB 2025.2";
    }
    return {};
}

std::string why_without_tablets(const Statement& statement, const Dialect& to, const Options& options) {
    if (!to.scylla || to.lacks(feature::kTablets) || find_property(statement, "tablets") != nullptr) return {};
    if (options.tablets_enforced) return {};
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

bool must_have_tablets(const Statement& statement, const Options& options) {
    return options.tablets_enforced && statement.schema->verb == SchemaStatement::Verb::create;
}

std::string why_scylla_refuses(const Statement& statement, const Dialect& to, const Options& options) {
    using Object = SchemaStatement::Object;
    const auto object = statement.schema->object;
    if (!to.scylla || (object != Object::table && object != Object::materialized_view && object != Object::index))
        return {};
    // schema::NAME_LENGTH
    const std::size_t longest = to.lacks(feature::kTabletOptions) ? 48 : 192;
    if (object == Object::table && statement.schema->name.name.size() > longest)
        return fmt::format("this ScyllaDB allows at most {} characters in a table's name", longest);
    const auto keyspace = keyspace_of(statement, options);
    if (to.lacks(feature::kTablets) || !will_use_tablets(keyspace, options)) return {};
    const auto* table = table_of(statement, options);
    if (object == Object::table && table && table->is_counter && to.lacks(feature::kCountersWithTablets))
        return "the keyspace has tablets, which support counters only from ScyllaDB 2026.1";
    if (object != Object::table && options.tablets_enforced && will_lack_racks(keyspace, options))
        return "this ScyllaDB enforces tablets, whose indexes and views require a rack for each replica. Add racks, or "
               "lower the replication factor with map-datacenter";
    return {};
}

/// cf_prop_defs::validate
std::optional<FittedOption> fit_table_option(std::string_view name, const Property& property,
                                             const Statement& statement, const Dialect& to, const Options& options) {
    if (!to.scylla) return std::nullopt;
    const auto number = real_in(property.value.text);
    if (name == "memtable_flush_period_in_ms" && number > 0 && number < 60'000)
        return FittedOption{"60000", "ScyllaDB flushes by the clock at most once a minute"};
    if (name == "bloom_filter_fp_chance" && number && *number <= 6.71e-05)
        return FittedOption{"0.0001", "ScyllaDB has no bloom filter with so few false positives"};
    auto gc = name == "tombstone_gc" ? OptionMap::from(statement.text, property.value) : std::nullopt;
    if (!gc || gc->value_or("mode", "") != "repair" || !is_colocated_view(statement, options)) return std::nullopt;
    // The mode `repair` ignores gc_grace_seconds, so a low value may be a leftover that must not take effect.
    const auto* grace = find_property(statement, "gc_grace_seconds");
    const bool is_short = grace != nullptr && number_in(grace->value.text) < Table().gc_grace_seconds;
    gc->set("mode", is_short ? "disabled" : "timeout");
    return FittedOption{gc->to_cql(),
                        fmt::format("with tablets, ScyllaDB refuses the mode repair on a view that has its table's "
                                    "partition key; {}",
                                    is_short ? "its gc_grace_seconds is under ten days, so it keeps all tombstones"
                                             : "gc_grace_seconds applies instead")};
}

std::string fit_chunk_length(OptionMap& compression, const Dialect& to) {
    for (const std::string_view key : {"chunk_length_in_kb", "chunk_length_kb"}) {
        if (!to.scylla || number_in(compression.value_or(key, "0")) <= 128) continue;
        compression.set(key, "128");
        return "ScyllaDB compresses chunks of at most 128 KiB";
    }
    return {};
}

std::vector<std::string> fit_compaction(OptionMap& compaction, std::string_view strategy, std::int64_t default_ttl,
                                        const Dialect& to) {
    std::vector<std::string> reasons;
    if (to.has(feature::kCheckedCompactionOptions)) fit_compaction_values(compaction, reasons);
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
