#include "null_server/answers.h"

#include <algorithm>
#include <vector>

#include "cql/language/parser.h"
#include "cql/types/type.h"

namespace penumbra::bench {

namespace {

/// Ids begin with this, and then a letter for the answer; that of a page has the bounds of its range behind it.
constexpr std::string_view kIdMark = "null";
constexpr char kReads = 'r';
constexpr char kWrites = 'w';
constexpr char kPages = 'p';

constexpr std::string_view kResultColumn = "value";

bool begins_with_word(std::string_view text, std::string_view lower) {
    if (text.size() <= lower.size()) return false;
    for (std::size_t i = 0; i < lower.size(); ++i) {
        if ((text[i] | 0x20) != lower[i]) return false;
    }
    return (text[lower.size()] | 0x20) < 'a' || (text[lower.size()] | 0x20) > 'z';
}

/// The column whose value each bind marker is, as far as the text says; empty names otherwise.
std::vector<std::string_view> marker_columns(const cql::Statement& statement) {
    std::vector<std::string_view> columns(statement.marker_count);
    const auto note = [&](const cql::Term& value, std::string_view column) {
        if (value.is_marker() && value.marker < columns.size()) columns[value.marker] = column;
    };
    for (const auto& part : statement.parts()) {
        for (const auto& assignment : part.assignments) note(assignment.value, assignment.column);
        for (const auto& restriction : part.where) note(restriction.value, restriction.column);
    }
    return columns;
}

}  // namespace

Answers::Answers(const TenantTable& table, std::size_t value_size, const SmallRows* small_rows)
    : table_(table), small_rows_(small_rows) {
    Bytes value(value_size);
    // No run of equal bytes, so that compression has work to do and little to gain.
    std::uint32_t state = 1;
    for (auto& byte : value) {
        state = state * 1664525 + 1013904223;
        byte = static_cast<Byte>(state >> 24);
    }
    cql::RowsBuilder row(table.keyspace, table.name);
    row.add_column(std::string(kResultColumn), cql::scalar(cql::TypeKind::blob));
    row.add(cql::CellView(value));
    for (const auto version : cql::kAllVersions) {
        cql::ResponseHead head;
        head.version = version;
        cql::encode_rows(rows_[index(version)][0], head, row.view(false));
        cql::encode_rows(rows_[index(version)][1], head, row.view(true));
        cql::encode_void(applied_[index(version)], head);
    }
}

cql::RowsMetadata Answers::result_columns() const {
    cql::RowsMetadata columns;
    columns.flags = cql::metadata_flag::kGlobalTable;
    columns.column_count = 1;
    columns.global = {table_.keyspace, table_.name};
    columns.columns.push_back({table_.keyspace, table_.name, kResultColumn, cql::scalar(cql::TypeKind::blob)});
    return columns;
}

void Answers::prepare(Bytes& out, const cql::ResponseHead& head, std::string_view text) const {
    const bool reads = of_text(text) == Answer::rows;
    const auto scan = small_rows_ ? SmallRows::scan_of(text) : std::nullopt;
    const auto statement = cql::parse(text);
    const bool small = small_rows_ && statement.table.name == SmallRows::kTable;
    auto id = cql::md5({text});
    std::ranges::copy(kIdMark, id.begin());
    id[kIdMark.size()] = static_cast<Byte>(scan ? kPages : reads ? kReads : kWrites);
    if (scan) {
        id[kIdMark.size() + 1] = static_cast<Byte>(scan->from);
        id[kIdMark.size() + 2] = static_cast<Byte>(scan->to);
    }

    cql::PreparedResult prepared;
    prepared.id = id;
    const auto table = small ? SmallRows::kTable : std::string_view(table_.name);
    const auto result_id = cql::md5({table_.keyspace, table, reads ? kResultColumn : std::string_view()});
    if (head.version == cql::ProtocolVersion::v5) prepared.result_metadata_id = BytesView(result_id);
    const auto columns = marker_columns(statement);
    prepared.metadata.flags = columns.empty() ? 0 : cql::metadata_flag::kGlobalTable;
    prepared.metadata.column_count = static_cast<std::int32_t>(columns.size());
    prepared.metadata.global = {table_.keyspace, table};
    for (const auto column : columns) {
        const auto type = small ? SmallRows::type_of(column) : type_in_tenant_table(column);
        prepared.metadata.columns.push_back({table_.keyspace, table, column, cql::scalar(type)});
    }
    std::vector<std::uint16_t> key;
    const auto names = small ? std::vector<std::string>{"id"} : std::vector<std::string>{table_.tenant_column, "id"};
    for (const auto& name : names) {
        const auto found = std::ranges::find(columns, name);
        if (found != columns.end()) key.push_back(static_cast<std::uint16_t>(found - columns.begin()));
    }
    if (!scan && key.size() == names.size()) prepared.metadata.pk_indices = key;
    if (scan) {
        prepared.result_metadata = small_rows_->metadata(*scan);
    } else if (reads) {
        prepared.result_metadata = result_columns();
    }
    cql::encode_prepared(out, head, prepared);
}

cql::TypeKind Answers::type_in_tenant_table(std::string_view column) const {
    if (column == table_.tenant_column) return cql::TypeKind::uuid;
    return column == "id" ? cql::TypeKind::bigint : cql::TypeKind::blob;
}

std::optional<Answer> Answers::of_id(BytesView id) {
    if (id.size() != sizeof(cql::Md5) || !text_of(id).starts_with(kIdMark)) return std::nullopt;
    const auto letter = static_cast<char>(id[kIdMark.size()]);
    return letter == kReads ? Answer::rows : letter == kPages ? Answer::page : Answer::applied;
}

SmallRows::Scan Answers::scan_of_id(BytesView id) {
    return {id[kIdMark.size() + 1] != Byte{}, id[kIdMark.size() + 2] != Byte{}};
}

std::optional<Answer> Answers::of_text(std::string_view text) {
    const auto first = text.find_first_not_of(" \t\r\n");
    if (first == std::string_view::npos) return std::nullopt;
    text.remove_prefix(first);
    if (begins_with_word(text, "select")) return Answer::rows;
    for (const auto verb : {"insert", "update", "delete", "begin"}) {
        if (begins_with_word(text, verb)) return Answer::applied;
    }
    return std::nullopt;
}

}  // namespace penumbra::bench
