#include "upgrade/state/old_proof.h"

#include <optional>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "control/store/sync_note.h"
#include "etcd/json_fields.h"
#include "upgrade/state/row_editor.h"

namespace penumbra::upgrade {

namespace {

using control::CopyState;
using control::Doubt;
using control::Migration;
using control::VerifyState;
using routing::Phase;
using Cause = Doubt::Cause;

/// Derives the proof of a note without `proven_at` from the records of the copy and the verify.
void derive_proof(Migration& migration, bool is_copy_outdated) {
    auto& sync = migration.sync;
    const auto& verify = migration.verify;
    const bool is_clean = verify.state == VerifyState::clean;
    if (!routing::is_shadowed(migration.phase)) {
        sync = {.cleaned_at = sync.cleaned_at, .has_only_copy = migration.phase == Phase::target_only && !is_clean};
        return;
    }
    std::optional<Doubt> doubt;
    if (const auto* open = sync.doubts.open(); open && (!is_clean || verify.started_at < open->since)) doubt = *open;
    sync.doubts = {};
    sync.proven_at.reset();
    const bool has_rows = migration.phase == Phase::target_primary ||
                          (migration.phase == Phase::shadow_sync && migration.copy.state != CopyState::none);
    sync.is_rebuilt = sync.is_partial && doubt && migration.copy.state != CopyState::done;
    sync.is_partial = migration.copy.state != CopyState::done && (sync.is_partial || !has_rows);
    if (verify.state == VerifyState::differences)
        sync.doubts.add({.cause = Cause::differs,
                         .why = "the last verify found differences",
                         .since = verify.finished_at.value_or(0)});
    if (doubt) {
        sync.has_only_copy = !sync.is_rebuilt && (doubt->cause == Cause::unknown || sync.failed_over_at);
        sync.doubts.add({.why = doubt->why, .since = doubt->since});
        if (verify.state != VerifyState::none && verify.outdated.empty() && verify.started_at < doubt->since)
            migration.verify.outdated = doubt->why;
    } else if (!sync.is_partial && !is_copy_outdated && is_clean && verify.outdated.empty() &&
               verify.started_at >= migration.copy.finished_at) {
        sync.proven_at = verify.finished_at.value_or(0);
    } else if (sync.doubts.empty()) {
        sync.doubts.add({.why = "no verify has found the clusters equal", .since = migration.shadow_since.value_or(0)});
    }
}

/// Completes a note with one proof for all rows. Its copy no longer counts as proof.
void derive_extents(Migration& migration) {
    auto& sync = migration.sync;
    auto& verify = migration.verify;
    if (!routing::is_shadowed(migration.phase)) return;
    const bool has_ended = verify.state == VerifyState::clean || verify.state == VerifyState::differences;
    if (has_ended) sync.full_verify = {verify.started_at.value_or(0), verify.finished_at.value_or(0), verify.rows};
    const bool precedes_verify = verify.state != VerifyState::none && verify.outdated.empty();
    sync.doubts.update([precedes_verify](Doubt& one) { one.precedes_verify = precedes_verify; });
    // A second copy erases the end of the first one.
    const bool follows_copy = migration.copy.state != CopyState::running && sync.proven_at > migration.copy.finished_at;
    const bool is_only_copied = sync.proven_at && !follows_copy && !has_ended;
    if (is_only_copied || (!sync.proven_at && sync.doubts.leave_shadow_whole())) {
        sync.proven_at.reset();
        sync.doubts.add({Cause::unexplained, "no verify has compared the clusters since the copy", sync::Extent::all(),
                         migration.shadow_since.value_or(0), false, verify.state != VerifyState::none});
    }
}

/// What a note of the first releases says beyond today's members.
struct OldNote {
    bool has_proven_at = false;
    bool has_extents = false;
    control::Doubts doubts = {};
};

/// Such a note has one doubt, and one text for known differences.
control::Doubts doubts_without_extents(const boost::json::value& note, const Migration& migration) {
    const auto name = etcd::text(note, "cause");
    const auto cause = name == "in_flight"      ? Cause::in_flight
                       : name == "lost_journal" ? Cause::shadow_lost
                                                : Cause::unknown;
    control::Doubts doubts;
    if (const auto& why = note.at("doubt").as_string(); !why.empty())
        doubts.add({.cause = cause, .why = std::string(why), .since = note.at("doubt_since").as_int64()});
    if (auto why = etcd::text(note, "differences"); !why.empty())
        doubts.add({.cause = Cause::differs, .why = std::move(why), .since = migration.verify.finished_at.value_or(0)});
    return doubts;
}

/// Gives the note today's members. An interrupted upgrade has left some notes in that form.
OldNote flatten(boost::json::value& note, const Migration& migration) {
    static const auto kDefaults = boost::json::parse(R"({"doubts": [], "proven_at": -1, "switched_at": 0,
        "writer_died_at": 0, "cleaned_at": 0, "was_failover": false, "promoting": false, "only_copy": false,
        "unconfirmed": false, "rebuilt": false, "uneven_replicas": false, "newer_values": false, "repaired": false})");
    auto& members = note.as_object();
    // Release 0.1.0 has the proof twice. The member `proof` is the exact one.
    if (members.contains("proof")) {
        const auto proof = members.at("proof").as_object();
        for (const auto& [name, value] : proof) members[name] = value;
    }
    OldNote old{.has_proven_at = members.contains("proven_at"), .has_extents = members.contains("doubts")};
    if (!old.has_extents) old.doubts = doubts_without_extents(note, migration);
    add_missing(note, kDefaults);
    return old;
}

}  // namespace

Status read_old_proof(std::string_view note, bool is_copy_outdated, Migration& migration) {
    const bool is_shadowed = routing::is_shadowed(migration.phase);
    auto& sync = migration.sync;
    sync = {};
    if (note.empty() && !is_shadowed) return ok();
    OldNote old;
    if (!note.empty()) {
        const auto flat = edited_json(note, [&](boost::json::value& value) { old = flatten(value, migration); });
        if (!flat) return fail(Errc::corrupt, "the sync note is damaged");
        TRY(control::decode_sync(*flat, migration));
    }
    if (!old.has_extents) sync.doubts = std::move(old.doubts);
    // The first releases can end shadowing without writing the note.
    const bool is_left_over = !is_shadowed && (sync.proven_at || !sync.doubts.empty());
    if (!old.has_proven_at || is_left_over) derive_proof(migration, is_copy_outdated);
    if (!old.has_extents) derive_extents(migration);
    sync.was_failover |= sync.failed_over_at.has_value();
    return ok();
}

}  // namespace penumbra::upgrade
