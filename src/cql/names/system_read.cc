#include "cql/names/system_read.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <map>

#include <fmt/format.h>

#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/names/renamed_text.h"
#include "cql/protocol/cursor.h"
#include "cql/schema/schema.h"
#include "cql/select/expression.h"
#include "cql/select/memory_table.h"
#include "cql/types/text.h"

namespace penumbra::cql {

namespace {

constexpr std::string_view kKeyspaceName = "keyspace_name";
constexpr std::string_view kResource = "resource";

/// System tables outside system_schema whose rows each belong to a keyspace, in Cassandra or ScyllaDB.
constexpr auto kTablesByKeyspace = std::to_array<std::string_view>({"available_ranges_v2",
                                                                    "built_views",
                                                                    "cdc_streams",
                                                                    "cdc_timestamps",
                                                                    "compaction_history",
                                                                    "large_cells",
                                                                    "large_partitions",
                                                                    "large_rows",
                                                                    "repair_history",
                                                                    "scylla_views_builds_in_progress",
                                                                    "size_estimates",
                                                                    "sstable_activity",
                                                                    "sstable_activity_v2",
                                                                    "table_estimates",
                                                                    "tablets",
                                                                    "token_ring",
                                                                    "view_build_status",
                                                                    "view_build_status_v2",
                                                                    "view_builds_in_progress",
                                                                    "views_builds_in_progress"});
/// Their text may quote a statement.
constexpr auto kProseColumns =
    std::to_array<std::string_view>({"activity", "function_keyspace", "parameters", "query_string", "task"});

bool holds_name(std::string_view column, std::string_view key) {
    return !column.empty() && (column == key || column == kKeyspaceName || column == "logged_keyspace");
}

bool mentions_name(const Term& term, std::string_view key) {
    return (term.is(TermKind::column) && holds_name(term.text, key)) ||
           std::ranges::any_of(term.elements, [key](const Term& inner) { return mentions_name(inner, key); });
}

bool calls_user_function(const Statement& statement, const Term& term) {
    return std::ranges::any_of(statement.volatiles, [&term](const Volatile& one) {
        return one.kind == VolatileKind::user_function && term.range.begin <= one.range.begin &&
               one.range.begin < term.range.end;
    });
}

/// A server names such a cast with the keyspace, also if the statement does not.
bool may_cast_to_user_type(const Term& term) {
    return (term.is(TermKind::cast) && !scalar_kind(lowercase_of(term.text))) ||
           std::ranges::any_of(term.elements, may_cast_to_user_type);
}

/// Whether the keyspace is the table's whole partition key, so that a server can group by it.
bool is_partitioned_by_keyspace(const ObjectName& table, std::string_view keyspace) {
    constexpr auto kTables =
        std::to_array<std::string_view>({"IndexInfo", "built_views", "size_estimates", "table_estimates"});
    return (table.qualified() ? table.keyspace : keyspace) == "system_schema" ||
           std::ranges::contains(kTables, table.name);
}

std::optional<std::string> renamed_value(std::string_view column, std::string_view value, const Renaming& names) {
    if (column == kResource) return renamed_resource(value, names);
    return std::optional<std::string>(names(value));
}

/// A list or a map of texts, with `rename` applied to each. Bytes that are neither stay.
template <class Rename>
std::string renamed_elements(std::string_view collection, Rename rename) {
    Cursor in(bytes_of(collection), 0);
    Bytes out;
    Writer writer(out);
    writer.i32(in.i32());
    while (!in.done()) write_long_string(writer, rename(text_of(in.bytes().bytes())));
    return std::string(in.ok() ? text_of(out) : collection);
}

struct JsonMember {
    std::string_view key;    ///< without its quotes, and with its escapes
    std::string_view value;  ///< as JSON
};

/// The members of a row of SELECT JSON. Servers write it as `{"key": value, "key": value}`.
std::vector<JsonMember> members_of(std::string_view json) {
    std::vector<JsonMember> members;
    std::size_t begin = 1, colon = 0;
    int depth = 0;
    bool is_in_string = false;
    for (std::size_t at = 0; at < json.size(); ++at) {
        const char c = json[at];
        if (c == '\\') ++at;
        if (c == '"') is_in_string = !is_in_string;
        if (is_in_string) continue;
        if (c == '{' || c == '[') ++depth;
        if (c == ':' && depth == 1) colon = at;
        if ((c == ',' || c == '}') && depth == 1 && colon >= begin + 2 && at >= colon + 2) {
            members.push_back({json.substr(begin + 1, colon - begin - 2), json.substr(colon + 2, at - colon - 2)});
            begin = at + 2;
        }
        if (c == '}' || c == ']') --depth;
    }
    return members;
}

/// A key that has upper case stands in quotes of its own.
std::string renamed_json_key(std::string_view key, const Renaming& names) {
    constexpr std::string_view kQuote = "\\\"";
    const bool is_quoted = key.size() > 4 && key.starts_with(kQuote) && key.ends_with(kQuote);
    const auto bare = is_quoted ? key.substr(2, key.size() - 4) : key;
    const auto renamed = bare.contains('(') ? renamed_expression(bare, names) : std::string(bare);
    if (renamed == bare) return std::string(key);
    return renamed == lowercase_of(renamed) ? renamed : fmt::format("{0}{1}{0}", kQuote, renamed);
}

std::optional<std::string> shown_description(std::string_view column, std::string_view value, const Renaming& names) {
    if (column == kKeyspaceName) {
        const bool is_quoted = value.size() > 1 && value.starts_with('"');
        const auto name = is_quoted ? value.substr(1, value.size() - 2) : value;
        if (!names.changes(name)) return std::string(value);
        const auto renamed = names(name);
        return renamed ? std::optional(identifier(*renamed)) : std::nullopt;
    }
    if (column != "create_statement") return std::string(value);
    // A server describes what cannot be created, such as a CDC log, in a comment.
    const auto statement = parse(value);
    if (statement.kind == StatementKind::unknown) return renamed_prose(value, names);
    const auto renamed = renamed_statement(statement, names);
    if (renamed) return renamed.value();
    return renamed.error().code == Errc::not_found ? std::nullopt : std::optional(renamed_prose(value, names));
}

auto refuse_read(std::string_view what) {
    return fail(Errc::unsupported, fmt::format("Penumbra cannot apply map-keyspace to {} of a system table. Select "
                                               "plain columns, and name keyspaces with = or IN",
                                               what));
}

}  // namespace

bool has_names_in_rows(const Statement& statement, std::string_view keyspace) {
    if (statement.kind == StatementKind::describe || statement.kind == StatementKind::list) return true;
    if (statement.kind != StatementKind::select) return false;
    const auto has_qualified_key = [&statement](const Selector& one) {
        return one.alias.empty() &&
               (calls_user_function(statement, one.expression) || may_cast_to_user_type(one.expression));
    };
    return is_system_keyspace(statement.table.qualified() ? statement.table.keyspace : keyspace) ||
           (statement.select_json && std::ranges::any_of(statement.selectors, has_qualified_key));
}

std::string_view keyspace_column(const ObjectName& table, std::string_view keyspace) {
    if (table.qualified()) keyspace = table.keyspace;
    if (!is_system_keyspace(keyspace)) return {};
    if (table.name == "IndexInfo") return "table_name";
    if (table.name == "role_permissions" || table.name == "resource_role_permissons_index") return kResource;
    const bool has_key = keyspace == "system_schema" || std::ranges::count(kTablesByKeyspace, table.name) > 0;
    return has_key ? kKeyspaceName : std::string_view();
}

/// Collects the changes of a SELECT's text and of its bound values.
class SystemRead::RequestEdit {
  public:
    RequestEdit(const ParametersView& parameters, const Renaming& names, bool has_values)
        : parameters_(parameters), names_(names), has_values_(has_values) {}

    void ask_for_one_page() {
        if (parameters_.page_size) splices_[parameters_.paging_state_at - 4] = {4, int_bytes(-1)};
    }

    void put(TextRange range, std::string text) { texts_[range.begin] = {range, std::move(text)}; }

    Status rename(const Restriction& restriction) {
        const auto& term = restriction.value;
        if (restriction.subject != Restriction::Subject::column ||
            (restriction.op != Operator::eq && restriction.op != Operator::in))
            return refuse_read("this restriction");
        if (!term.is(TermKind::in_values)) return rename(restriction.column, term, restriction.op == Operator::in);
        for (const auto& one : term.elements) {
            TRY(rename(restriction.column, one, false));
        }
        return ok();
    }

    /// Asks for all rows in one page, since no count could pass from one page to the next. Returns the former limit.
    std::optional<std::int32_t> lift(const Term& limit) {
        constexpr auto kNoLimit = std::numeric_limits<std::int32_t>::max();
        const auto bound = limit.is_marker() ? value_of(limit, "[limit]") : std::nullopt;
        std::int32_t count = 0;
        if (limit.is(TermKind::integer))
            std::from_chars(limit.text.data(), limit.text.data() + limit.text.size(), count);
        if (bound && bound->value.bytes().size() == sizeof count)
            count = load_be<std::int32_t>(bound->value.bytes().data());
        if (count <= 0) return std::nullopt;  // there is none, or the server refuses it
        if (bound) {
            put(*bound, text_of(int_bytes(kNoLimit)));
        } else {
            put(limit.range, std::to_string(kNoLimit));
        }
        ask_for_one_page();
        return count;
    }

    std::string apply(std::string_view text, FrameEdit& edit) const {
        for (const auto& [at, splice] : splices_) edit.splice(at, splice.first, splice.second);
        std::vector<Replacement> replacements;
        replacements.reserve(texts_.size());
        for (const auto& [at, one] : texts_) replacements.push_back({one.first, one.second});
        return replace(text, replacements);
    }

  private:
    static Bytes int_bytes(std::int32_t number) {
        Bytes bytes;
        Writer(bytes).i32(number);
        return bytes;
    }

    std::optional<BoundValue> value_of(const Term& marker, std::string_view default_name) const {
        const auto& values = parameters_.values;
        return values.named() ? values.by_name(marker.text.empty() ? default_name : marker.text)
                              : values.nth(marker.marker);
    }

    void put(const BoundValue& bound, std::string_view value) {
        const auto size = static_cast<std::uint32_t>(4 + bound.value.bytes().size());
        Bytes bytes;
        Writer out(bytes);
        write_long_string(out, value);
        splices_[bound.at + bound.size - size] = {size, std::move(bytes)};
    }

    Status rename(std::string_view column, const Term& term, bool is_list) {
        // No keyspace is called "-", so a name that the target does not have finds no row.
        const auto there = [&](std::string_view value) { return renamed_value(column, value, names_).value_or("-"); };
        if (term.is(TermKind::string)) {
            put(term.range, string_literal(there(term.text)));
            return ok();
        }
        if (term.is_marker() && !has_values_) return ok();
        const auto bound = term.is_marker() ? value_of(term, column) : std::nullopt;
        if (!bound) return refuse_read("this restriction");
        const auto value = text_of(bound->value.bytes());
        if (bound->value.has_value()) put(*bound, is_list ? renamed_elements(value, there) : there(value));
        return ok();
    }

    const ParametersView& parameters_;
    const Renaming& names_;
    const bool has_values_;
    std::map<std::uint32_t, std::pair<TextRange, std::string>> texts_;
    std::map<std::uint32_t, std::pair<std::uint32_t, Bytes>> splices_;  ///< by offset: the bytes removed, and inserted
};

Result<SystemRead> SystemRead::begin(const Statement& statement, std::string_view keyspace,
                                     const ParametersView& parameters, const Renaming& to_target, FrameEdit& edit,
                                     std::string& text) {
    SystemRead read;
    RequestEdit request(parameters, to_target, true);
    read.is_describe_ = statement.kind == StatementKind::describe;
    if (statement.kind == StatementKind::list) read.key_ = kResource;
    TRY(read.edit_select(statement, keyspace, request));
    read.skips_metadata_ = parameters.has(query_flag::kSkipMetadata);
    edit.ask_for_metadata(parameters);
    text = request.apply(statement.text, edit);
    return read;
}

Status SystemRead::check(const Statement& statement, std::string_view keyspace, const Renaming& to_target) {
    const ParametersView none{};
    RequestEdit request(none, to_target, false);
    return SystemRead().edit_select(statement, keyspace, request);
}

Status SystemRead::edit_select(const Statement& select, std::string_view keyspace, RequestEdit& request) {
    if (select.kind != StatementKind::select) return ok();
    is_json_ = select.select_json;
    is_of_application_ = !is_system_keyspace(select.table.qualified() ? select.table.keyspace : keyspace);
    if (is_of_application_) return ok();
    key_ = keyspace_column(select.table, keyspace);
    if (!select.complete && !key_.empty())
        return fail(Errc::malformed, "Penumbra cannot parse this SELECT, so it cannot apply map-keyspace to it");
    bool may_meet_hidden = !key_.empty();
    const auto is_name = [this](std::string_view column) { return holds_name(column, key_); };
    for (const auto& restriction : select.where) {
        if (!is_name(restriction.column) && std::ranges::none_of(restriction.columns, is_name)) continue;
        TRY(request.rename(restriction));
        may_meet_hidden &= restriction.column != key_;
    }
    if (!select.complete) return ok();
    if (select.aggregates && may_meet_hidden) {
        if (!is_partitioned_by_keyspace(select.table, keyspace)) return refuse_read("an aggregate over all keyspaces");
        if (select.group_by.empty()) {
            TRY(group_by_keyspace(select, request));
        }
    }
    TRY(choose_columns(select, may_meet_hidden, request));
    // The rows of one table, such as its many tablets, are hidden together or not at all.
    const auto* table = select.restriction_on("table_id");
    if (may_meet_hidden && !(table && table->op == Operator::eq)) limit_ = request.lift(select.limit);
    return ok();
}

/// The server aggregates each keyspace alone, and merged() combines those that are not hidden.
Status SystemRead::group_by_keyspace(const Statement& select, RequestEdit& request) {
    if (select.select_json || select.per_partition_limit) return refuse_read("this aggregate");
    for (const auto& [expression, alias] : select.selectors) {
        const auto name = lowercase_of(expression.text);
        if (aggregates_of(expression).empty()) {
            merges_.emplace_back();
        } else if (!is_aggregate(expression) || name == "avg") {
            return refuse_read("this aggregate");
        } else {
            merges_.emplace_back(name == "min" ? "min" : name == "max" ? "max" : "sum");
        }
    }
    const auto end = select.where.empty() ? select.table.range.end : select.where.back().range.end;
    request.put({end, end}, fmt::format(" GROUP BY {}", key_));
    request.ask_for_one_page();
    return ok();
}

Status SystemRead::choose_columns(const Statement& select, bool may_meet_hidden, RequestEdit& request) {
    bool has_key = false;
    for (const auto& [expression, alias] : select.selectors) {
        if (expression.is(TermKind::star)) return ok();
        const auto function = is_aggregate(expression) ? lowercase_of(expression.text) : std::string();
        const bool is_of_column = expression.elements.size() == 1 && expression.elements[0].is(TermKind::column);
        // In a group of one keyspace, the least name is that name.
        const bool is_extreme = (function == "min" || function == "max") && is_of_column && may_meet_hidden &&
                                expression.elements[0].text == key_;
        const auto column = expression.is(TermKind::column) ? expression.text : is_extreme ? key_ : std::string_view();
        const bool computes_on_name =
            column.empty() && mentions_name(expression, key_) && !(function == "count" && is_of_column);
        // A user's function may be an aggregate.
        if (computes_on_name || (may_meet_hidden && calls_user_function(select, expression)))
            return refuse_read("this selector");
        has_key |= column == key_;
        selected_.emplace_back(column);
    }
    if (!may_meet_hidden || has_key) return ok();
    const auto first = select.selectors.front().expression.range.begin;
    request.put({first, first}, fmt::format("{}, ", key_));
    selected_.emplace(selected_.begin(), key_);
    has_added_key_ = true;
    return ok();
}

std::optional<std::string> SystemRead::shown_json(std::string_view json, const Renaming& to_source) const {
    const auto members = members_of(json);
    std::string out = "{";
    for (std::size_t i = 0; i < members.size(); ++i) {
        const auto& [key, value] = members[i];
        const auto name = i < selected_.size() ? std::string_view(selected_[i]) : key;
        std::string shown_value(value);
        if (!is_of_application_ && holds_name(name, key_) && value.starts_with('"')) {
            const auto renamed = renamed_value(name, value.substr(1, value.size() - 2), to_source);
            if (!renamed) return std::nullopt;
            shown_value = fmt::format("\"{}\"", *renamed);
        }
        if (i == 0 && has_added_key_) continue;
        out += fmt::format("{}\"{}\": {}", out.size() > 1 ? ", " : "", renamed_json_key(key, to_source), shown_value);
    }
    return out + '}';
}

Result<std::vector<Cell>> SystemRead::merged(const std::vector<std::vector<Cell>>& groups,
                                             std::span<const ColumnSpec> columns) const {
    std::vector<Cell> row;
    for (std::size_t i = 0; i < merges_.size(); ++i) {
        std::vector<Cell> values;
        values.reserve(groups.size());
        for (const auto& group : groups) values.push_back(group[i]);
        if (merges_[i].empty()) {
            row.push_back(values.empty() ? Cell() : values.front());
            continue;
        }
        TRY(auto result, aggregate(merges_[i], columns[i].type, values));
        row.push_back(std::move(result.value));
    }
    return row;
}

std::optional<std::string> SystemRead::shown(const ColumnSpec& column, std::string_view name, std::string_view value,
                                             const Renaming& to_source) const {
    if (is_json_) return shown_json(value, to_source);
    const auto& type = *column.type;
    const auto prose = [&to_source](std::string_view text) { return renamed_prose(text, to_source); };
    const bool is_prose =
        std::ranges::count(kProseColumns, name) > 0 || (name == "comment" && value.starts_with("CDC log for "));
    if (is_prose && type.kind == TypeKind::map && type.elements[0]->is_text() && type.elements[1]->is_text())
        return renamed_elements(value, prose);
    if (!type.is_text()) return std::string(value);
    if (is_describe_) return shown_description(name, value, to_source);
    if (holds_name(name, key_)) return renamed_value(name, value, to_source);
    return is_prose ? prose(value) : std::string(value);
}

Status SystemRead::answer(const FrameView& frame, const Renaming& to_source, Bytes& out) const {
    TRY(const auto prefix, read_response_prefix(frame));
    TRY(const auto rows, decode_rows(frame));
    auto metadata = rows.metadata;
    auto& columns = metadata.columns;
    const bool has_own_names = selected_.empty() || is_json_;
    if (columns.size() != rows.column_count() || (!has_own_names && selected_.size() != columns.size()))
        return fail(Errc::malformed, "the rows of a system table have other columns than their SELECT");
    const std::size_t first = has_added_key_ && !is_json_ ? 1 : 0;
    std::vector<std::vector<Cell>> kept;
    rows.for_each([&](std::span<const CellView> row) {
        // DESCRIBE has the columns keyspace_name, type and name. The name of a keyspace repeats the first.
        const bool is_of_keyspace = is_describe_ && row.size() > 2 && text_of(row[1].bytes()) == "keyspace";
        std::vector<Cell> values;
        for (std::size_t i = 0; i < row.size(); ++i) {
            const auto name = is_of_keyspace && i == 2 ? kKeyspaceName
                              : has_own_names          ? columns[i].name
                                                       : std::string_view(selected_[i]);
            const auto value = shown(columns[i], name, text_of(row[i].bytes()), to_source);
            if (!value) return;
            if (i >= first) values.push_back(owned(row[i].has_value() ? CellView(bytes_of(*value)) : row[i]));
        }
        kept.push_back(std::move(values));
    });
    columns.erase(columns.begin(), columns.begin() + static_cast<std::ptrdiff_t>(first));
    metadata.column_count = static_cast<std::int32_t>(columns.size());
    if (!merges_.empty()) {
        if (metadata.paging_state) return fail(Errc::malformed, "an aggregate of a system table has several pages");
        TRY(auto row, merged(kept, columns));
        kept.assign(1, row);
    }
    const auto count = std::min(static_cast<std::int32_t>(kept.size()), limit_.value_or(INT32_MAX));
    Bytes cells;
    Writer writer(cells);
    for (const auto& row : std::span(kept).first(static_cast<std::size_t>(count))) {
        for (const auto& value : row) write_value(writer, value ? CellView(BytesView(*value)) : CellView::null());
    }
    if (skips_metadata_) metadata.flags |= metadata_flag::kNoMetadata;
    const ResponseHead head{.version = frame.version(),
                            .stream = frame.header.stream,
                            .tracing_id = prefix.tracing_id,
                            .warnings = prefix.warnings.to_vector(),
                            .payload = prefix.payload.to_vector()};
    encode_rows(out, head, RowsView(std::move(metadata), count, cells));
    return ok();
}

}  // namespace penumbra::cql
