#include "cql/ddl/table_options.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "cql/ddl/option_map.h"
#include "cql/ddl/option_rule.h"
#include "cql/ddl/scylla_rules.h"
#include "cql/language/rewrite.h"
#include "cql/types/text.h"

namespace penumbra::cql::ddl {

namespace {

std::string_view without_package(std::string_view class_name) {
    return class_name.substr(class_name.rfind('.') + 1);
}

bool is_true(std::string_view value) {
    return lowercase_of(value) == "true";
}

/// `schema copy` asks for them in a keyspace with a vector index.
bool asks_for_tablets(const Statement& statement) {
    const auto chosen = map_property(statement, "tablets");
    return chosen && is_true(chosen->value_or("enabled", "true"));
}

/// One property on its way to the other server.
class Translator {
  public:
    Translator(const Statement& statement, const Property& property, const Dialect& to, const Options& context,
               std::vector<Change>& changes)
        : statement_(statement),
          text_(statement.text),
          property_(property),
          to_(to),
          context_(context),
          changes_(changes) {}

    std::string as_is() const { return std::string(property_.range.in(text_)); }
    std::nullopt_t left_out(std::string why) {
        changes_.push_back({fmt::format("{} omitted", as_is()), std::move(why)});
        return std::nullopt;
    }
    /// `value` as CQL; reported unless that is what it says already.
    std::string becomes(std::string value, std::string why) {
        auto now = fmt::format("{} = {}", property_.name, value);
        changes_.push_back({fmt::format("{} became {}", as_is(), now), std::move(why)});
        return now;
    }
    /// The server's error if it has refused this sub-option, or null.
    const std::string* refusal_of(std::string_view key) const {
        const auto found = context_.refused.find(fmt::format("{}.{}", lowercase_of(property_.name), key));
        return found == context_.refused.end() ? nullptr : &found->second;
    }
    /// Without the sub-options that the server has refused.
    std::optional<OptionMap> map() {
        auto options = OptionMap::from(text_, property_.value);
        if (!options) return options;
        std::erase_if(options->entries(), [this](const OptionMap::Entry& entry) {
            const auto* error = entry.key == "class" ? nullptr : refusal_of(entry.key);
            if (error == nullptr) return false;
            changes_.push_back({fmt::format("'{}' omitted from {}", entry.key, property_.name),
                                fmt::format("{} refused it ({})", to_string(to_), *error)});
            is_reduced_ = true;
            return true;
        });
        return options;
    }
    /// The property with what map() has returned.
    std::string with(const OptionMap& options) const {
        return is_reduced_ ? fmt::format("{} = {}", property_.name, options.to_cql()) : as_is();
    }
    std::string_view value() const { return property_.value.text; }

    std::optional<std::string> compaction();
    std::optional<std::string> compression();
    std::optional<std::string> caching();
    std::optional<std::string> speculative_retry();
    std::optional<std::string> cdc();
    std::optional<std::string> replication(const Options& options, std::string& refusal);

  private:
    const Statement& statement_;
    std::string_view text_;
    const Property& property_;
    const Dialect& to_;
    const Options& context_;
    std::vector<Change>& changes_;
    bool is_reduced_ = false;
};

bool is_of_any_strategy(std::string_view key) {
    return is_among(key, {"class", "enabled", "tombstone_threshold", "tombstone_compaction_interval", "log_all",
                          "min_threshold", "max_threshold", "unchecked_tombstone_compaction",
                          "only_purge_repaired_tombstones", "provide_overlapping_tombstones"});
}

std::optional<std::string> Translator::compaction() {
    auto options = map();
    if (!options || options->find("class") == nullptr) return as_is();
    const std::string strategy(without_package(options->value_or("class", "")));
    std::string why;
    const bool unified = strategy == "UnifiedCompactionStrategy" && !to_.cassandra_since(5, 0);
    const bool incremental = is_among(strategy, {"IncrementalCompactionStrategy", "InMemoryCompactionStrategy"}) &&
                             (to_.is_cassandra() || to_.lacks(feature::kEnterprise));
    if (unified || incremental) {
        // Of what these strategies say only what every strategy knows means the same elsewhere.
        std::erase_if(options->entries(), [](const OptionMap::Entry& e) { return !is_of_any_strategy(e.key); });
        options->set("class", "SizeTieredCompactionStrategy");
        why = fmt::format("{} does not support {}", to_string(to_), strategy);
    } else if (strategy == "DateTieredCompactionStrategy" && (to_.scylla || to_.cassandra_since(5, 0))) {
        std::erase_if(options->entries(), [](const OptionMap::Entry& e) { return !is_of_any_strategy(e.key); });
        options->set("class", "TimeWindowCompactionStrategy");
        why = fmt::format("{} does not support {}; the replacement uses one-day windows", to_string(to_), strategy);
    }
    const std::string now(without_package(options->value_or("class", "")));
    const auto also = [&why](const std::string& reason) { why += (why.empty() ? "" : "; ") + reason; };
    if (const auto* error = refusal_of("class")) {
        const auto refused = fmt::format("{} refused {} ({})", to_string(to_), now, *error);
        if (!to_.scylla || now != "SizeTieredCompactionStrategy") return left_out(refused);
        options->set("class", "IncrementalCompactionStrategy");
        also(refused);
    }
    if (to_.scylla)
        std::ranges::for_each(fit_compaction(*options, now, default_ttl_of(statement_, context_), to_), also);
    return why.empty() ? with(*options) : becomes(options->to_cql(), why);
}

std::optional<std::string> Translator::compression() {
    auto options = map();
    if (!options) return as_is();
    if (const auto* error = refusal_of("class"))
        return left_out(fmt::format("{} refused it ({})", to_string(to_), *error));
    const bool modern = options->find("class") != nullptr;
    const auto* named = options->find(modern ? "class" : "sstable_compression");
    const bool off = (options->find("enabled") && !is_true(options->value_or("enabled", ""))) ||
                     (named && named->value.empty()) ||
                     (named && without_package(named->value) == "NoopCompressor" && !to_.cassandra_since(4, 0));
    auto asked = with(*options);
    if (off) {
        const std::string wanted = to_.scylla ? "{'sstable_compression': ''}" : "{'enabled': 'false'}";
        const bool is_so = to_.scylla ? named && !modern && named->value.empty() && options->entries().size() == 1
                                      : options->find("enabled") && options->entries().size() == 1;
        return is_so ? asked : becomes(wanted, fmt::format("how {} spells it", to_string(to_)));
    }
    if (!named) return asked;
    std::string compressor = named->value;
    std::string why;
    const std::string bare(without_package(compressor));
    if ((to_.is_cassandra() || to_.lacks(feature::kCompressionDictionaries)) && bare.ends_with("WithDictsCompressor")) {
        const bool has_zstd = to_.scylla || to_.cassandra_since(4, 0);
        compressor = bare.starts_with("Zstd") && has_zstd ? "ZstdCompressor" : "LZ4Compressor";
        why = "compression with dictionaries requires ScyllaDB 2025.2";
    } else if (bare == "ZstdCompressor" && to_.is_cassandra() && !to_.cassandra_since(4, 0)) {
        compressor = "LZ4Compressor";
        why = "Zstd requires Cassandra 4.0";
    } else if (to_.scylla && compressor.contains('.') && !compressor.starts_with("org.apache.cassandra.")) {
        return left_out(fmt::format("ScyllaDB does not support {}", bare));
    }
    if (compressor != named->value) options->erase("compression_level");
    const std::string_view key = to_.scylla ? "sstable_compression" : "class";
    const bool renamed = modern == to_.scylla;
    if (renamed) {
        options->rename(modern ? "class" : "sstable_compression", key);
        if (why.empty()) why = fmt::format("how {} names it", to_string(to_));
    }
    if (compressor != options->value_or(key, "")) options->set(key, compressor);
    if (to_.is_cassandra() && options->find("chunk_length_kb")) {
        options->rename("chunk_length_kb", "chunk_length_in_kb");
        if (why.empty()) why = fmt::format("how {} names it", to_string(to_));
    }
    const bool level = compressor.ends_with("ZstdCompressor") || compressor.ends_with("ZstdWithDictsCompressor");
    const auto before = options->entries().size();
    std::erase_if(options->entries(), [&](const OptionMap::Entry& e) {
        if (e.key == "enabled") return to_.scylla;
        if (e.key == "compression_level") return to_.scylla && !level;
        if (e.key == "crc_check_chance") return to_.scylla || to_.cassandra_since(5, 0);
        return e.key == "min_compress_ratio" && !to_.cassandra_since(4, 0);
    });
    if (options->entries().size() != before && why.empty())
        why = fmt::format("{} refuses sub-options that it does not support", to_string(to_));
    // A change of spelling is not reported as a loss, so this reason replaces it.
    if (auto limited = fit_chunk_length(*options, to_); !limited.empty())
        why = why.empty() || why.starts_with("how ") ? limited : why + "; " + limited;
    return why.empty() ? asked : becomes(options->to_cql(), why);
}

std::optional<std::string> Translator::caching() {
    auto options = map();
    if (!options) return as_is();
    if (to_.scylla || options->find("enabled") == nullptr) return with(*options);
    const bool enabled = is_true(options->value_or("enabled", "true"));
    options->erase("enabled");
    if (!enabled) {
        options->set("keys", "NONE");
        options->set("rows_per_partition", "NONE");
    }
    if (options->entries().empty()) return left_out("only ScyllaDB has 'enabled'; Cassandra caches by default");
    return becomes(options->to_cql(), "only ScyllaDB has 'enabled'");
}

std::optional<std::string> Translator::speculative_retry() {
    // Cassandra since 4.0 reads all of the older forms but knows NONE as NEVER.
    if (to_.cassandra_since(4, 0) || !property_.value.is(TermKind::string)) return as_is();
    const auto policy = lowercase_of(value());
    if (policy == "never") return becomes("'NONE'", fmt::format("how {} spells it", to_string(to_)));
    if (is_among(policy, {"none", "always"})) return as_is();
    const auto percentile = [](std::string_view text) -> std::string {
        std::size_t digits = 0;
        while (digits < text.size() && (std::isdigit(static_cast<unsigned char>(text[digits])) || text[digits] == '.'))
            ++digits;
        const auto unit = text.substr(digits);
        return digits > 0 && is_among(unit, {"p", "percentile"}) ? std::string(text.substr(0, digits)) : std::string();
    };
    if (policy.starts_with("min(") || policy.starts_with("max(")) {
        auto inner = std::string_view(policy).substr(4);
        while (!inner.empty()) {
            const auto comma = inner.find_first_of(",)");
            auto part = inner.substr(0, comma);
            while (!part.empty() && part.front() == ' ') part.remove_prefix(1);
            while (!part.empty() && part.back() == ' ') part.remove_suffix(1);
            if (const auto p = percentile(part); !p.empty())
                return becomes(fmt::format("'{}PERCENTILE'", p),
                               fmt::format("{} supports a percentile or a time, but not both", to_string(to_)));
            if (comma == std::string_view::npos) break;
            inner.remove_prefix(comma + 1);
        }
        return left_out(fmt::format("{} does not support it", to_string(to_)));
    }
    if (policy.ends_with("percentile") || policy.ends_with("ms")) return as_is();
    if (const auto p = percentile(policy); !p.empty())
        return becomes(fmt::format("'{}PERCENTILE'", p), fmt::format("how {} spells it", to_string(to_)));
    return left_out(fmt::format("{} does not support it", to_string(to_)));
}

std::optional<std::string> Translator::cdc() {
    const auto options = map();
    const bool on = options ? is_true(options->value_or("enabled", "false")) : is_true(value());
    if (on) {
        if (to_.scylla == options.has_value()) return as_is();
        return left_out(to_.scylla
                            ? "ScyllaDB writes CDC to log tables, so readers of Cassandra's commit log get no changes"
                            : "Cassandra has no CDC log tables, so their readers get no changes");
    }
    if (to_.scylla && !options) return becomes("{'enabled': false}", "how ScyllaDB spells it");
    if (to_.is_cassandra() && options) return becomes("false", "how Cassandra spells it");
    return as_is();
}

std::optional<std::string> Translator::replication(const Options& mapping, std::string& refusal) {
    auto options = map();
    if (!options) return as_is();
    const std::string strategy(without_package(options->value_or("class", "")));
    if (to_.is_cassandra() && is_among(strategy, {"EverywhereStrategy", "LocalStrategy"})) {
        refusal = fmt::format(
            "Cassandra does not support {} for user keyspaces. Create the keyspace manually with another strategy",
            strategy);
        return as_is();
    }
    std::string why;
    const auto also = [&](std::string_view reason) {
        if (why.find(reason) != std::string::npos) return;
        if (!why.empty()) why += "; ";
        why += reason;
    };
    if (strategy == "SimpleStrategy" && to_.has(feature::kTablets) &&
        (asks_for_tablets(statement_) || must_have_tablets(statement_, mapping))) {
        options->set("class", "NetworkTopologyStrategy");
        also("tablets require NetworkTopologyStrategy, which gives each data centre that many replicas");
    }
    if (strategy == "SimpleStrategy" && to_.scylla && options->find("replication_factor") == nullptr) {
        options->set("replication_factor", "1");
        also("ScyllaDB has no default replication factor; Cassandra's is 1");
    }
    for (auto& e : options->entries()) {
        if (e.key == "class") continue;
        if (e.key != "replication_factor" && strategy == "NetworkTopologyStrategy") {
            if (const auto found = mapping.datacenters.find(e.key); found != mapping.datacenters.end()) {
                const auto& there = found->second;
                if (there.name != e.key) also("map-datacenter renames the data centre");
                e.key = there.name;
                if (!there.factor.empty() && there.factor != e.value) {
                    also("map-datacenter sets the replication factor");
                    e.value = there.factor;
                    e.list.reset();
                    e.written = string_literal(e.value);
                }
            }
        }
        if (e.key != "replication_factor" && strategy == "NetworkTopologyStrategy") {
            if (auto problem = unknown_datacenter(e, mapping); !problem.empty()) refusal = std::move(problem);
            if (const auto reason = fit_rack_list(e, statement_, to_, mapping); !reason.empty()) also(reason);
        }
        const auto slash = e.value.find('/');
        if (slash != std::string::npos && !to_.cassandra_since(4, 0)) {
            e.value.resize(slash);
            e.written = string_literal(e.value);
            also("transient replicas require Cassandra 4.0, so all replicas are full replicas");
        }
    }
    return why.empty() ? as_is() : becomes(options->to_cql(), why);
}

}  // namespace

std::optional<std::string> translate_property(const Statement& statement, const Property& property, PropertyOf of,
                                              const Dialect& to, const Options& options, std::vector<Change>& changes,
                                              std::string& refusal) {
    Translator t(statement, property, to, options, changes);
    // Names are case-insensitive, and the parser has them in lower case unless quoted.
    const auto name = lowercase_of(property.name);
    if (auto why = why_omitted(name, to, options); !why.empty()) return t.left_out(std::move(why));
    if (of == PropertyOf::index && name == "options") {
        const auto kept = t.map();
        return kept ? t.with(*kept) : t.as_is();
    }
    if (auto why = why_scylla_lacks(name, of, statement, to, options); !why.empty()) return t.left_out(std::move(why));
    if (of == PropertyOf::keyspace) return name == "replication" ? t.replication(options, refusal) : t.as_is();
    if (auto fitted = fit_table_option(name, property, statement, to, options))
        return t.becomes(std::move(fitted->value), std::move(fitted->why));
    if (name == "compaction") return t.compaction();
    if (name == "compression") return t.compression();
    if (name == "caching") return t.caching();
    if (name == "speculative_retry") return t.speculative_retry();
    if (name == "cdc") return t.cdc();
    if (name == "id") return t.left_out("a table id is specific to one cluster");
    return t.as_is();
}

std::string_view cql_type_of_class(std::string_view class_name) {
    constexpr std::string_view package = "org.apache.cassandra.db.marshal.";
    if (class_name.starts_with(package)) class_name.remove_prefix(package.size());
    if (class_name == "LexicalUUIDType") return "uuid";
    const auto kind = scalar_kind_of_class(class_name);
    return kind ? to_string(*kind) : std::string_view();
}

}  // namespace penumbra::cql::ddl
