#include "cluster/schema_options.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/language/rewrite.h"
#include "cql/types/elements.h"
#include "cql/types/text.h"
#include "cql/types/value.h"

namespace penumbra::cluster {

namespace {

using TextPairs = std::map<std::string, std::string>;

std::string pairs_literal(const TextPairs& pairs) {
    std::vector<std::string> entries;
    entries.reserve(pairs.size());
    for (const auto& [key, value] : pairs)
        entries.push_back(cql::string_literal(key) + ": " + cql::string_literal(value));
    return fmt::format("{{{}}}", fmt::join(entries, ", "));
}

/// Empty for a null and for an empty map.
std::string option_literal(const cql::Row& row, const cql::Column& column) {
    if (!row.has(column.name)) return {};
    if (const auto kind = column.type->kind; kind == cql::TypeKind::map) {
        const auto pairs = row.text_map(column.name);
        return pairs && !pairs.value().empty() ? pairs_literal(pairs.value()) : std::string();
    } else if (kind == cql::TypeKind::double_) {
        const auto number = row.float64(column.name);
        return number ? fmt::format("{}", number.value()) : std::string();
    }
    auto literal = cql::to_literal(*column.type, row[column.name]);
    return literal ? std::move(literal).value() : std::string();
}

/// ScyllaDB's serializer writes little-endian integers.
std::optional<std::uint32_t> take_number(std::string_view& bytes) {
    if (bytes.size() < 4) return std::nullopt;
    std::uint32_t number = 0;
    for (std::size_t i = 4; i-- > 0;) number = number << 8U | static_cast<unsigned char>(bytes[i]);
    bytes.remove_prefix(4);
    return number;
}

/// A count, and then each key and value with its length.
std::optional<TextPairs> decode_pairs(std::string_view bytes) {
    const auto count = take_number(bytes);
    if (!count) return std::nullopt;
    TextPairs pairs;
    for (std::uint32_t i = 0; i < *count; ++i) {
        std::array<std::string, 2> pair;
        for (auto& text : pair) {
            const auto size = take_number(bytes);
            if (!size || *size > bytes.size()) return std::nullopt;
            text = bytes.substr(0, *size);
            bytes.remove_prefix(*size);
        }
        pairs.insert_or_assign(std::move(pair[0]), std::move(pair[1]));
    }
    return bytes.empty() ? std::optional(std::move(pairs)) : std::nullopt;
}

void read_tags(const TextPairs& tags, cql::Table& table) {
    for (const auto& [tag, value] : tags) {
        if (tag == "system:synchronous_view_updates") {
            table.options["synchronous_updates"] = value == "true" ? "true" : "false";
        } else if (tag == "system:ttl_attribute") {
            table.row_ttl_column = value;
        } else {
            table.unknown.push_back("the tag " + tag);
        }
    }
}

/// Leaves `number` as it is if the text is none.
void read_number(std::string_view text, std::int64_t& number) {
    std::from_chars(text.data(), text.data() + text.size(), number);
}

/// Returns false for an extension that no statement can set.
bool read_extension(const std::string& name, std::string_view bytes, cql::Table& table) {
    if (name == "paxos_grace_seconds") {
        const auto seconds = take_number(bytes);
        if (seconds) table.options[name] = std::to_string(*seconds);
        return seconds.has_value();
    }
    auto pairs = decode_pairs(bytes);
    if (!pairs) return false;
    if (name == "scylla_tags") {
        read_tags(*pairs, table);
        return true;
    }
    // ScyllaDB takes an extension as an option of its name.
    if (pairs->empty()) return true;
    table.options[name] = pairs_literal(*pairs);
    if (name == "cdc") table.has_cdc_log = (*pairs)["enabled"] == "true";
    if (name == "tombstone_gc") table.tombstone_gc = (*pairs)["mode"];
    read_number((*pairs)["propagation_delay_in_seconds"], table.propagation_delay);
    read_number((*pairs)["max_reads_per_second"], table.max_reads_per_second);
    return true;
}

void read_extensions(const cql::DataType& type, cql::CellView cell, cql::Table& table) {
    if (!cell.has_value()) return;
    cql::Elements elements(type, cell.bytes());
    std::string name;
    for (cql::Element element;;) {
        const auto more = elements.next(element);
        if (!more) table.unknown.emplace_back("an unreadable table extension");
        if (!more || !more.value()) return;
        const auto bytes = element.value.has_value() ? text_of(element.value.bytes()) : std::string_view();
        if (element.index % 2 == 0) {
            name = bytes;
        } else if (!read_extension(name, bytes, table)) {
            table.unknown.push_back("the extension " + name);
        }
    }
}

/// Columns that describe the table and are no options.
bool describes_table(std::string_view column) {
    constexpr auto kColumns = std::to_array<std::string_view>(
        {"keyspace_name", "table_name", "view_name", "id", "flags", "base_table_id", "base_table_name", "where_clause",
         "include_all_columns", "version", "partitioner", "committed_by_group0"});
    return std::ranges::find(kColumns, column) != kColumns.end();
}

/// Servers store these values for options that were never set, and other servers refuse the option.
bool is_unset(std::string_view option, std::string_view value) {
    if (option.ends_with("read_repair_chance")) return value == "0";
    if (option == "durable_writes") return value == "true";
    return (option == "cdc" || option == "in_memory") && value == "false";
}

/// Adds the option in this column. ScyllaDB's `configs` holds one in each entry.
void read_option(const cql::Row& row, const cql::Column& column, cql::OptionValues& options) {
    if (column.name != "configs") {
        auto value = option_literal(row, column);
        if (!value.empty() && !is_unset(column.name, value)) options[column.name] = std::move(value);
    } else if (const auto configs = row.text_map(column.name)) {
        for (const auto& [name, value] : *configs) {
            const bool is_number = !value.empty() && value.find_first_not_of("0123456789") == std::string::npos;
            options[name] = is_number || value == "true" || value == "false" ? value : cql::string_literal(value);
        }
    }
}

}  // namespace

void read_table_options(const cql::Rows& rows, const cql::Row& row, cql::Table& table) {
    for (const auto& column : rows.columns()) {
        if (describes_table(column.name)) continue;
        if (column.name == "extensions") {
            read_extensions(*column.type, row[column.name], table);
        } else if (auto value = option_literal(row, column); !value.empty()) {
            if (!is_unset(column.name, value)) table.options[column.name] = std::move(value);
        } else if (column.name == "compression") {
            // ScyllaDB stores no compression as an empty map. A CREATE without the option turns compression on.
            table.options[column.name] = "{'sstable_compression': ''}";
        }
    }
}

void read_scylla_table_options(const cql::Rows& rows, const cql::Row& row, cql::Table& table) {
    for (const auto& column : rows.columns()) {
        // The options of CDC are in `extensions`. This column is a remnant.
        if (!describes_table(column.name) && column.name != "cdc") read_option(row, column, table.options);
    }
}

Result<std::string> read_mask(const cql::Row& row) {
    TRY(const auto keyspace, row.text("function_keyspace"));
    TRY(const auto name, row.text("function_name"));
    TRY(const auto types, row.texts("function_argument_types"));
    TRY(auto arguments, row.texts("function_argument_values"));
    const auto flags_type = cql::list_of(cql::scalar(cql::TypeKind::boolean));
    const auto flags = row["function_argument_nulls"];
    cql::Elements nulls(*flags_type, flags.has_value() ? flags.bytes() : BytesView());
    for (std::size_t i = 0; i < std::min(types.size(), arguments.size()); ++i) {
        cql::Element flag;
        TRY(const bool has_flag, nulls.next(flag));
        const auto type = cql::parse_type(types[i], keyspace, [](std::string_view, std::string_view udt) {
            return Result<cql::TypePtr>(fail(Errc::not_found, std::string(udt)));
        });
        if (has_flag && cql::to_text(*flags_type->elements[0], flag.value) == "true") {
            arguments[i] = "null";
        } else if (types[i] == "blob") {
            arguments[i] = "0x" + arguments[i];
        } else if (type) {
            // Cassandra stores a value as plain text, so strings and times lack their quotes.
            const auto value = cql::from_text(*type.value(), arguments[i]);
            if (!value) continue;
            TRY(arguments[i], cql::to_literal(*type.value(), BytesView(value.value())));
        }
    }
    const auto prefix = keyspace == "system" ? std::string() : cql::quote_identifier(keyspace) + ".";
    return fmt::format("{}{}({})", prefix, cql::quote_identifier(name), fmt::join(arguments, ", "));
}

std::string read_replication(const cql::Row& row) {
    // In replication_v2 each rack of a list has the key DATACENTER:INDEX. An empty list has the index -1.
    std::map<std::string, std::vector<std::string>> racks;
    if (const auto flat = row.text_map("replication_v2")) {
        for (const auto& [key, rack] : flat.value()) {
            const auto colon = key.find(':');
            if (colon != std::string::npos && !rack.empty())
                racks[key.substr(0, colon)].push_back(cql::string_literal(rack));
        }
    }
    std::vector<std::string> entries;
    if (const auto pairs = row.text_map("replication")) {
        for (const auto& [key, value] : pairs.value()) {
            const auto list = racks.find(key);
            const auto written =
                list == racks.end() ? cql::string_literal(value) : fmt::format("[{}]", fmt::join(list->second, ", "));
            entries.push_back(cql::string_literal(key) + ": " + written);
        }
    }
    return fmt::format("{{{}}}", fmt::join(entries, ", "));
}

std::int64_t count_replicas(const cql::Row& row) {
    std::int64_t total = 0;
    if (const auto pairs = row.text_map("replication")) {
        for (const auto& [datacenter, factor] : pairs.value()) {
            std::int64_t count = 0;
            read_number(factor, count);
            total += count;
        }
    }
    return total;
}

void read_keyspace_options(const cql::Rows& rows, const cql::Row& row, cql::OptionValues& options) {
    for (const auto& column : rows.columns()) {
        if (!cql::is_among(column.name, {"keyspace_name", "replication", "replication_v2", "next_replication",
                                         "initial_tablets", "storage_type", "storage_options", "consistency"}))
            read_option(row, column, options);
    }
    if (const auto initial = row.int32("initial_tablets")) {
        options["tablets"] = initial.value() == 0 ? std::string("{'enabled': true}")
                                                  : fmt::format("{{'enabled': true, 'initial': {}}}", initial.value());
    }
    if (const auto type = row.text("storage_type"); type && type.value() != "LOCAL") {
        auto stored = row.text_map("storage_options");
        auto pairs = stored ? std::move(stored).value() : TextPairs();
        pairs["type"] = type.value();
        options["storage"] = pairs_literal(pairs);
    }
    if (const auto level = row.text("consistency"); level && level.value() != "eventual")
        options["consistency"] = cql::string_literal(level.value());
}

}  // namespace penumbra::cluster
