#pragma once

#include "cli/commands/session.h"

/// The handlers that have a file of their own. The others are in single_request.h.
namespace penumbra::cli {

/// `penumbra top`: polls the server and draws its state.
Exit run_top(Session& session);
/// `penumbra tenant discover`: asks until the server has read all tables.
Exit run_discover(Session& session);
/// `penumbra roles diff` and `penumbra roles copy`.
Exit run_roles(Session& session);
/// `penumbra rehearse`: takes a tenant of its own through every phase and back, under load.
Exit run_rehearsal(Session& session);
/// `penumbra run`: starts a rollout on the server, and follows it.
Exit run_rollout(Session& session);
/// `penumbra rollout list`, `show`, `pause`, `resume` and `cancel`.
Exit run_rollout_verb(Session& session);
/// `penumbra copy` and `penumbra verify`.
Exit run_copy_or_verify(Session& session);
/// `penumbra job watch`, `pause`, `resume`, `stop` and `pace`.
Exit run_job_order(Session& session);
/// `penumbra complete`: the change of phase, and then the files of --report.
Exit run_complete(Session& session);
/// `penumbra cleanup`: shows the plan, asks for the name, and follows the job.
Exit run_cleanup(Session& session);
/// Runs `penumbra undo list`, `export`, `restore` or `drop`, page by page.
Exit run_undo(Session& session);
/// Runs `penumbra failover`, without a prompt. The exit status is 1 if the survivor lacks a selected migration.
Exit run_failover(Session& session);
/// Runs `penumbra at-risk list`, page by page, or `drop`.
Exit run_at_risk(Session& session);
/// Runs `penumbra cluster adopt` or `retire`. On a terminal it shows the dry run and asks for confirmation.
Exit run_cluster(Session& session);
/// `penumbra debug bundle`: writes what a support ticket needs into one archive.
Exit run_debug_bundle(Session& session);

}  // namespace penumbra::cli
