#include <cstdio>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <string>
#include <vector>

#include <unistd.h>

#include "app/commands/journal_command.h"
#include "app/commands/other_verbs.h"
#include "app/commands/rehearsed_tenant.h"
#include "app/live_settings.h"
#include "app/server.h"
#include "app/version.h"
#include "cli/cli.h"
#include "control/store/state_format.h"
#include "upgrade/state/state_upgrade.h"

namespace {

using namespace penumbra;

template <app::Purpose kPurpose>
int serve(const std::vector<std::string>& args, std::ostream& out, std::ostream& err) {
    app::Settings settings;
    if (app::wants_help(args)) {
        out << "penumbra serve: run the proxy, the background jobs and the admin API until SIGTERM.\n\n"
               "    penumbra serve --source HOST:PORT --target HOST:PORT --listen IP:PORT --admin IP:PORT --state DIR\n"
               "    penumbra serve --config FILE      the same settings in YAML; flags override the file\n\n"
            << settings.registry.help();
        return 0;
    }
    if (const auto loaded = settings.registry.load(args); !loaded) {
        err << "penumbra serve: " << loaded.error().what << "\n";
        return 2;
    }
    app::choose_log_format(settings);
    app::adopt_live_config(settings);
    app::set_log_level(settings);
    return app::run_server(settings, {app::version(), app::commit()}, kPurpose);
}

int run(const std::vector<std::string>& args) {
    control::set_state_upgrade(upgrade::upgrade_state);
    cli::Surroundings around;
    around.version = app::version_with_commit();
    around.other_verbs = app::other_verbs(around, serve<app::Purpose::serve>, serve<app::Purpose::replay>);
    around.terminal = cli::Terminal::detect();
    around.input = &std::cin;
    around.rehearse = app::make_rehearsed_tenant;
    if (const char* admin = std::getenv("PENUMBRA_ADMIN")) around.admin_variable = admin;
    if (const char* token = std::getenv("PENUMBRA_TOKEN")) around.token.text = token;
    if (const char* file = std::getenv("PENUMBRA_TOKEN_FILE"); file && *file && around.token.text.empty())
        around.token = cli::AdminToken::from_file(file);
    if (const char* ca = std::getenv("PENUMBRA_ADMIN_CA")) around.admin_tls.ca = ca;
    if (const char* certificate = std::getenv("PENUMBRA_ADMIN_CERT")) around.admin_tls.certificate = certificate;
    if (const char* key = std::getenv("PENUMBRA_ADMIN_KEY")) around.admin_tls.key = key;
    if (const char* name = std::getenv("PENUMBRA_ADMIN_SERVER_NAME")) around.admin_tls.server_name = name;
    return static_cast<int>(cli::run(args, around, std::cout, std::cerr));
}

}  // namespace

int main(int argc, char** argv) {
    try {
        return run({argv + 1, argv + argc});
    } catch (const std::exception& error) {
        std::fprintf(stderr, "penumbra: %s\n", error.what());
        return 1;
    }
}
