#include "upgrade/state/old_jobs.h"

#include <string>

#include <boost/json.hpp>

#include "control/store/record_rows.h"
#include "control/store/records.h"
#include "etcd/json_fields.h"

namespace penumbra::upgrade {

namespace {

void complete_report(boost::json::value& report) {
    static const auto kEmpty = boost::json::parse(control::encode_report({}));
    add_missing(report, kEmpty);
    for (const auto* counts : {"by_kind", "rows_read", "bytes_read", "link_bytes"})
        report.at(counts).as_array().resize(kEmpty.at(counts).as_array().size(), 0);
}

}  // namespace

void upgrade_jobs(RowEditor& editor) {
    for (const auto& [key, text] : control::rows_with_prefix(editor.rows(), control::kJobRows)) {
        const auto id = key.substr(control::kJobRows.size());
        const auto index_key = std::string(control::kRunningJobNotes) + id;
        bool is_running = editor.rows().contains(index_key);
        editor.edit(key, [&](boost::json::value& job) {
            is_running = etcd::text(job, "state") == "running";
            // A cleanup was stored as a verify with this note.
            if (editor.rows().contains(std::string(control::kCleanupJobNotes) + id)) job.at("kind") = "cleanup";
            auto& report = job.at("report");
            if (const auto completed = edited_json(report.as_string(), complete_report)) report = *completed;
        });
        // The first two releases kept no index.
        editor.apply(control::note_change(index_key, is_running ? "yes" : ""));
    }
    editor.remove("notes/jobs_indexed");
}

}  // namespace penumbra::upgrade
