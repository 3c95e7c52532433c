#include "control/store/ownership_rows.h"

#include <boost/json.hpp>
#include <fmt/format.h>

#include "control/store/records.h"

namespace penumbra::control {

namespace json = boost::json;

namespace {

constexpr std::string_view kTableNotes = "notes/table:";
constexpr std::string_view kServiceNote = "notes/service";

ServiceRecord service_from(const json::value& in) {
    ServiceRecord record;
    for (const auto& one : in.at("unready").as_array()) {
        const auto text = [&one](const char* name) { return std::string(one.at(name).as_string()); };
        record.unready.push_back({text("keyspace"), text("table"),
                                  static_cast<routing::ClosedTable::Rows>(one.at("rows").to_number<int>()), text("why"),
                                  text("column")});
    }
    for (const auto& keyspace : in.at("unconfirmed").as_array()) record.unconfirmed.emplace(keyspace.as_string());
    record.was_restored = in.at("restored").as_bool();
    for (std::size_t side = 0; side < record.node_starts.size(); ++side) {
        record.has_default_rows[side] = in.at("default_rows").at(side).as_bool();
        for (const auto& node : in.at("node_starts").at(side).as_object())
            record.node_starts[side].emplace(std::string(node.key()), node.value().as_int64());
    }
    return record;
}

}  // namespace

RowChange table_change(const TableName& name, const TableRecord& record) {
    const bool is_gone = record.identity[0].empty() && record.identity[1].empty();
    return note_change(fmt::format("{}{}.{}", kTableNotes, name.first, name.second),
                       is_gone ? "" : encode_texts({record.identity[0], record.identity[1], record.tenant_key}));
}

Result<TableRecords> tables_in(const Rows& rows) {
    TableRecords records;
    for (auto row = rows.lower_bound(kTableNotes); row != rows.end() && row->first.starts_with(kTableNotes); ++row) {
        TRY(const auto note, read_note(rows, row->first));
        TRY(const auto texts, decode_texts(note));
        const auto name = row->first.substr(kTableNotes.size());
        const auto dot = name.find('.');  // no keyspace has one in its name
        if (texts.size() < 3 || dot == std::string::npos)
            return fail(Errc::corrupt, fmt::format("state store: {} cannot be read", row->first));
        records[{name.substr(0, dot), name.substr(dot + 1)}] = {{texts[0], texts[1]}, texts[2]};
    }
    return records;
}

RowChange service_change(const ServiceRecord& record) {
    if (record == ServiceRecord()) return note_change(kServiceNote, "");
    json::array unready;
    for (const auto& one : record.unready) {
        unready.push_back(json::object{{"keyspace", one.keyspace},
                                       {"table", one.table},
                                       {"rows", static_cast<int>(one.rows)},
                                       {"why", one.why},
                                       {"column", one.indexed_column}});
    }
    json::array starts;
    for (const auto& nodes : record.node_starts) starts.push_back(json::object(nodes.begin(), nodes.end()));
    const json::object all{
        {"unready", std::move(unready)},
        {"unconfirmed", json::array(record.unconfirmed.begin(), record.unconfirmed.end())},
        {"restored", record.was_restored},
        {"default_rows", json::array(record.has_default_rows.begin(), record.has_default_rows.end())},
        {"node_starts", std::move(starts)}};
    return note_change(kServiceNote, json::serialize(all));
}

Result<ServiceRecord> service_in(const Rows& rows) {
    TRY(const auto note, read_note(rows, kServiceNote));
    if (note.empty()) return ServiceRecord();
    try {
        return service_from(json::parse(note));
    } catch (const std::exception& error) {
        return fail(Errc::corrupt, fmt::format("state store: {} is damaged: {}", kServiceNote, error.what()));
    }
}

}  // namespace penumbra::control
