#include "app/commands/state_command.h"

#include <algorithm>
#include <ostream>

#include <fmt/format.h>

#include "app/settings/state_access.h"
#include "storage/sqlite.h"

namespace penumbra::app {

namespace {

constexpr const char* kHelp =
    "penumbra state: where the state of a server is that does not run\n\n"
    "    penumbra state move --from DIR --to etcd://HOST:2379,HOST2:2379/NAME     into etcd\n"
    "    penumbra state move --from etcd://HOST:2379,HOST2:2379/NAME --to DIR     and back\n\n"
    "DIR is the server's directory. The journal and all else in it stay there: afterwards the server runs with\n"
    "--state etcd://... --data DIR. A destination that has a state is refused; a move that was cut off is taken up by\n"
    "the same command.\n\n";

/// A login and certificates are given as to `penumbra serve`.
struct MoveSettings {
    config::Registry registry;
    config::Setting<std::string> from{registry, "from", "Where the state is.", "/var/lib/penumbra", {.required = true}};
    config::Setting<std::string> to{
        registry, "to", "Where it goes.", "etcd://10.0.0.1:2379/penumbra", {.required = true}};
    config::Setting<bool> if_any{registry, "if-any", "No state there, or one that was moved before, is no error.",
                                 false};
    StateAccess access{registry};
};

/// Whether `error` says that there is nothing to do.
bool is_done(const Error& error, const MoveSettings& settings) {
    if (error.code == Errc::not_found) return true;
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

Result<std::size_t> move(const MoveSettings& settings) {
    const bool into_etcd = etcd::is_etcd(settings.to());
    const auto& directory = into_etcd ? settings.from() : settings.to();
    TRY(const auto tls, make_client_tls(settings.access.tls, "state-tls"));
    const auto place = [&](const std::string& text) {
        return state_place(text, etcd::is_etcd(text) ? directory : "", settings.access, tls);
    };
    TRY(const auto from, place(settings.from()));
    TRY(const auto to, place(settings.to()));
    return control::StateStore::move(from, to);
}

}  // namespace

int run_state(const std::vector<std::string>& args, std::ostream& out, std::ostream& err) {
    MoveSettings settings;
    const bool asks = std::ranges::any_of(args, [](const auto& arg) { return arg == "--help" || arg == "-h"; });
    if (args.empty() || asks) {
        (asks ? out : err) << kHelp << settings.registry.help();
        return asks ? 0 : 2;
    }
    if (args[0] != "move") {
        err << fmt::format("penumbra: there is no verb `state {}`\nTry `penumbra state --help`.\n", args[0]);
        return 2;
    }
    if (const auto loaded = settings.registry.load({args.begin() + 1, args.end()}); !loaded) {
        err << fmt::format("penumbra: {}\nTry `penumbra state --help`.\n", loaded.error().what);
        return 2;
    }
    const auto moved = move(settings);
    if (!moved && settings.if_any() && is_done(moved.error(), settings)) {
        out << fmt::format("nothing to move from {}\n", settings.from());
        return 0;
    }
    if (!moved) {
        err << fmt::format("penumbra: {}\n", moved.error().what);
        return 1;
    }
    const bool into_etcd = etcd::is_etcd(settings.to());
    out << fmt::format("{} rows moved. Start the server with --state {}{}\n", moved.value(), settings.to(),
                       into_etcd ? fmt::format(" --data {}", settings.from()) : "");
    return 0;
}

}  // namespace penumbra::app
