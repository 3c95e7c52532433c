#include "control/store/records.h"

#include <boost/describe.hpp>
#include <boost/json.hpp>
#include <boost/mp11/algorithm.hpp>
#include <fmt/format.h>

#include "etcd/json_fields.h"

namespace penumbra::sync {
/// The counts of a report by their stored names: one list for both ways. Renaming one changes the stored format.
BOOST_DESCRIBE_STRUCT(Report, (),
                      (rows, cells, statements, differences, conflicts, newer_on_shadow, saved_for_undo, refused,
                       repaired, moving, collections_without_times, lists_rewritten, counters_settled, expired, unread,
                       unknown_fate, future_cells, retries, lost_on_primary))
}  // namespace penumbra::sync

namespace penumbra::control {

namespace json = boost::json;

namespace {

auto damaged(std::string_view what) {
    return fail(Errc::corrupt, fmt::format("state store: {} cannot be read", what));
}

Result<json::value> parse(std::string_view text, std::string_view what) {
    boost::system::error_code error;
    json::parse_options options;
    options.allow_invalid_utf8 = true;  // a sample or a shape may be cut inside a character
    auto value = json::parse(text, error, {}, options);
    if (error) return damaged(what);
    return value;
}

template <class T>
bool read_field(const json::object& object, std::string_view key, T& field) {
    const auto* stored = object.if_contains(key);
    if (!stored) return false;
    const auto value = json::try_value_to<T>(*stored);
    if (value) field = *value;
    return value.has_value();
}

}  // namespace

std::string encode_texts(const std::vector<std::string>& texts) {
    return json::serialize(json::value_from(texts));
}

Result<std::vector<std::string>> decode_texts(std::string_view text) {
    TRY(const auto value, parse(text, "a list of texts"));
    const auto* array = value.if_array();
    if (!array) return damaged("a list of texts");
    std::vector<std::string> texts;
    for (const auto& element : *array) {
        if (!element.is_string()) return damaged("a list of texts");
        texts.emplace_back(element.get_string());
    }
    return texts;
}

Result<std::vector<routing::TablePattern>> parse_patterns(const std::vector<std::string>& texts) {
    std::vector<routing::TablePattern> patterns;
    for (const auto& text : texts) {
        TRY(auto pattern, routing::TablePattern::parse(text));
        patterns.push_back(std::move(pattern));
    }
    return patterns;
}

std::string encode_patterns(const std::vector<routing::TablePattern>& patterns) {
    std::vector<std::string> texts;
    texts.reserve(patterns.size());
    for (const auto& pattern : patterns) texts.push_back(pattern.text());
    return encode_texts(texts);
}

Result<std::vector<routing::TablePattern>> decode_patterns(std::string_view text) {
    TRY(const auto texts, decode_texts(text));
    return parse_patterns(texts);
}

std::string encode_gates(const std::vector<GateResult>& gates) {
    json::array array;
    for (const auto& gate : gates) {
        array.push_back(json::object{{"gate", to_string(gate.gate)}, {"passed", gate.passed}, {"detail", gate.detail}});
    }
    return json::serialize(array);
}

Result<std::vector<GateResult>> decode_gates(std::string_view text) {
    TRY(const auto value, parse(text, "a list of gates"));
    const auto* array = value.if_array();
    if (!array) return damaged("a list of gates");
    std::vector<GateResult> gates;
    for (const auto& element : *array) {
        if (!element.is_object()) return damaged("a gate");
        // A gate that a later version has and we have not is left out: the log is for people.
        if (const auto gate = parse_gate(etcd::text(element, "gate")))
            gates.push_back({*gate, etcd::flag(element, "passed"), etcd::text(element, "detail")});
    }
    return gates;
}

std::string encode_report(const sync::Report& report) {
    auto object = json::value_from(report).as_object();
    object["by_kind"] = json::value_from(report.by_kind);
    object["rows_read"] = json::value_from(report.read.rows);
    object["bytes_read"] = json::value_from(report.read.bytes);
    object["link_bytes"] = json::value_from(report.read.link_bytes);
    object["sample"] = report.sample;
    json::array samples;
    for (const auto& sample : report.samples) {
        samples.push_back(json::object{{"table", sample.table},
                                       {"key", sample.key},
                                       {"column", sample.column},
                                       {"kind", to_string(sample.kind)},
                                       {"source", sample.source},
                                       {"target", sample.target},
                                       {"newer_on_shadow", sample.is_newer_on_shadow}});
    }
    object["samples"] = std::move(samples);
    return json::serialize(object);
}

Result<sync::Report> decode_report(std::string_view text) {
    TRY(const auto value, parse(text, "a report"));
    const auto* object = value.if_object();
    if (!object) return damaged("a report");
    sync::Report report;
    bool is_whole = read_field(*object, "by_kind", report.by_kind) && read_field(*object, "sample", report.sample) &&
                    read_field(*object, "rows_read", report.read.rows) &&
                    read_field(*object, "bytes_read", report.read.bytes) &&
                    read_field(*object, "link_bytes", report.read.link_bytes);
    using Counts = boost::describe::describe_members<sync::Report, boost::describe::mod_public>;
    boost::mp11::mp_for_each<Counts>(
        [&](auto count) { is_whole &= read_field(*object, count.name, report.*count.pointer); });
    if (!is_whole) return damaged("a report");
    for (const auto& sample : etcd::list(value, "samples")) {
        if (!sample.is_object()) return damaged("a difference");
        const auto text_at = [&](std::string_view key) { return etcd::text(sample, key); };
        const auto kind = sync::parse_difference_kind(text_at("kind")).value_or(sync::DifferenceKind::value);
        report.samples.push_back(
            {text_at("table"), text_at("key"), text_at("column"), kind, text_at("source"), text_at("target")});
        report.samples.back().is_newer_on_shadow = etcd::flag(sample, "newer_on_shadow");
    }
    return report;
}

std::string encode_observations(const sync::Observations::Seen& seen) {
    json::array array;
    for (const auto& [one, at] : seen) {
        array.push_back(json::object{{"kind", static_cast<int>(one.kind)},
                                     {"keyspace", one.keyspace},
                                     {"table", one.table},
                                     {"shape", one.shape},
                                     {"scope", one.scope.value()},
                                     {"at", at}});
    }
    return json::serialize(array);
}

Result<sync::Observations::Seen> decode_observations(std::string_view text) {
    TRY(const auto value, parse(text.empty() ? "[]" : text, "the list of observations"));
    if (!value.is_array()) return damaged("the list of observations");
    sync::Observations::Seen seen;
    for (const auto& one : value.get_array()) {
        const auto kind = static_cast<sync::Observation::Kind>(etcd::number(one, "kind"));
        const routing::ScopeId scope(static_cast<std::uint32_t>(etcd::number(one, "scope")));
        seen[{kind, etcd::text(one, "keyspace"), etcd::text(one, "table"), etcd::text(one, "shape"), scope}] =
            etcd::number(one, "at");
    }
    return seen;
}

}  // namespace penumbra::control
