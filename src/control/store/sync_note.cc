#include "control/store/sync_note.h"

#include <boost/json.hpp>
#include <fmt/format.h>

#include "base/capacities.h"
#include "base/enum_names.h"
#include "etcd/json_fields.h"

namespace penumbra::control {

namespace json = boost::json;

ENUM_NAMES(Doubt::Cause, unknown, shadow_lost, differs, unexplained, primary_lost, in_flight);

namespace {

using Cause = Doubt::Cause;

sync::Extent::TableName table_name_in(const json::value& in) {
    return {std::string(in.at(0).as_string()), std::string(in.at(1).as_string())};
}

/// Null for all rows. Otherwise each table is [KEYSPACE, TABLE, START, END, START, END, ...].
json::value encode_extent(const sync::Extent& extent) {
    if (extent.is_all()) return nullptr;
    json::array tables;
    for (const auto& [name, tokens] : extent.tables()) {
        json::array table{name.first, name.second};
        for (const auto& range : tokens.ranges()) table.insert(table.end(), {range.start.value(), range.end.value()});
        tables.push_back(std::move(table));
    }
    return tables;
}

/// A superset of the doubt's rows that fits into its share of the note.
json::value encode_rows_in_doubt(const Doubt& doubt, const Migration& migration) {
    constexpr std::size_t kNoteBytes = 512 << 10;  // A transaction of etcd has 1.5 MB.
    const auto& doubts = migration.sync.doubts;
    const auto share = kNoteBytes / static_cast<std::size_t>(doubts.end() - doubts.begin());
    const auto& sizes = capacities();
    auto ranges = migration.scope.all_tenants() ? sizes.stored_doubt_ranges : sizes.stored_tenant_doubt_ranges;
    for (;; ranges /= 2) {
        const auto extent = doubt.rows.widened(ranges);
        auto encoded = encode_extent(extent);
        if (json::serialize(encoded).size() > share) continue;
        if (extent != doubt.rows) count_exceeded(Capacity::stored_doubt_ranges);
        return encoded;
    }
}

sync::Extent decode_extent(const json::value& in) {
    if (in.is_null()) return sync::Extent::all();
    sync::Extent::Tables tables;
    for (const auto& table : in.as_array()) {
        auto& tokens = tables[table_name_in(table)];
        for (std::size_t at = 2; at < table.as_array().size(); at += 2)
            tokens.add({cql::Token(table.at(at).as_int64()), cql::Token(table.at(at + 1).as_int64())});
    }
    return sync::Extent(std::move(tables));
}

std::string bypass_member(routing::Side side) {
    return fmt::format("{}_bypass", routing::to_string(side));
}

Bypass decode_bypass(const json::value& in) {
    Bypass bypass{.is_connected = in.at("connected").as_bool()};
    for (const auto& client : in.at("clients").as_array()) {
        const auto part = [&client](std::size_t at) { return std::string(client.at(at).as_string()); };
        bypass.clients.insert({part(0), part(1), part(2)});
    }
    bypass.is_connected &= !bypass.clients.empty();
    return bypass;
}

json::object encode_record(const Migration& migration) {
    const auto& record = migration.sync;
    json::array doubts;
    for (const auto& doubt : record.doubts)
        doubts.push_back(json::object{{"cause", enum_name(doubt.cause)},
                                      {"why", doubt.why},
                                      {"rows", encode_rows_in_doubt(doubt, migration)},
                                      {"since", doubt.since},
                                      {"sample", doubt.is_sample},
                                      {"precedes_verify", doubt.precedes_verify},
                                      {"replicas", doubt.is_of_replicas},
                                      {"old_rows", doubt.is_of_old_rows},
                                      {"needs_operator", doubt.needs_operator},

                                      {"clients", doubt.is_of_clients}});
    json::object note{{"doubts", std::move(doubts)},
                      {"doubts_only", record.verifies_doubts_only},
                      {"proven_at", record.proven_at.value_or(-1)},
                      {"only_copy", record.has_only_copy},
                      {"partial", record.is_partial},
                      {"unconfirmed", record.is_unconfirmed},
                      {"rebuilt", record.is_rebuilt},
                      {"repaired", record.repair_has_run},
                      {"newer_values", record.has_newer_values},
                      {"uneven_replicas", record.has_uneven_replicas},
                      {"promoting", record.is_promoting},
                      {"cleaned_at", record.cleaned_at},
                      {"switched_at", record.switched_at.value_or(0)},
                      {"was_failover", record.was_failover},
                      {"writer_died_at", record.writer_died_at},
                      {"failed_over_at", record.failed_over_at.value_or(0)}};
    for (const auto side : routing::kSides) {
        const auto& bypass = record.bypass_of(side);
        json::array clients;
        for (const auto& [user, address, driver] : bypass.clients)
            clients.push_back(json::array{user, address, driver});
        if (!clients.empty())
            note[bypass_member(side)] =
                json::object{{"connected", bypass.is_connected}, {"clients", std::move(clients)}};
    }
    if (record.unread_replicas) note["unread_replicas"] = routing::to_string(*record.unread_replicas);
    if (record.is_verify_stopped) note["verify_stopped"] = true;
    if (const auto& found = record.divergence; found.total() > 0)
        note["divergence"] = json::array{found.only_on_shadow, found.only_on_primary, found.changed};
    if (const auto& unsafe = migration.unsafe_failover)
        note["unsafe_failover"] = json::object{{"at", unsafe->at}, {"why", unsafe->why}};
    if (migration.copies[0] != 0) note["copies"] = json::value_from(migration.copies);
    if (const auto& verify = record.full_verify) {
        json::array tables;
        for (const auto& [name, rows] : verify->largest_tables)
            tables.push_back(json::array{name.first, name.second, rows});
        note["full_verify"] = json::object{{"started_at", verify->started_at},
                                           {"finished_at", verify->finished_at},
                                           {"rows", verify->rows},
                                           {"tables", std::move(tables)}};
    }
    return note;
}

void decode_proof(const json::value& proof, SyncRecord& record) {
    for (const auto& doubt : proof.at("doubts").as_array())
        record.doubts.add({parse_enum<Cause>(etcd::text(doubt, "cause")).value_or(Cause::unknown),
                           etcd::text(doubt, "why"), decode_extent(doubt.at("rows")), doubt.at("since").as_int64(),
                           etcd::flag(doubt, "sample"), etcd::flag(doubt, "precedes_verify"),
                           etcd::flag(doubt, "replicas"), etcd::flag(doubt, "old_rows"),
                           etcd::flag(doubt, "needs_operator"), etcd::flag(doubt, "clients")});
    record.verifies_doubts_only = etcd::flag(proof, "doubts_only");
    if (const auto* found = proof.as_object().if_contains("divergence")) {
        const auto count = [found](std::size_t at) { return found->at(at).to_number<std::uint64_t>(); };
        record.divergence = {count(0), count(1), count(2)};
    }
    const auto* verify = proof.as_object().if_contains("full_verify");
    if (verify == nullptr) return;
    record.full_verify = {verify->at("started_at").as_int64(), verify->at("finished_at").as_int64(),
                          verify->at("rows").to_number<std::uint64_t>()};
    for (const auto& table : verify->at("tables").as_array())
        record.full_verify->largest_tables[table_name_in(table)] = table.at(2).to_number<std::uint64_t>();
}

void decode_record(const json::value& in, SyncRecord& record) {
    if (const auto at = in.at("failed_over_at").as_int64(); at != 0) record.failed_over_at = at;
    if (const auto at = in.at("proven_at").as_int64(); at >= 0) record.proven_at = at;
    if (const auto at = in.at("switched_at").as_int64(); at != 0) record.switched_at = at;
    record.writer_died_at = in.at("writer_died_at").as_int64();
    record.cleaned_at = in.at("cleaned_at").as_int64();
    record.is_partial = in.at("partial").as_bool();
    record.was_failover = in.at("was_failover").as_bool();
    record.is_promoting = in.at("promoting").as_bool();
    record.has_only_copy = in.at("only_copy").as_bool();
    record.is_unconfirmed = in.at("unconfirmed").as_bool();
    record.is_rebuilt = in.at("rebuilt").as_bool();
    record.has_uneven_replicas = in.at("uneven_replicas").as_bool();
    if (const auto side = etcd::text(in, "unread_replicas"); !side.empty())
        record.unread_replicas = side == "target" ? routing::Side::target : routing::Side::source;
    record.is_verify_stopped = etcd::flag(in, "verify_stopped");
    record.has_newer_values = in.at("newer_values").as_bool();
    record.repair_has_run = in.at("repaired").as_bool();
    for (const auto side : routing::kSides) {
        if (const auto* bypass = in.as_object().if_contains(bypass_member(side)))
            record.bypasses[static_cast<std::size_t>(side)] = decode_bypass(*bypass);
    }
    decode_proof(in, record);
}

}  // namespace

std::string encode_sync(const Migration& migration) {
    const bool is_blank = migration.sync == SyncRecord() && !migration.unsafe_failover && migration.copies[0] == 0;
    return is_blank ? std::string() : json::serialize(encode_record(migration));
}

Status decode_sync(std::string_view text, Migration& migration) {
    migration.sync = {};
    migration.unsafe_failover.reset();
    migration.copies = {};
    if (text.empty()) {
        if (routing::is_shadowed(migration.phase)) migration.sync.doubts.add({.why = "the state has no proof"});
        return ok();
    }
    try {
        const auto note = json::parse({text.data(), text.size()});
        decode_record(note, migration.sync);
        if (const auto* unsafe = note.as_object().if_contains("unsafe_failover"))
            migration.unsafe_failover = {unsafe->at("at").as_int64(), etcd::text(*unsafe, "why")};
        if (const auto* copies = note.as_object().if_contains("copies"))
            migration.copies = {copies->at(0).as_int64(), copies->at(1).as_int64()};
    } catch (const std::exception& error) {
        return fail(Errc::corrupt,
                    fmt::format("state store: the note '{}' is damaged: {}", text.substr(0, 80), error.what()));
    }
    return ok();
}

}  // namespace penumbra::control
