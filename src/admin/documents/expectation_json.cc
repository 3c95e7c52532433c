#include "admin/documents/expectation_json.h"

#include <utility>

#include <boost/json.hpp>

namespace penumbra::admin {

namespace {

Result<control::Situation> parse_situation(Body body) {
    control::Situation situation;
    TRY(const auto phase, body.text("phase"));
    if (phase) {
        TRY(situation.phase, routing::parse_phase(*phase));
    }
    TRY(const auto verdict, body.text("verdict"));
    if (verdict) {
        TRY(situation.verdict, control::parse_failover_verdict(*verdict));
    }
    TRY(const auto gates, body.texts("closed_gates"));
    if (body.has_value("closed_gates")) situation.closed_gates.emplace(gates.begin(), gates.end());
    TRY(situation.writes, body.number("writes"));
    TRY(body.finish());
    return situation;
}

}  // namespace

boost::json::object expectation_json(const control::Situations& situations) {
    boost::json::object all;
    for (const auto& [name, situation] : situations) {
        auto& one = all[name].emplace_object();
        if (situation.phase) one["phase"] = routing::to_string(*situation.phase);
        if (situation.verdict) one["verdict"] = control::to_string(*situation.verdict);
        if (const auto& gates = situation.closed_gates)
            one["closed_gates"] = boost::json::array(gates->begin(), gates->end());
    }
    return all;
}

Result<control::Expectation> parse_expectation(Body& body) {
    TRY(auto members, body.object("expect"));
    if (!body.has_value("expect")) return control::Expectation();
    control::Situations situations;
    for (const auto& name : members.names()) {
        TRY(auto member, members.object(name));
        TRY(situations[name], parse_situation(std::move(member)));
    }
    return control::Expectation(std::move(situations));
}

}  // namespace penumbra::admin
