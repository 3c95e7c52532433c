#include "control/store/failover_records.h"

#include <boost/json.hpp>
#include <fmt/format.h>

#include "control/store/row_json.h"

namespace penumbra::control {

namespace json = boost::json;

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
            records[side].adopted_hosts = json::value_to<std::vector<std::string>>(one.at("hosts"));
            read_member(one, "known_hosts", records[side].known_hosts);
            read_member(one, "name", records[side].name);
            read_member(one, "datacenter", records[side].datacenter);
            read_member(one, "rack", records[side].rack);
        }
    });
}

std::string encode_failover(const FailoverRecord& record) {
    json::array scopes;
    for (const auto scope : record.scopes) scopes.push_back(scope.value());
    json::array unsafe;
    for (const auto& [scope, why] : record.risks) unsafe.push_back(scope.value());
    return json::serialize(json::object{{"to_target", record.to == routing::Side::target},
                                        {"scopes", std::move(scopes)},
                                        {"unsafe", std::move(unsafe)},
                                        {"at", record.at},
                                        {"epoch", record.epoch.value()}});
}

Result<FailoverRecord> decode_failover(std::string_view text) {
    return decode_note<FailoverRecord>(text, [](const json::value& in, FailoverRecord& record) {
        record.to = in.at("to_target").as_bool() ? routing::Side::target : routing::Side::source;
        for (const auto& scope : in.at("scopes").as_array())
            record.scopes.emplace_back(scope.to_number<std::uint32_t>());
        std::vector<std::uint32_t> unsafe;
        if (in.as_object().contains("unsafe")) read_member(in, "unsafe", unsafe);
        for (const auto scope : unsafe) record.risks[routing::ScopeId(scope)] = "its verdict was at risk or unknown";
        record.at = in.at("at").as_int64();
        record.epoch = routing::Epoch(in.at("epoch").to_number<std::uint64_t>());
    });
}

}  // namespace penumbra::control
