#pragma once

#include <cstdint>
#include <string>

#include <boost/json.hpp>

#include "cli/environment/surroundings.h"

namespace penumbra::cli {

/// What stands for "open" and "closed" and "to", depending on what the terminal can show.
struct Glyphs {
    const char* passed;
    const char* closed;
    const char* arrow;

    static Glyphs of(bool utf8) { return utf8 ? Glyphs{"✓", "✗", "→"} : Glyphs{"ok  ", "FAIL", "->"}; }
};

/// "ScyllaDB 6.2.0" or "Cassandra 5.0.5", of a cluster as the status has it.
std::string server_of(const boost::json::value& cluster);

// The documents of src/admin/openapi.json for people.
std::string render_status(const boost::json::value& status, const Terminal& terminal);
std::string render_migrations(const boost::json::value& document, const Terminal& terminal);
std::string render_migration(const boost::json::value& migration, const Glyphs& glyphs, const Terminal& terminal = {});
std::string render_tenants(const boost::json::value& document);
std::string render_tenant(const boost::json::value& tenant);
std::string render_audit(const boost::json::value& document, const Glyphs& glyphs);
/// The report of a complete migration, for an auditor.
std::string render_report(const boost::json::value& report, const Glyphs& glyphs);
/// The same as one HTML file.
std::string render_report_page(const boost::json::value& report);
std::string render_schema_report(const boost::json::value& document);
std::string render_schema_diff(const boost::json::value& document);
enum class Steps : std::uint8_t { all, refused };
/// Steps::refused gives a count in place of the statements that succeeded.
std::string render_schema_copy(const boost::json::value& document, Steps shown);
std::string render_change(const boost::json::value& change, bool forced, const Glyphs& glyphs);
/// What follows "journal" in a status.
std::string journal_cover(double seconds);
std::string render_journal(const boost::json::value& document);
std::string render_set_aside(const boost::json::value& document);
/// CQL, with a comment of entry, cluster and reason before each.
std::string render_set_aside_script(const boost::json::value& document);
std::string render_set_aside_report(const boost::json::value& document, std::string_view done);
/// The answer to `penumbra check`.
std::string render_check(const boost::json::value& document);
/// The same as one HTML file that needs nothing else, to keep or to send.
std::string render_check_page(const boost::json::value& document, std::string_view version);
/// Which tables a migration moves or would move: the answer to `create --dry-run` and `edit`.
std::string render_draft(const boost::json::value& draft);
/// The member `estimate` of a rollout's dry run.
std::string render_estimate(const boost::json::value& estimate);
/// What a job that has ended did and found.
std::string render_job(const boost::json::value& job);
/// The answer to `penumbra jobs`.
std::string render_jobs(const boost::json::value& document);
/// The gates of a change, asked for or refused; empty when it has none.
std::string render_gates(const boost::json::value& document, const Glyphs& glyphs);
/// What the answer to `complete` says of it; empty where nothing is left.
std::string render_left_on_source(const boost::json::value& change);
/// The same as render_change() without the open gates. Empty if the change needs no attention.
std::string render_change_briefly(const boost::json::value& change, bool forced, const Glyphs& glyphs);
std::string render_purpose(const boost::json::value& migration);
std::string render_finish(const boost::json::value& document);

/// Whether a schema change is not, or perhaps not, on both clusters.
bool has_missing_change(const boost::json::value& schema_report);
/// Of `schema diff` and `schema copy`: the clusters do not have the same, or would not.
bool has_schema_difference(const boost::json::value& document);
bool has_closed_gate(const boost::json::value& change);
/// Differences of a verify that were not repaired, and counters of which nobody knows.
std::uint64_t differences_left(const boost::json::value& job);

/// A warning for each tenant in the member `unmatched_tenants`.
std::string render_unmatched(const boost::json::value& document);
/// The tables that a new migration leaves, and its tenants without rows.
std::string render_created(const boost::json::value& migration);

}  // namespace penumbra::cli
