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

std::optional<std::string> shown_json(std::string_view json, std::string_view key, const Renaming& names) {
    const auto member = fmt::format("\"{}\": \"", key);
    const auto found = json.find(member);
    if (found == std::string_view::npos) return std::string(json);
    const auto begin = found + member.size();
    const auto end = std::min(json.find('"', begin), json.size());
    const auto value = renamed_value(key, json.substr(begin, end - begin), names);
    if (!value) return std::nullopt;
    return fmt::format("{}{}{}", json.substr(0, begin), *value, json.substr(end));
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

bool is_system_read(const Statement& statement, std::string_view keyspace) {
    if (statement.kind == StatementKind::describe || statement.kind == StatementKind::list) return true;
    return statement.kind == StatementKind::select &&
           is_system_keyspace(statement.table.qualified() ? statement.table.keyspace : keyspace);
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
    RequestEdit(const ParametersView& parameters, const Renaming& names) : parameters_(parameters), names_(names) {}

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
        if (parameters_.page_size) splices_[parameters_.paging_state_at - 4] = {4, int_bytes(-1)};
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
        const auto bound = term.is_marker() ? value_of(term, column) : std::nullopt;
        if (!bound) return refuse_read("this restriction");
        const auto value = text_of(bound->value.bytes());
        if (bound->value.has_value()) put(*bound, is_list ? renamed_elements(value, there) : there(value));
        return ok();
    }

    const ParametersView& parameters_;
    const Renaming& names_;
    std::map<std::uint32_t, std::pair<TextRange, std::string>> texts_;
    std::map<std::uint32_t, std::pair<std::uint32_t, Bytes>> splices_;  ///< by offset: the bytes removed, and inserted
};

Result<SystemRead> SystemRead::begin(const Statement& statement, std::string_view keyspace,
                                     const ParametersView& parameters, const Renaming& to_target, FrameEdit& edit,
                                     std::string& text) {
    SystemRead read;
    RequestEdit request(parameters, to_target);
    read.is_describe_ = statement.kind == StatementKind::describe;
    if (statement.kind == StatementKind::list) read.key_ = kResource;
    if (statement.kind == StatementKind::select) {
        read.key_ = keyspace_column(statement.table, keyspace);
        if (!statement.complete && !read.key_.empty())
            return fail(Errc::malformed, "Penumbra cannot parse this SELECT, so it cannot apply map-keyspace to it");
        bool may_meet_hidden = !read.key_.empty();
        const auto is_name = [&read](std::string_view column) { return holds_name(column, read.key_); };
        for (const auto& restriction : statement.where) {
            if (!is_name(restriction.column) && std::ranges::none_of(restriction.columns, is_name)) continue;
            TRY(request.rename(restriction));
            may_meet_hidden &= restriction.column != read.key_;
        }
        if (statement.complete) {
            TRY(read.choose_columns(statement, may_meet_hidden, request));
        }
        // The rows of one table, such as its many tablets, are hidden together or not at all.
        const auto* table = statement.restriction_on("table_id");
        if (may_meet_hidden && !(table && table->op == Operator::eq)) read.limit_ = request.lift(statement.limit);
    }
    read.skips_metadata_ = parameters.has(query_flag::kSkipMetadata);
    edit.ask_for_metadata(parameters);
    text = request.apply(statement.text, edit);
    return read;
}

Status SystemRead::choose_columns(const Statement& select, bool may_meet_hidden, RequestEdit& request) {
    bool has_key = false;
    for (const auto& [expression, alias] : select.selectors) {
        if (expression.is(TermKind::star)) return ok();
        const bool is_plain = expression.is(TermKind::column) && (!select.select_json || alias.empty());
        if (!is_plain && (may_meet_hidden || mentions_name(expression, key_))) return refuse_read("this selector");
        has_key |= is_plain && expression.text == key_;
        if (!select.select_json) selected_.emplace_back(is_plain ? expression.text : "");
    }
    if (!may_meet_hidden || has_key) return ok();
    if (select.select_json) return refuse_read("JSON without the keyspace");
    const auto first = select.selectors.front().expression.range.begin;
    request.put({first, first}, fmt::format("{}, ", key_));
    selected_.emplace(selected_.begin(), key_);
    has_added_key_ = true;
    return ok();
}

std::optional<std::string> SystemRead::shown(const ColumnSpec& column, std::string_view name, std::string_view value,
                                             const Renaming& to_source) const {
    const auto& type = *column.type;
    const auto prose = [&to_source](std::string_view text) { return renamed_prose(text, to_source); };
    const bool is_prose =
        std::ranges::count(kProseColumns, name) > 0 || (name == "comment" && value.starts_with("CDC log for "));
    if (is_prose && type.kind == TypeKind::map && type.elements[0]->is_text() && type.elements[1]->is_text())
        return renamed_elements(value, prose);
    if (!type.is_text()) return std::string(value);
    if (is_describe_) return shown_description(name, value, to_source);
    if (name == "[json]") return shown_json(value, key_.empty() ? kKeyspaceName : key_, to_source);
    if (holds_name(name, key_)) return renamed_value(name, value, to_source);
    return is_prose ? prose(value) : std::string(value);
}

Status SystemRead::answer(const FrameView& frame, const Renaming& to_source, Bytes& out) const {
    TRY(const auto prefix, read_response_prefix(frame));
    TRY(const auto rows, decode_rows(frame));
    auto metadata = rows.metadata;
    auto& columns = metadata.columns;
    if (columns.size() != rows.column_count() || (!selected_.empty() && selected_.size() != columns.size()))
        return fail(Errc::malformed, "the rows of a system table have other columns than their SELECT");
    const std::size_t first = has_added_key_ ? 1 : 0;
    Bytes cells;
    Writer writer(cells);
    std::int32_t count = 0;
    rows.for_each([&](std::span<const CellView> row) {
        if (count == limit_) return;
        const auto start = cells.size();
        // DESCRIBE has the columns keyspace_name, type and name. The name of a keyspace repeats the first.
        const bool is_of_keyspace = is_describe_ && row.size() > 2 && text_of(row[1].bytes()) == "keyspace";
        for (std::size_t i = 0; i < row.size(); ++i) {
            const auto name = is_of_keyspace && i == 2 ? kKeyspaceName
                              : selected_.empty()      ? columns[i].name
                                                       : std::string_view(selected_[i]);
            const auto value = shown(columns[i], name, text_of(row[i].bytes()), to_source);
            if (!value) return cells.resize(start);
            if (i >= first) write_value(writer, row[i].has_value() ? CellView(bytes_of(*value)) : row[i]);
        }
        ++count;
    });
    columns.erase(columns.begin(), columns.begin() + static_cast<std::ptrdiff_t>(first));
    metadata.column_count = static_cast<std::int32_t>(columns.size());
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
