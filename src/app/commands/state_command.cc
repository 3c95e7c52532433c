#include "app/commands/state_command.h"

#include <algorithm>
#include <ostream>

#include <fmt/format.h>

#include "app/commands/journal_command.h"
#include "app/settings/state_access.h"
#include "base/plural.h"
#include "control/store/state_recovery.h"
#include "member/founding.h"
#include "member/rebuild.h"
#include "storage/sqlite.h"

namespace penumbra::app {

namespace {

constexpr const char* kHelp =
    "penumbra state: back up, restore, rebuild or move the stored state\n\n"
    "    penumbra state backup --state PLACE --to FILE          even while the server runs\n"
    "    penumbra state restore --state PLACE --from FILE       for a stopped server\n"
    "    penumbra state rebuild --state etcd://...              after etcd was restored or emptied\n"
    "    penumbra state move --from PLACE --to PLACE            into etcd, or back\n\n"
    "PLACE is a directory or etcd://HOST:2379,HOST2:2379/NAME. `penumbra state VERB --help` lists the flags.\n";

constexpr const char* kBackupHelp =
    "penumbra state backup --state PLACE --to FILE\n\n"
    "Writes migrations, jobs and the audit log to one checksummed file. The server may be running.\n"
    "The backup does not include the journal.\n\n";

constexpr const char* kRestoreHelp =
    "penumbra state restore --state PLACE [--data DIR] --from FILE\n\n"
    "Replaces the state with a backup. Stop the server, or all proxies of a fleet, first.\n"
    "Shadowed migrations are unknown afterwards, until they are verified again.\n\n";

constexpr const char* kRebuildHelp =
    "penumbra state rebuild --state etcd://HOST:2379/NAME [--data DIR]\n\n"
    "Refills an older or empty etcd from the copy of the state that each proxy keeps in its --data.\n"
    "Shadowed migrations are unknown afterwards, until they are verified again.\n\n";

constexpr const char* kMoveHelp =
    "penumbra state move: moves the state of a stopped server\n\n"
    "    penumbra state move --from DIR --to etcd://HOST:2379,HOST2:2379/NAME     into etcd\n"
    "    penumbra state move --from etcd://HOST:2379,HOST2:2379/NAME --to DIR     and back\n\n"
    "DIR is the server's directory. The journal and the other files stay there, so start the server with\n"
    "--state etcd://... --data DIR. A destination that has a state is refused; the same command resumes an\n"
    "interrupted move.\n\n";

/// A login and certificates are given as to `penumbra serve`.
struct MoveSettings {
    config::Registry registry;
    config::Setting<std::string> from{registry, "from", "Where the state is.", "/var/lib/penumbra", {.required = true}};
    config::Setting<std::string> to{
        registry, "to", "Where it goes.", "etcd://10.0.0.1:2379/penumbra", {.required = true}};
    config::Setting<bool> if_any{registry, "if-any", "Succeed if there is no state, or if it was already moved.",
                                 false};
    StateAccess access{registry};
};

struct PlaceSettings {
    config::Registry registry;
    config::Setting<std::string> state{
        registry, "state", "The server's --state.", "etcd://10.0.0.1:2379/penumbra", {.required = true}};
    config::Setting<std::filesystem::path> data{registry, "data", "The server's --data, if the state is in etcd.", ""};
    StateAccess access{registry};
};

struct BackupSettings : PlaceSettings {
    config::Setting<std::filesystem::path> to{
        registry, "to", "The backup file; - is the standard output.", "state.backup", {.required = true}};
};

struct RestoreSettings : PlaceSettings {
    config::Setting<std::filesystem::path> from{
        registry, "from", "The backup file; - is the standard input.", "state.backup", {.required = true}};
    config::Setting<bool> force{registry, "force", "Replace an existing state.", false};
    config::Setting<bool> allow_rollback{registry, "allow-rollback",
                                         "Restore even if tenants return to a cluster that they left.", false};
};

struct RebuildSettings : PlaceSettings {
    config::Setting<bool> force{registry, "force", "Rebuild although a safety check fails.", false};
};

/// Unlike a server, these verbs can use etcd without --data.
Result<control::StatePlace> place_of(const PlaceSettings& settings) {
    TRY(const auto tls, make_client_tls(settings.access.tls, "state-tls"));
    if (!etcd::is_etcd(settings.state())) return state_place(settings.state(), settings.data(), settings.access, tls);
    TRY(auto options, etcd_options(settings.state(), settings.access, tls));
    options.timeout = Seconds(5);  // no request waits for these verbs
    return control::StatePlace{settings.data(), std::move(options)};
}

std::string summary_of(const control::RoutingState& state) {
    return fmt::format("{} at epoch {}", plural(state.migrations.size(), "migration"), state.epoch.value());
}

std::string recovered(std::string_view done, const control::RoutingState& state) {
    const auto shadowed = std::ranges::count_if(state.migrations, routing::is_shadowed, &control::Migration::phase);
    const bool awaits = control::awaits_confirmation(state);
    return fmt::format("{} {}{}{}", done, summary_of(state),
                       shadowed == 0 ? "" : fmt::format("; {} unknown until verified again", shadowed),
                       awaits ? "\nA tenant that may have moved since the backup is not served until its phase is "
                                "confirmed; see `penumbra status` and `penumbra check`."
                              : "");
}

Result<std::string> run_backup(const BackupSettings& settings) {
    TRY(const auto place, place_of(settings));
    TRY(const auto state, control::back_up_state(place, settings.to()));
    return fmt::format("saved {} to {}", summary_of(state),
                       settings.to() == "-" ? "the standard output" : settings.to().string());
}

Result<std::string> run_restore(const RestoreSettings& settings) {
    TRY(const auto place, place_of(settings));
    const control::RestoreOptions options{settings.force(), settings.allow_rollback()};
    TRY(const auto state, control::restore_state(place, settings.from(), options, Clock::system().wall_micros()));
    return recovered("restored", state);
}

Result<std::string> run_rebuild(const RebuildSettings& settings) {
    TRY(const auto place, place_of(settings));
    if (!place.etcd)
        return fail(Errc::invalid_argument,
                    "only a --state in etcd can be rebuilt; use `penumbra state restore` for a directory");
    TRY(const auto of_fleet, member::rebuild_fleet(*place.etcd, place.directory, settings.force()));
    if (of_fleet) return recovered("rebuilt", *of_fleet);
    if (place.directory.empty())
        return fail(Errc::invalid_argument,
                    "no proxy of a fleet has found this etcd older than its disk. Start the proxies once, or give the "
                    "directory of a stopped server as --data");
    TRY(const auto state,
        control::rebuild_from_copy(*place.etcd, place.directory, settings.force(), Clock::system().wall_micros()));
    return recovered("rebuilt", state);
}

/// Whether `error` says that there is nothing to do.
bool is_done(const Error& error, const MoveSettings& settings) {
    if (error.code == Errc::not_found || error.code == Errc::already_exists) return true;
    if (error.code != Errc::conflict || etcd::is_etcd(settings.from())) return false;
    // The server may be running from there by now, and keeps everybody else out.
    auto left = storage::Database::open_to_read(std::filesystem::path(settings.from()) / "state.db");
    if (!left) return false;
    auto query = left.value().query("SELECT value FROM notes WHERE key = 'moved_to'");
    const auto found = query.step();
    if (!found || !found.value()) return false;
    // etcd may have other members than then.
    const auto gone_to = etcd::parse_etcd(query.text(0));
    const auto to = etcd::parse_etcd(settings.to());
    return gone_to && to && gone_to.value().name == to.value().name;
}

Result<std::string> run_move(const MoveSettings& settings) {
    const bool into_etcd = etcd::is_etcd(settings.to());
    const auto& directory = into_etcd ? settings.from() : settings.to();
    TRY(const auto tls, make_client_tls(settings.access.tls, "state-tls"));
    const auto place = [&](const std::string& text) {
        return state_place(text, etcd::is_etcd(text) ? directory : "", settings.access, tls);
    };
    TRY(const auto from, place(settings.from()));
    TRY(const auto to, place(settings.to()));
    if (from.etcd && !to.etcd) {
        TRY(member::check_fleet_has_stopped(from));
    }
    auto moved = control::StateStore::move(from, to);
    if (!moved && settings.if_any() && is_done(moved.error(), settings))
        return fmt::format("nothing to move from {}", settings.from());
    TRY(const auto rows, std::move(moved));
    return fmt::format("{} rows moved. Start the server with --state {}{}", rows, settings.to(),
                       into_etcd ? fmt::format(" --data {}", settings.from()) : "");
}

template <class Flags>
int run_state_verb(Result<std::string> (*run)(const Flags&), std::string_view help,
                   const std::vector<std::string>& args, std::ostream& out, std::ostream& err) {
    Flags settings;
    if (wants_help(args)) {
        out << help << settings.registry.help();
        return 0;
    }
    if (const auto loaded = settings.registry.load({args.begin() + 1, args.end()}); !loaded) {
        err << fmt::format("penumbra: {}\nTry `penumbra state {} --help`.\n", loaded.error().what, args[0]);
        return 2;
    }
    const auto done = run(settings);
    if (!done) {
        err << fmt::format("penumbra: {}\n", done.error().what);
        return 1;
    }
    const auto* to = settings.registry.find("to");
    (to && to->text() == "-" ? err : out) << done.value() << '\n';
    return 0;
}

}  // namespace

int run_state(const std::vector<std::string>& args, std::ostream& out, std::ostream& err) {
    if (args.empty()) {
        err << kHelp;
        return 2;
    }
    if (args[0] == "backup") return run_state_verb(run_backup, kBackupHelp, args, out, err);
    if (args[0] == "restore") return run_state_verb(run_restore, kRestoreHelp, args, out, err);
    if (args[0] == "rebuild") return run_state_verb(run_rebuild, kRebuildHelp, args, out, err);
    if (args[0] == "move") return run_state_verb(run_move, kMoveHelp, args, out, err);
    if (wants_help(args)) {
        out << kHelp;
        return 0;
    }
    err << fmt::format("penumbra: there is no verb `state {}`\nTry `penumbra state --help`.\n", args[0]);
    return 2;
}

}  // namespace penumbra::app
