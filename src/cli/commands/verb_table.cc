#include "cli/commands/verb_table.h"

#include "cli/commands/handlers.h"
#include "cli/commands/single_request.h"
#include "cli/render/fleet.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

using OneOf = Option::OneOf;
using Range = Option::Range;

Option dry_run(const char* help = "Show what would happen and change nothing") {
    return {"--dry-run", &Command::dry_run, help};
}

// The options that several verbs take.
const Option kReason{"--reason TEXT", &Command::reason, "The reason, for the audit log"};
const Option kDetach{"--detach", &Command::detach, "Start the job and return at once"};
const Option kRate{"--rate ROWS", &Command::rate, "Maximum rows read per second; 0: no limit (default: the server's)"};
const Option kParallelism{"--parallelism N", &Command::parallelism,
                          "Maximum concurrent token ranges, up to 64; 0: automatic (default: the server's)",
                          Range{0, 64}};
const Option kRepair{"--repair", &Command::repair, "Make the shadow equal to the primary where they differ"};
const Option kDiscardNewer{"--discard-newer", &Command::discard_newer,
                           "Repair, and also remove values that are newer on the shadow"};
const Option kPurpose{"--purpose move|standby", &Command::purpose,
                      "A move leaves the source; a standby keeps both clusters in step", OneOf{"move", "standby"}};
const Option kTenantsFile{"--tenants-file FILE", &Command::tenants_path,
                          "The same as --tenant for each tenant of a file"};
const Option kRolesTo{"--to SIDE", &Command::cluster, "The cluster that should get the roles (default: target)",
                      OneOf{"source", "target"}};
const Option kSide{"SIDE", &Command::cluster, "source or target", OneOf{"source", "target"}};
const Option kRolloutId{"ID", &Command::name, "The rollout's number"};
const Option kUndoEntry{"--entry ID", &Command::entries, "One entry; repeatable"};
const Option kRejectedEntry{"--entry ID", &Command::entries, "One entry; repeatable (default: all)"};
const Option kOverrideGates{"--force", &Command::force, "Override closed gates; requires --reason"};
const Option kShowGates = dry_run("Show the gates and change nothing; exit status 1 when it would be refused");
const Option kShowStatements = dry_run("Show the statements and change nothing");
const Option kShowTables = dry_run("Show which tables would move, and change nothing");
const Option kShowAffected = dry_run("Show the affected migrations and change nothing");

bool is_unfinished(const boost::json::value& finish) {
    return !truth(finish, "can_go");
}

// clang-format off
const VerbRow kVerbs[] = {
    {Verb::status, Topic::inspect, Takes::nothing, shows("/v1/status", render_status), "status", "",
     "Show clusters, clients, pending writes and migrations",
     "Examples:\n  penumbra status\n  penumbra status -o json | jq .journal.owed"},
    {Verb::top, Topic::inspect, Takes::nothing, run_top, "top", "", "Show status, latency and jobs live",
     "Requires 80 columns. Keys: arrows select a migration, Enter opens it, s sorts, / filters, Tab shows the\n"
     "jobs, q quits. Without a terminal it prints one snapshot.\n\n"
     "Examples:\n"
     "  penumbra top\n"
     "  ssh -t HOST penumbra top"},
    {Verb::fleet, Topic::inspect, Takes::nothing, shows("/v1/fleet", render_fleet), "fleet", "",
     "Show the proxies, their leader and versions, missing journals, and etcd",
     "The proxy at --admin gives its own view, so the command works without a leader and without etcd.\n"
     "Each problem is printed with its remedy. The exit status is 0 whenever the proxy responds.\n\n"
     "Examples:\n"
     "  penumbra fleet\n"
     "  penumbra fleet -o json | jq -e '.problems == []'"},
    {Verb::check, Topic::prepare, Takes::nothing, run_check, "check", "",
     "Check clusters, versions, schemas, clocks, permissions and disk",
     "It changes nothing, and prints the GRANT statements that Penumbra's user lacks. A problem blocks migrations and\n"
     "gives exit status 1. Advice does not, but read it: a tenant column that no table has is advice.\n\n"
     "Examples:\n"
     "  penumbra check\n"
     "  penumbra check -o html > check.html\n"
     "  penumbra check -o json | jq '.checks[] | select(.verdict == \"problem\")'"},
    {Verb::rehearse, Topic::prepare, Takes::nothing, run_rehearsal, "rehearse", "",
     "Move a test tenant to the target and back, and measure RPO and RTO",
     "Creates the keyspace penumbra_rehearsal and migrates it to target_primary and back under load. It then removes\n"
     "the keyspace and the migration, even when interrupted. Other tenants are not touched.\n"
     "RPO: acknowledged writes that are missing or differ on a cluster. RTO: the slowest request during a phase "
     "change.\n"
     "Exit status 0: every phase was reached, and no request failed and no write was lost.\n\n"
     "Examples:\n"
     "  penumbra rehearse\n"
     "  penumbra rehearse --rate 2000 --max-wait 150ms -o json | jq .rto_ms\n"
     "  penumbra rehearse --dry-run --cql 10.0.0.1      only log in and read the schema\n"
     "  penumbra rehearse --clean      remove what a killed rehearsal left",
     {{"--cql HOST:PORT", &Command::cql, "Where applications connect (default: the proxy's `listen`)"},
      {"--user NAME", &Command::user, "A user who may create a keyspace, if the cluster requires a login"},
      {"--password-file FILE", &Command::password_file, "A file with the user's password"},
      {"--cql-ca FILE", &Command::cql_ca, "Use TLS, and verify the proxy's certificate with these CAs"},
      {"--cql-cert FILE", &Command::cql_cert, "A client certificate, if the proxy requires one"},
      {"--cql-key FILE", &Command::cql_key, "The key of that certificate"},
      {"--rate N", &Command::rate, "Requests per second (default: 500)", Range{1, 100000}},
      {"--dwell DURATION", &Command::dwell, "Time under load before and after the phases change (default: 2s)"},
      {"--max-wait DURATION", &Command::max_wait, "Exit status 1 if a request waits longer"},
      {"--clean", &Command::clean, "Only remove what a killed rehearsal left"},
      dry_run()}},
    {Verb::migration_list, Topic::inspect, Takes::nothing, shows("/v1/migrations", render_migrations), "migration list",
     "", "List all migrations with their status", "Example:\n  penumbra migration list"},
    {Verb::migration_show, Topic::inspect, Takes::each, shows("/v1/migrations/{name}", render_migration),
     "migration show", "NAME", "Show one migration and its next step",
     "Examples:\n  penumbra migration show acme\n  penumbra migration show acme -o json | jq -r .phase"},
    {Verb::tenant_discover, Topic::inspect, Takes::nothing, run_discover, "tenant discover", "",
     "List the tenants of the source, with size, traffic and phase",
     "It lists the partition keys of the source within the limits of background reads. Sizes are estimates.\n"
     "Traffic is that of the last minute, through the leader.\n\n"
     "Examples:\n"
     "  penumbra tenant discover\n"
     "  penumbra tenant discover > tenants.txt      a list for --tenants-file",
     {{"--all-keys", &Command::all_keys, "List more than a million partition keys of a table"},
      {"--timeout DURATION", &Command::timeout, "Print partial results after this time, such as 1m"}}},
    {Verb::tenant_list, Topic::inspect, Takes::nothing, shows("/v1/tenants", render_tenants), "tenant list", "",
     "List the tenants that migrations name", "Example:\n  penumbra tenant list"},
    {Verb::tenant_show, Topic::inspect, Takes::word, shows("/v1/tenants/{name}", render_tenant), "tenant show", "T",
     "Show a tenant's migration, phase and pending writes",
     "Example:\n  penumbra tenant show 5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10", {{"T", &Command::name, "The tenant"}}},
    {Verb::audit, Topic::inspect, Takes::each_or_server, shows("/v1{migration}/audit", render_audit), "audit", "[NAME]",
     "Show who changed what and when, including refused commands",
     "Prints the latest 1,000 entries of one migration, or of all.\n\n"
     "Examples:\n  penumbra audit\n  penumbra audit acme"},
    {Verb::report, Topic::inspect, Takes::each, shows("/v1/migrations/{name}/report", render_report), "report", "NAME",
     "Print the report of a complete migration, for an auditor",
     "It has what was compared, when and by which build, and the rules and overrides that were accepted.\n"
     "Exit status 1 if the migration is not complete.\n\n"
     "Examples:\n  penumbra report acme\n  penumbra report --all -o json > reports.json"},
    {Verb::schema_report, Topic::inspect, Takes::nothing,
     shows("/v1/schema/changes", render_schema_report, has_missing_change), "schema report", "",
     "List the applications' schema changes and their outcome on the other cluster",
     "Prints the latest 256 since the server started, oldest first. Exit status 1 if one has not reached the other\n"
     "cluster. Penumbra retries a change that is `pending`. Apply a `refused` one yourself; Penumbra detects "
     "that.\n\n"
     "Examples:\n"
     "  penumbra schema report\n"
     "  penumbra schema report -o json | jq '.schema_changes[] | select(.outcome == \"refused\")'"},
    {Verb::schema_diff, Topic::inspect, Takes::nothing,
     shows("/v1/schema/diff", render_schema_diff, has_schema_difference), "schema diff", "",
     "Compare the other cluster's schema with the primary's",
     "Compares tables, columns, keys, types, indexes, views, functions and default TTLs, but no server-internal "
     "tables.\n"
     "Other options are listed as not carried. Exit status 1 when there is a difference, or a loss of masks,\n"
     "encryption, per-row TTL, constraints or unknown options that accept-schema-loss does not name.\n\n"
     "Examples:\n"
     "  penumbra schema diff\n"
     "  penumbra schema diff -o json | jq -r '.differences[]'"},
    {Verb::schema_copy, Topic::prepare, Takes::nothing, run_schema_copy, "schema copy", "",
     "Create missing keyspaces, tables and types on the target, translating CQL",
     "It drops nothing. An existing table only gets the columns, masks and default TTL that it lacks.\n"
     "A table that Penumbra did not create, and that differs or has other rows, requires --table.\n"
     "If the setting `phase` makes the target primary, it copies to the source. Otherwise the source gets the\n"
     "tables, indexes, functions and columns that it lacks as a shadow.\n"
     "Exit status 1 when something was refused or is left to do by hand.\n\n"
     "Examples:\n"
     "  penumbra schema copy --dry-run\n"
     "  penumbra schema copy",
     {kShowStatements,
      {"--table PATTERN", &Command::tables, "These tables of the target are yours, and Penumbra takes them; repeatable"}}},
    {Verb::roles_diff, Topic::inspect, Takes::nothing, run_roles, "roles diff", "",
     "List the roles, memberships and grants that the other cluster lacks",
     "It also lists what a role may do only there. The gate users_ready compares the passwords.\n"
     "Exit status 1 when there is a difference.\n\n"
     "Examples:\n  penumbra roles diff\n  penumbra roles diff --to source", {kRolesTo}},
    {Verb::roles_copy, Topic::prepare, Takes::nothing, run_roles, "roles copy", "",
     "Copy roles, memberships and grants, with password hashes where possible",
     "Run it after `penumbra schema copy`, because a grant requires its keyspace or table. It revokes and drops "
     "nothing.\n"
     "Exit status 1 when something was refused or is left to do by hand.\n\n"
     "Examples:\n  penumbra roles copy --dry-run\n  penumbra roles copy",
     {kShowStatements,
      {"--overwrite-passwords", &Command::overwrite_passwords,
       "Also copy the password hashes of your roles that have a newer one there"},
      {"--adopt ROLE", &Command::adopted_roles,
       "This role is yours on both clusters: copy its password and all its grants; repeatable, with * for any"},
      kRolesTo}},
    {Verb::journal_status, Topic::inspect, Takes::nothing, shows("/v1/journal", render_journal), "journal status", "",
     "Show each cluster's pending writes and their replay rate",
     "With --state DIR instead of --admin it reads the directory of a stopped server, as `journal verify`,\n"
     "`journal dump` and `journal replay` do: `penumbra journal --help`.\n\n"
     "Examples:\n"
     "  penumbra journal status\n"
     "  penumbra journal status -o json | jq .oldest_owed_seconds"},
    {Verb::set_aside_list, Topic::rejected, Takes::each_or_server, shows("/v1{migration}/set-aside", render_set_aside),
     "rejected list", "[NAME]", "List the writes that a cluster rejected, with the reason",
     "Rejected writes are kept until you retry, resync or drop them, and close the gate nothing_set_aside.\n\n"
     "Examples:\n"
     "  penumbra rejected list\n"
     "  penumbra rejected list acme -o json | jq '.set_aside[].reason'"},
    {Verb::set_aside_export, Topic::rejected, Takes::each_or_server,
     shows("/v1{migration}/set-aside", render_set_aside_script), "rejected export", "[NAME]",
     "Print rejected writes as CQL for cqlsh, or as JSON",
     "A write that CQL cannot express becomes a comment.\n\n"
     "Example:\n"
     "  penumbra rejected export acme > acme.cql"},
    {Verb::set_aside_retry, Topic::rejected, Takes::each_or_server, orders_rejected("retried"), "rejected retry",
     "[NAME]", "Send rejected writes to the cluster again",
     "Fix the cause first, such as a missing table. A write that is rejected again returns to the list.\n"
     "The exit status is 0 only if the cluster has accepted every write within 15 s.\n\n"
     "Examples:\n"
     "  penumbra rejected retry acme\n"
     "  penumbra rejected retry acme --entry 4711",
     {kRejectedEntry, kReason, dry_run()}},
    {Verb::set_aside_resync, Topic::rejected, Takes::each_or_server,
     orders_rejected("resynced"), "rejected resync", "[NAME]",
     "Copy the rows of rejected writes from the primary instead",
     "Use it for statements that the cluster will never accept.\n\n"
     "Example:\n"
     "  penumbra rejected resync acme --entry 4711",
     {kRejectedEntry, kReason, dry_run()}},
    {Verb::set_aside_drop, Topic::rejected, Takes::each_or_server, orders_rejected("dropped"), "rejected drop",
     "[NAME]", "Discard rejected writes; they never reach the cluster",
     "Requires --entry or --all, and --confirm with the migration's name ('all migrations' without NAME).\n"
     "The audit log records it. `penumbra verify NAME --repair` fixes the resulting differences.\n\n"
     "Example:\n"
     "  penumbra rejected drop acme --entry 4711 --confirm acme --reason 'table was dropped on purpose'",
     {{"--confirm NAME", &Command::confirm, "The migration's name, or the number of several, as confirmation"},
      kRejectedEntry, kReason, dry_run()}},
    {Verb::undo_list, Topic::undo, Takes::each_or_all, run_undo, "undo list", "[NAME]",
     "List the values that repairs deleted or overwrote",
     "A repair saves each value with its timestamp and TTL before it changes the shadow.\n\n"
     "Example:\n  penumbra undo list acme"},
    {Verb::undo_export, Topic::undo, Takes::each, run_undo, "undo export", "NAME", "Print the saved values as CQL",
     "Each statement has the value's original timestamp and its remaining TTL.\n\n"
     "Example:\n  penumbra undo export acme > acme.cql"},
    {Verb::undo_restore, Topic::undo, Takes::each, run_undo, "undo restore", "NAME",
     "Write saved values to both clusters",
     "A value never replaces a later write. If the primary does not show it afterwards, it stays in the log.\n"
     "A value of a failed write, or a counter that could lose updates, requires --entry.\n\n"
     "Examples:\n  penumbra undo restore acme --entry 17\n  penumbra undo restore acme --all", {kUndoEntry, dry_run()}},
    {Verb::undo_drop, Topic::undo, Takes::each, run_undo, "undo drop", "NAME", "Delete saved values permanently",
     "This frees space in the undo log. The clusters do not change.\n\n"
     "Example:\n"
     "  penumbra undo drop acme --all",
     {kUndoEntry, dry_run()}},
    {Verb::migration_create, Topic::prepare, Takes::word, run_create, "migration create", "NAME",
     "Define the tenants and tables that move together",
     "Nothing changes for clients before `penumbra switch`.\n\n"
     "Examples:\n"
     "  penumbra migration create acme --tenant 5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10\n"
     "  penumbra migration create wave-1 --tenants-file wave-1.txt --dry-run      which tables would move\n"
     "  penumbra migration create shop --table 'shop.*' --exclude-table shop.sessions\n"
     "  penumbra migration create others --rest      everything else, including future tenants",
     {{"NAME", &Command::name, "The name of the new migration"},
      {"--tenant T", &Command::tenants, "A tenant that moves; repeatable (default: all)"},
      kTenantsFile,
      {"--table PATTERN", &Command::tables,
       "Tables that move, as keyspace.table with * for any; repeatable (default: *.*)"},
      {"--exclude-table PATTERN", &Command::excluded_tables,
       "Tables to exclude, even if --table matches them; repeatable"},
      kShowTables, kPurpose,
      {"--rest", &Command::rest, "Move everything outside other migrations, including future tenants"},
      {"--after-cleanup", &Command::after_cleanup, "Another Penumbra has cleaned these tenants up on the target"}}},
    {Verb::migration_edit, Topic::prepare, Takes::each, run_edit, "migration edit", "NAME",
     "Change a migration's tenants and tables, or its purpose",
     "Tenants and tables change only in source_only. What you do not name stays as it is.\n\n"
     "Examples:\n"
     "  penumbra migration edit acme --add-tenant 5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10 --dry-run\n"
     "  penumbra migration edit shop --exclude-table shop.sessions",
     {{"--add-tenant T", &Command::add_tenants, "Add a tenant; repeatable"},
      {"--remove-tenant T", &Command::remove_tenants, "Remove a tenant; repeatable"},
      {"--tenant T", &Command::tenants, "Move these tenants instead; repeatable"},
      kTenantsFile,
      {"--table PATTERN", &Command::tables, "Move these tables instead; repeatable"},
      {"--exclude-table PATTERN", &Command::excluded_tables, "Exclude these tables instead; repeatable"},
      kShowTables, kPurpose}},
    {Verb::migration_delete, Topic::prepare, Takes::each, run_delete, "migration delete", "NAME",
     "Delete a migration that is in source_only",
     "Clients are not affected. `penumbra cancel` returns a migration to source_only first.\n\n"
     "Example:\n"
     "  penumbra migration delete acme",
     {dry_run()}},
    {Verb::run, Topic::rollouts, Takes::selection, run_rollout, "run", "[NAME]...",
     "Switch, copy and verify migrations up to target_primary",
     "It stops at the first gate that a copy, a verify or a minute's wait does not open. Run it again to resume.\n"
     "It never runs `penumbra complete`, which cannot be undone.\n"
     "Exit status 0: the migrations reached the phase; 1: it stopped earlier.\n\n"
     "The server takes the steps as a stored rollout, so Ctrl-C only stops this command from following it.\n"
     "Migrations go in waves, and each wave is watched for the time of --soak. Too many errors or slow requests "
     "reverse the\n"
     "wave. They stop the rollout, as does a rejected write or a gate that closes.\n\n"
     "Examples:\n"
     "  penumbra run acme\n"
     "  penumbra run --all --create --prepare                      move everything\n"
     "  penumbra run --all --create --prepare --purpose standby    keep the target in step, for failover\n"
     "  penumbra run acme --preloaded   the target was loaded from files\n"
     "  penumbra run acme --until shadow_sync --rate 5000\n"
     "  penumbra run acme --repair      also repair the differences that a verify finds\n"
     "  penumbra run --wave 5 --soak 1h                            all migrations, five at a time\n"
     "  penumbra run 'shop-*' --wave 5 --soak 1h --timeout 30m\n"
     "  penumbra run --tenants-file tenants.txt --create --wave 20",
     {{"--until PHASE", &Command::to,
       "The phase to end in (default: target_primary; for a standby, shadow_sync)",
       OneOf{"shadow_async", "shadow_sync", "target_primary"}},
      {"--create", &Command::create,
       "Create a migration for each tenant that has none; with --all, one for all the rest"},
      {"--prepare", &Command::prepare, "First check the target, then run `schema copy` and `roles copy`"},
      kPurpose,
      {"--preloaded", &Command::preloaded, "The target was loaded another way: verify and repair in place of the copy"},
      {"--allow-empty", &Command::allow_empty, "Succeed even if no tenant matches a row"},
      {"--wave N", &Command::wave, "Migrations per wave (default: 5)", Range{1, 50}},
      {"--soak DURATION", &Command::soak, "Watch each wave for this time, such as 1h, before the next one begins"},
      {"--allow-errors N", &Command::allowed_errors,
       "Client errors beyond their earlier rate that a wave may have during its soak (default: 0)"},
      {"--max-p99 DURATION", &Command::max_p99, "Reverse a wave whose p99 during its soak is higher, such as 50ms"},
      {"--copy-batch N", &Command::copy_batch,
       "Copy and verify this many migrations together before their waves switch", Range{1, 1000}},
      {"--window HH:MM-HH:MM", &Command::windows,
       "Switch to target_primary only at this time of day, in UTC; repeatable"},
      {"--detach", &Command::detach, "Start the rollout and do not follow it"},
      {"--wait", &Command::wait, "Wait at a closed gate until it opens, unless users would gain rights"},
      {"--timeout DURATION", &Command::timeout,
       "Return a migration to its former phase if it is not done after this time, such as 30m"},
      kRepair, kDiscardNewer, kRate, kParallelism,
      dry_run("Show the waves, estimate rows, bytes, passes and hours, and change nothing")}},
    {Verb::rollout_list, Topic::rollouts, Takes::nothing, run_rollout_verb, "rollout list", "",
     "List active and recent rollouts", "Example:\n  penumbra rollout list"},
    {Verb::rollout_show, Topic::rollouts, Takes::word, run_rollout_verb, "rollout show", "ID",
     "Show one rollout and its current wave",
     "Examples:\n  penumbra rollout show 7\n  penumbra rollout show 7 -o json | jq .waves", {kRolloutId}},
    {Verb::rollout_pause, Topic::rollouts, Takes::word, run_rollout_verb, "rollout pause", "ID",
     "Pause a rollout before its next switch or job",
     "Running jobs and a soak continue. The pause survives a restart.\n\nExample:\n  penumbra rollout pause 7",
     {kRolloutId, dry_run()}},
    {Verb::rollout_resume, Topic::rollouts, Takes::word, run_rollout_verb, "rollout resume", "ID",
     "Continue a paused rollout", "Example:\n  penumbra rollout resume 7", {kRolloutId, dry_run()}},
    {Verb::rollout_cancel, Topic::rollouts, Takes::word, run_rollout_verb, "rollout cancel", "ID", "End a rollout",
     "Its migrations stay in their phases, and running jobs continue.\n\nExample:\n  penumbra rollout cancel 7",
     {kRolloutId, dry_run()}},
    {Verb::copy, Topic::steps, Takes::each, run_copy_or_verify, "copy", "NAME",
     "Copy the rows that were written before shadowing began",
     "The copy runs on the server, so Ctrl-C only stops watching it. It is safe to repeat a copy.\n"
     "Exit status 1 if it failed.\n\n"
     "Examples:\n"
     "  penumbra copy acme\n"
     "  penumbra copy acme --detach\n"
     "  penumbra copy acme --rate 5000       also changes the rate of a running copy",
     {kDetach, kRate, kParallelism, dry_run()}},
    {Verb::verify, Topic::steps, Takes::each, run_copy_or_verify, "verify", "NAME",
     "Compare both clusters, cell by cell",
     "The verify runs on the server, so Ctrl-C only stops watching it.\n"
     "Exit status 0: no difference is left; 1: some are, or it failed.\n\n"
     "Examples:\n"
     "  penumbra verify acme\n"
     "  penumbra verify acme --repair\n"
     "  penumbra verify acme --sample 5\n"
     "  penumbra verify acme --report acme.json\n"
     "  penumbra verify acme -o json | jq .result.samples",
     {kRepair, kDiscardNewer,
      {"--sample PERCENT", &Command::sample_percent, "Compare a random share of the partitions; opens no gate",
       Range{1, 100}},
      {"--in-doubt", &Command::in_doubt, "Read only the rows that status shows as in doubt"},
      {"--restart", &Command::restart, "Start over instead of resuming an interrupted verify"},
      {"--report FILE", &Command::report_file, "Write the result as JSON, and as an HTML page beside it"},
      kDetach, kRate, kParallelism, dry_run()}},
    {Verb::jobs, Topic::steps, Takes::nothing, shows("/v1/jobs", render_jobs), "jobs", "",
     "List each migration's last copy or verify, with progress",
     "Examples:\n  penumbra jobs\n  penumbra jobs -o json | jq '.jobs[] | select(.state == \"failed\").error'"},
    {Verb::job_watch, Topic::steps, Takes::each, run_job_order, "job watch", "NAME",
     "Show a job's progress until it ends",
     "Ctrl-C does not stop the job. The exit status is that of `copy` or `verify`.\n"
     "If no job runs, it prints the result of the last one.\n\n"
     "Example:\n"
     "  penumbra job watch acme"},
    {Verb::job_pause, Topic::steps, Takes::each, run_job_order, "job pause", "NAME",
     "Pause a job; the pause survives a restart",
     "Work in flight finishes first. No progress is lost.\n\n"
     "Example:\n"
     "  penumbra job pause acme",
     {dry_run()}},
    {Verb::job_resume, Topic::steps, Takes::each, run_job_order, "job resume", "NAME", "Resume a paused job",
     "Example:\n  penumbra job resume acme", {dry_run()}},
    {Verb::job_stop, Topic::steps, Takes::each, run_job_order, "job stop", "NAME", "Stop a job",
     "The next `penumbra copy` or `penumbra verify` resumes where it stopped.\n\n"
     "Example:\n"
     "  penumbra job stop acme",
     {dry_run()}},
    {Verb::job_pace, Topic::steps, Takes::each, run_job_order, "job pace", "NAME",
     "Change the rate or parallelism of a running job",
     "Examples:\n  penumbra job pace acme --rate 5000\n  penumbra job pace acme --rate 0 --parallelism 4",
     {kRate, kParallelism, dry_run()}},
    {Verb::switch_, Topic::steps, Takes::each, run_phase_change, "switch", "NAME",
     "Move to the next phase, or one back",
     "The migration's requests are held during the change. The command prints for how long.\n"
     "Phases: source_only -> shadow_async -> shadow_sync -> target_primary -> target_only\n\n"
     "Examples:\n"
     "  penumbra switch acme --to shadow_async\n"
     "  penumbra switch acme --to target_primary --dry-run      show the gates\n"
     "  penumbra switch acme --to target_primary --force --reason 'INC-42: source is failing'",
     {{"--to PHASE", &Command::to, "The phase to go to",
       OneOf{"source_only", "shadow_async", "shadow_sync", "target_primary", "target_only"}},
      kShowGates, kOverrideGates, kReason}},
    {Verb::reverse, Topic::end, Takes::each, run_phase_change, "reverse", "NAME",
     "Make the source primary again: target_primary -> shadow_sync",
     "The target stays in step as the shadow, so the migration can go forward again. If a gate cannot\n"
     "be measured, the command tries again for ten minutes.\n\n"
     "Examples:\n  penumbra reverse acme --dry-run\n  penumbra reverse acme\n  penumbra reverse 'shop-*'",
     {kShowGates, kOverrideGates, kReason}},
    {Verb::complete, Topic::end, Takes::each, run_complete, "complete", "NAME",
     "Stop writing to the source: target_primary -> target_only",
     "This last step cannot be undone. On a terminal you type the migration's name to confirm it.\n"
     "It compares both clusters first, however recent the last verify is.\n"
     "It lists the tenants' rows in tables that the migration does not cover.\n"
     "The server keeps a report for an auditor, which `penumbra report` prints.\n\n"
     "Examples:\n"
     "  penumbra complete acme --dry-run\n"
     "  penumbra complete acme\n"
     "  penumbra complete acme --report acme.json\n"
     "  penumbra complete --tenants-file wave-1.txt",
     {kShowGates, kOverrideGates, kReason,
      {"--report FILE", &Command::report_file, "Also write the report as JSON, and as an HTML page beside it"}}},
    {Verb::finish, Topic::end, Takes::nothing, shows("/v1/finish", render_finish, is_unfinished), "finish", "",
     "Check that the source can be switched off, and list what is left there",
     "Looks for tables and tenants that no migration moved, and prints what applications must change to use the\n"
     "target directly. Exit status 0: nothing is left; 1: something is.\n\n"
     "Examples:\n  penumbra finish\n  penumbra finish -o json | jq '.left[]'"},
    {Verb::cancel, Topic::end, Takes::each, run_phase_change, "cancel", "NAME",
     "Return to source_only and stop writing to the target",
     "Clients are not affected. Rows on the target stay until `penumbra cleanup`; copy and verify start over next "
     "time.\n\n"
     "Examples:\n"
     "  penumbra cancel acme --dry-run\n"
     "  penumbra cancel acme 'shop-*'",
     {kShowGates, kOverrideGates, kReason}},
    {Verb::cleanup, Topic::end, Takes::each, run_cleanup, "cleanup", "NAME",
     "Delete a migration's rows from the cluster that it left",
     "It deletes on the source after `complete`, and on the target after `cancel`. You type the migration's name to\n"
     "confirm it. It runs on the server as a job, and the next `cleanup` resumes a stopped one.\n"
     "Exit status 1: it was refused, or some rows could not be read or deleted.\n\n"
     "Examples:\n"
     "  penumbra cleanup acme --dry-run\n"
     "  penumbra cleanup acme --rate 5000\n"
     "  penumbra cleanup acme --confirm acme --detach\n"
     "  penumbra cleanup 'shop-*' --confirm 32      the number of selected migrations",
     {dry_run("Show the cluster, tables and rows, and delete nothing"),
      {"--confirm NAME", &Command::confirm, "The migration's name, or the number of several, in place of the prompt"},
      {"--delete-counters", &Command::delete_counters, "Also delete counters that cannot be used again afterwards"},
      {"--force", &Command::force, "Delete in spite of what the dry run objects; requires --reason"},
      kReason, kDetach, kRate, kParallelism}},
    {Verb::failover, Topic::outage, Takes::selection, run_failover, "failover", "[NAME]...",
     "Make the surviving cluster the primary, in one step",
     "It works from any shadowed phase, and never waits for the lost cluster.\n"
     "--to target ends in target_primary, --to source in shadow_sync. Each migration gets a verdict:\n"
     "  safe        the survivor has every write that Penumbra acknowledged\n"
     "  pending     the survivor gets the missing writes from the journal first\n"
     "  at risk     some writes cannot be applied exactly; `penumbra at-risk list` has their keys afterwards\n"
     "  unknown     Penumbra cannot tell whether the survivor has every write\n"
     "  not copied  the survivor has no complete copy; the migration is not moved\n"
     "`at risk` and `unknown` require --force, or a yes to one question on a terminal. The others move anyway.\n"
     "Exit status 1: the server refused, or a migration is not copied. A dry run has the same exit status.\n\n"
     "Examples:\n"
     "  penumbra failover --all --to target --dry-run\n"
     "  penumbra failover --all --to target --reason 'INC-42: the source is lost'\n"
     "  penumbra failover acme 'shop-*' --to source",
     {{"--to target|source", &Command::cluster, "The surviving cluster", OneOf{"target", "source"}},
      {"--force", &Command::force, "Also move migrations that are at risk or unknown; writes may be lost"},
      dry_run("Show the verdicts and change nothing"), kReason}},
    {Verb::at_risk_list, Topic::outage, Takes::each_or_server, run_at_risk, "at-risk list", "[NAME]",
     "List the writes that a failover could not apply exactly",
     "Each entry has the table, the key, the reason and, if it is known, the statement.\n"
     "The list ends with the failovers that may have lost writes.\n\n"
     "Examples:\n  penumbra at-risk list\n  penumbra at-risk list acme -o json | jq -r '.at_risk[].key'"},
    {Verb::at_risk_drop, Topic::outage, Takes::each_or_server, run_at_risk, "at-risk drop", "[NAME]",
     "Clear that list after you have checked the rows",
     "The entries are deleted for good, and `status` stops warning of an unsafe failover. The clusters do not change.\n\n"
     "Examples:\n  penumbra at-risk drop acme\n  penumbra at-risk drop --all", {dry_run()}},
    {Verb::cluster_adopt, Topic::outage, Takes::nothing, run_cluster, "cluster adopt", "SIDE",
     "Accept a rebuilt source or target, and refill it",
     "Penumbra copies the schema, which may take minutes. The server then copies and verifies every migration\n"
     "whose shadow this cluster is. The command also takes a retired cluster back. On a terminal it asks first.\n\n"
     "Examples:\n  penumbra cluster adopt source --dry-run\n  penumbra cluster adopt source",
     {{"--force", &Command::force, "Adopt it although only the lost cluster had some rows; requires --reason"},
      kSide, kShowAffected, kReason}},
    {Verb::cluster_retire, Topic::outage, Takes::nothing, run_cluster, "cluster retire", "SIDE",
     "Stop using a cluster that is lost or left, and silence its alarms",
     "Penumbra completes (source) or cancels (target) every migration whose shadow this cluster is, and drops the\n"
     "writes that are pending for it. Fail over first: a primary is refused. On a terminal it asks first.\n"
     "The gates of these changes apply, so a lost source usually requires --force.\n\n"
     "Examples:\n  penumbra cluster retire source --dry-run\n  penumbra cluster retire source --force --reason INC-42",
     {kOverrideGates, kSide, kShowAffected, kReason}},
    {Verb::debug_bundle, Topic::tools, Takes::nothing, run_debug_bundle, "debug bundle", "FILE",
     "Collect diagnostics for a support ticket",
     "The archive has the version, settings, status, migrations, jobs, audit log, metrics and host details.\n"
     "It contains no passwords, tokens, keys or row values.\n\n"
     "Examples:\n"
     "  penumbra debug bundle penumbra.tar.gz\n"
     "  penumbra debug bundle penumbra.tar.gz --log /var/log/penumbra.log",
     {{"FILE", &Command::file, "The archive to write, such as penumbra.tar.gz"},
      {"--log FILE", &Command::log, "The server's log; its end is included"}}},
    {Verb::completion, Topic::tools, Takes::nothing, nullptr, "completion", "SHELL",
     "Print the completion script for bash, zsh or fish",
     "The package installs it. It completes migration names if the server is reachable.\n\n"
     "Examples:\n"
     "  source <(penumbra completion bash)\n"
     "  penumbra completion fish > ~/.config/fish/completions/penumbra.fish",
     {{"SHELL", &Command::shell, "bash, zsh or fish", OneOf{"bash", "zsh", "fish"}}}},
    {Verb::man, Topic::tools, Takes::nothing, nullptr, "man", "", "Print the man page",
     "Example:\n  penumbra man | man -l -"},
};
// clang-format on

}  // namespace

std::span<const VerbRow> verb_table() {
    return kVerbs;
}

}  // namespace penumbra::cli
