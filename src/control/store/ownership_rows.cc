#include "control/store/ownership_rows.h"

#include <algorithm>
#include <iterator>
#include <span>

#include <boost/describe/class.hpp>
#include <boost/json.hpp>
#include <fmt/format.h>

#include "control/store/records.h"
#include "control/store/row_json.h"

namespace penumbra::control {

namespace json = boost::json;

BOOST_DESCRIBE_STRUCT(StateIdentity, (),
                      (id, generation, serial, serials, is_restored, is_imposed, stopped, bypasses, missing))

namespace {

constexpr std::string_view kTableNotes = "notes/table:";
constexpr std::string_view kTargetObjectNotes = "notes/target_object:";

Rows ddl_rows(const std::vector<schema::OwedSchemaChange>& changes) {
    Rows rows;
    for (const auto& one : changes) {
        set_note(rows, fmt::format("{}{:020}", kDdlNotes, one.at),
                 encode_texts({std::string(routing::to_string(one.to)), std::string(to_string(one.state)),
                               one.statement, one.keyspace, one.error, to_string(one.primary_table),
                               to_string(one.other_table), one.creator}));
    }
    return rows;
}

Result<std::vector<schema::OwedSchemaChange>> ddl_in(const Rows& rows) {
    TRY(const auto notes, notes_below(rows, kDdlNotes));
    std::vector<schema::OwedSchemaChange> changes;
    for (const auto& [key, note] : notes) {
        TRY(const auto texts, decode_texts(note));
        const auto at = parse_number(key);
        if (texts.size() < 8 || !at)
            return fail(Errc::corrupt, fmt::format("state store: {}{} cannot be read", kDdlNotes, key));
        auto& change = changes.emplace_back();
        change.at = static_cast<std::int64_t>(*at);
        if (texts[0] == routing::to_string(routing::Side::source)) change.to = routing::Side::source;
        TRY(change.state, schema::parse_owed_state(texts[1]));
        change.statement = texts[2];
        change.keyspace = texts[3];
        change.error = texts[4];
        TRY(change.primary_table, cql::Uuid::parse(texts[5]));
        TRY(change.other_table, cql::Uuid::parse(texts[6]));
        change.creator = texts[7];
    }
    return changes;
}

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
    read_member(in, "hosts", record.hosts);
    read_member(in, "synced_until", record.synced_until);
    read_member(in, "replicas", record.replicas);
    if (in.as_object().contains("undurable")) read_member(in, "undurable", record.undurable);
    read_member(in, "inherited_ddl", record.inherited_ddl);
    read_member(in, "former_tenants", record.former_tenants);
    for (std::size_t side = 0; side < record.rings.size(); ++side) {
        const auto& ring = in.at("rings").at(side);
        record.rings[side] = {json::value_to<std::vector<std::string>>(ring.at("hosts")), ring.at("at").as_int64()};
    }
    for (const auto& one : in.at("removals").as_array()) {
        const auto text = [&one](std::size_t at) { return std::string(one.at(at).as_string()); };
        record.removals.push_back({{text(0), text(1)}, one.at(2).as_int64()});
    }
    if (in.as_object().contains("identity")) read_member(in, "identity", record.identity);
    return record;
}

RowChange service_note(const ServiceRecord& record) {
    if (record == ServiceRecord()) return note_change(kServiceNote, "");
    json::array unready;
    for (const auto& one : record.unready) {
        unready.push_back(json::object{{"keyspace", one.keyspace},
                                       {"table", one.table},
                                       {"rows", static_cast<int>(one.rows)},
                                       {"why", one.why},
                                       {"column", one.indexed_column}});
    }
    json::array rings;
    for (const auto& ring : record.rings)
        rings.push_back(json::object{{"hosts", json::value_from(ring.hosts)}, {"at", ring.changed_at}});
    json::array removals;
    for (const auto& [object, at] : record.removals) removals.push_back(json::array{object.keyspace, object.name, at});
    const json::object all{
        {"unready", std::move(unready)},
        {"unconfirmed", json::array(record.unconfirmed.begin(), record.unconfirmed.end())},
        {"identity", json::value_from(record.identity)},
        {"former_tenants", json::array(record.former_tenants.begin(), record.former_tenants.end())},
        {"restored", record.was_restored},
        {"default_rows", json::array(record.has_default_rows.begin(), record.has_default_rows.end())},
        {"hosts", json::value_from(record.hosts)},
        {"synced_until", json::value_from(record.synced_until)},
        {"replicas", json::value_from(record.replicas)},
        {"undurable", json::value_from(record.undurable)},
        {"rings", std::move(rings)},
        {"inherited_ddl", json::array(record.inherited_ddl.begin(), record.inherited_ddl.end())},
        {"removals", std::move(removals)},
        {"node_starts", json::value_from(record.node_starts)}};
    return note_change(kServiceNote, json::serialize(all));
}

}  // namespace

RowChange table_change(const TableName& name, const TableRecord& record) {
    const bool is_gone = record.identity[0].empty() && record.identity[1].empty();
    std::vector<std::string> texts{record.identity[0], record.identity[1], record.tenant_key};
    if (record.origin == TableRecord::Origin::foreign) texts.emplace_back("foreign");
    if (record.origin == TableRecord::Origin::contested) texts.emplace_back("contested");
    if (record.had_every_tenant) texts.emplace_back("had_every_tenant");
    return note_change(fmt::format("{}{}.{}", kTableNotes, name.first, name.second),
                       is_gone ? "" : encode_texts(texts));
}

Result<TableRecords> tables_in(const Rows& rows) {
    TRY(const auto notes, notes_below(rows, kTableNotes));
    TableRecords records;
    for (const auto& [name, note] : notes) {
        TRY(const auto texts, decode_texts(note));
        const auto dot = name.find('.');  // no keyspace has one in its name
        if (texts.size() < 3 || dot == std::string::npos)
            return fail(Errc::corrupt, fmt::format("state store: {}{} cannot be read", kTableNotes, name));
        auto& record = records[{name.substr(0, dot), name.substr(dot + 1)}];
        record = {{texts[0], texts[1]}, texts[2]};
        for (const auto& mark : std::span(texts).subspan(3)) {
            if (mark == "foreign") record.origin = TableRecord::Origin::foreign;
            if (mark == "contested") record.origin = TableRecord::Origin::contested;
            record.had_every_tenant |= mark == "had_every_tenant";
        }
    }
    return records;
}

RowChanges service_changes(const ServiceRecord& record, const Rows& stored) {
    const auto before = rows_with_prefix(stored, kDdlNotes);
    // The note comes first: a change that is gone must not be missing in `inherited_ddl`.
    RowChanges changes{service_note(record)};
    std::ranges::move(difference(before, ddl_rows(record.pending_ddl)), std::back_inserter(changes));
    Rows objects;
    for (const auto& [key, claim] : record.target_objects)
        set_note(objects, std::string(kTargetObjectNotes) + key, claim == ServiceRecord::Claim::own ? "own" : "alike");
    std::ranges::move(difference(rows_with_prefix(stored, kTargetObjectNotes), objects), std::back_inserter(changes));
    return changes;
}

Result<ServiceRecord> service_in(const Rows& rows) {
    TRY(const auto note, read_note(rows, kServiceNote));
    if (note.empty()) return ServiceRecord();
    try {
        auto record = service_from(json::parse(note));
        TRY(record.pending_ddl, ddl_in(rows));
        TRY(const auto objects, notes_below(rows, kTargetObjectNotes));
        for (const auto& [key, claim] : objects)
            record.target_objects[key] = claim == "own" ? ServiceRecord::Claim::own : ServiceRecord::Claim::alike;
        return record;
    } catch (const std::exception& error) {
        return fail(Errc::corrupt, fmt::format("state store: {} is damaged: {}", kServiceNote, error.what()));
    }
}

}  // namespace penumbra::control
