#include "upgrade/state/old_notes.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>

#include "control/store/observation_rows.h"
#include "control/store/ownership_rows.h"
#include "control/store/records.h"

namespace penumbra::upgrade {

namespace {

void complete_clusters(boost::json::value& clusters) {
    const auto defaults = boost::json::parse(R"({"known_hosts": [], "name": "", "datacenter": "", "rack": ""})");
    for (auto& cluster : clusters.as_array()) add_missing(cluster, defaults);
}

void complete_service(boost::json::value& service) {
    add_missing(service, boost::json::parse(R"({"hosts": [[], []], "synced_until": [0, 0], "replicas": [{}, {}],
        "inherited_ddl": [], "former_tenants": [], "removals": [],
        "rings": [{"hosts": [], "at": 0}, {"hosts": [], "at": 0}]})"));
}

/// The eighth text is the user who made the change.
void complete_schema_change(boost::json::value& texts) {
    if (texts.as_array().size() == 7) texts.as_array().emplace_back("");
}

void complete_rollout_plan(boost::json::value& plan) {
    add_missing(plan, boost::json::parse(R"({"preloaded": false, "allows_empty": true, "keeps_standbys": false})"));
}

/// One note had the first observations. The numbered notes existed only if that one was full.
Status spread_observations(RowEditor& editor) {
    constexpr std::string_view kFirstNote = "notes/observations";
    if (!editor.rows().contains(kFirstNote)) return ok();
    TRY(const auto text, control::read_note(editor.rows(), kFirstNote));
    TRY(const auto first, control::decode_observations(text));
    TRY(auto all, control::observations_in(editor.rows()));
    for (const auto& [one, at] : first) all[one] = std::max(all[one], at);
    for (auto& change : control::observation_changes(editor.rows(), all)) editor.apply(std::move(change));
    editor.remove(kFirstNote);
    return ok();
}

}  // namespace

void upgrade_notes(RowEditor& editor) {
    editor.edit(control::kClustersNote, complete_clusters);
    editor.edit(control::kServiceNote, complete_service);
    for (const auto& [key, text] : control::rows_with_prefix(editor.rows(), control::kDdlNotes))
        editor.edit(key, complete_schema_change);
    for (const auto& [key, text] : control::rows_with_prefix(editor.rows(), control::kRolloutNotes)) {
        if (key.ends_with(":plan")) editor.edit(key, complete_rollout_plan);
    }
    // Today's reader ignores the first note, so a damaged one gets a key that it reads.
    if (!spread_observations(editor))
        editor.apply({"notes/observations:damaged", editor.rows().at("notes/observations")});
}

}  // namespace penumbra::upgrade
