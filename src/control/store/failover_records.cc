#include "control/store/failover_records.h"

#include <boost/json.hpp>
#include <fmt/format.h>

#include "base/enum_names.h"
#include "etcd/json_fields.h"

namespace penumbra::control {

namespace json = boost::json;

ENUM_NAMES(SyncRecord::Cause, other, lost_journal, in_flight);

namespace {

template <class Record, class Fill>
Result<Record> decode_note(std::string_view text, Fill fill) {
    Record record{};
    try {
        if (!text.empty()) fill(json::parse({text.data(), text.size()}), record);
    } catch (const std::exception& error) {
        return fail(Errc::corrupt,
                    fmt::format("state store: the note '{}' is damaged: {}", text.substr(0, 80), error.what()));
    }
    return record;
}

}  // namespace

std::string encode_sync(const SyncRecord& record) {
    if (record == SyncRecord()) return {};
    return json::serialize(json::object{{"partial", record.is_partial},
                                        {"proven_at", record.proven_at.value_or(-1)},
                                        {"differences", record.differences},
                                        {"only_copy", record.has_only_copy},
                                        {"unconfirmed", record.is_unconfirmed},
                                        {"rebuilt", record.is_rebuilt},
                                        {"repaired", record.repair_has_run},
                                        {"newer_values", record.has_newer_values},
                                        {"promoting", record.is_promoting},
                                        {"cleaned_at", record.cleaned_at},
                                        {"switched_at", record.switched_at.value_or(0)},
                                        {"writer_died_at", record.writer_died_at},
                                        {"doubt", record.doubt},
                                        {"doubt_since", record.doubt_since},
                                        {"cause", enum_name(record.cause)},
                                        {"failed_over_at", record.failed_over_at.value_or(0)}});
}

Result<SyncRecord> decode_sync(std::string_view text) {
    return decode_note<SyncRecord>(text, [](const json::value& in, SyncRecord& record) {
        record = {in.at("partial").as_bool(), std::string(in.at("doubt").as_string()), in.at("doubt_since").as_int64()};
        if (const auto at = in.at("failed_over_at").as_int64(); at != 0) record.failed_over_at = at;
        record.is_promoting = etcd::flag(in, "promoting");
        if (const auto* at = in.as_object().if_contains("proven_at"); at && at->as_int64() >= 0)
            record.proven_at = at->as_int64();
        if (const auto* at = in.as_object().if_contains("switched_at"); at && at->as_int64() != 0)
            record.switched_at = at->as_int64();
        if (const auto* at = in.as_object().if_contains("writer_died_at")) record.writer_died_at = at->as_int64();
        record.differences = etcd::text(in, "differences");
        record.has_only_copy = etcd::flag(in, "only_copy");
        record.is_unconfirmed = etcd::flag(in, "unconfirmed");
        record.is_rebuilt = etcd::flag(in, "rebuilt");
        record.has_newer_values = etcd::flag(in, "newer_values");
        record.repair_has_run = etcd::flag(in, "repaired");
        if (const auto* at = in.as_object().if_contains("cleaned_at")) record.cleaned_at = at->as_int64();
        record.cause = parse_enum<SyncRecord::Cause>(etcd::text(in, "cause")).value_or(SyncRecord::Cause::other);
    });
}

std::string encode_clusters(const ClusterRecords& records) {
    json::array out;
    for (const auto& one : records)
        out.push_back(json::object{{"retired", one.is_retired},
                                   {"rebuilt", one.is_rebuilt},
                                   {"hosts", json::array(one.adopted_hosts.begin(), one.adopted_hosts.end())},
                                   {"known_hosts", json::array(one.known_hosts.begin(), one.known_hosts.end())},
                                   {"name", one.name},
                                   {"datacenter", one.datacenter},
                                   {"rack", one.rack}});
    return json::serialize(out);
}

Result<ClusterRecords> decode_clusters(std::string_view text) {
    return decode_note<ClusterRecords>(text, [](const json::value& in, ClusterRecords& records) {
        for (std::size_t side = 0; side < records.size(); ++side) {
            const auto& one = in.at(side);
            records[side] = {one.at("retired").as_bool(), one.at("rebuilt").as_bool()};
            for (const auto& host : one.at("hosts").as_array())
                records[side].adopted_hosts.emplace_back(host.as_string());
            if (const auto* known = one.as_object().if_contains("known_hosts")) {
                for (const auto& host : known->as_array()) records[side].known_hosts.emplace_back(host.as_string());
            }
            if (!one.as_object().contains("name")) continue;
            records[side].name = one.at("name").as_string().c_str();
            records[side].datacenter = one.at("datacenter").as_string().c_str();
            records[side].rack = one.at("rack").as_string().c_str();
        }
    });
}

std::string encode_failover(const FailoverRecord& record) {
    json::array scopes;
    for (const auto scope : record.scopes) scopes.push_back(scope.value());
    return json::serialize(json::object{{"to_target", record.to == routing::Side::target},
                                        {"scopes", std::move(scopes)},
                                        {"at", record.at},
                                        {"epoch", record.epoch.value()}});
}

Result<FailoverRecord> decode_failover(std::string_view text) {
    return decode_note<FailoverRecord>(text, [](const json::value& in, FailoverRecord& record) {
        record.to = in.at("to_target").as_bool() ? routing::Side::target : routing::Side::source;
        for (const auto& scope : in.at("scopes").as_array())
            record.scopes.emplace_back(scope.to_number<std::uint32_t>());
        record.at = in.at("at").as_int64();
        record.epoch = routing::Epoch(in.at("epoch").to_number<std::uint64_t>());
    });
}

}  // namespace penumbra::control
