#include "app/commands/config_command.h"

#include <algorithm>
#include <ostream>
#include <thread>

#include <boost/algorithm/string/split.hpp>
#include <fmt/format.h>

#include "app/commands/journal_command.h"
#include "app/commands/replacement_check.h"
#include "app/settings/addresses.h"
#include "app/settings/admin_tokens.h"
#include "app/settings/combinations.h"
#include "app/settings/keyspace_names.h"
#include "app/settings/live_config.h"
#include "app/settings/login_map.h"
#include "app/settings/memory.h"
#include "app/settings/settings_page.h"
#include "app/settings/settings_schema.h"
#include "app/settings/tls_legs.h"
#include "app/settings/weaker_links.h"
#include "base/log.h"
#include "config/describe.h"
#include "config/settings_file.h"
#include "cql/ddl/datacenter_names.h"
#include "routing/tenant_columns.h"

namespace penumbra::app {

namespace {

constexpr const char* kHelp =
    "penumbra config: the settings of `penumbra serve`\n\n"
    "    penumbra config check FILE [--flag VALUE]...   validate names, values, files and addresses\n"
    "    penumbra config show [FILE] [--flag VALUE]...  print values with their origin; --all adds defaults\n"
    "    penumbra config explain KEY                    describe one setting\n"
    "    penumbra config example                        print a commented file with every setting\n"
    "    penumbra config reference                      print every setting as Markdown\n"
    "    penumbra config schema                         print every setting as JSON Schema\n\n"
    "No cluster is contacted, except by `check --replaces ADMIN[,ADMIN]...`. It also fails if a restart with FILE\n"
    "would end the service of the proxies at these admin addresses. The first one stays if the fleet shrinks.\n"
    "It fails for a fleet of another protocol, unless `--restarts-all` says that all proxies stop first.\n\n"
    "Exit status: 0 valid; 1 errors, each as FILE:LINE:COLUMN; 2 wrong usage.\n";

/// FILE [--flag VALUE]... as the flags of `penumbra serve`.
std::vector<std::string> serve_flags(std::vector<std::string> words) {
    if (!words.empty() && !words[0].starts_with("--")) words.insert(words.begin(), "--config");
    return words;
}

/// What is wrong with a setting, at its place in the file that gave it. Checks name settings as flags do.
std::string placed(const config::AnySetting* setting, const std::string& what) {
    const auto& origin = setting ? setting->origin() : what;
    const auto colon = origin.rfind(':');
    if (!setting || colon == std::string::npos) return what;  // a flag, the environment or a default
    const auto file = origin.substr(0, colon);
    const auto text = config::read_settings_file(file);
    const auto entries = config::read_entries(text ? text.value() : std::string(), file);
    for (const auto& entry : entries ? entries.value() : std::vector<config::FileEntry>{}) {
        if (fmt::format("{}:{}", file, entry.line) == origin)
            return fmt::format("{}:{}: {}", origin, entry.column, what.substr(2));
    }
    return what;
}

/// Removes `--replaces A,B` from the words, and returns its addresses.
std::vector<std::string> take_replaced(std::vector<std::string>& words) {
    std::vector<std::string> admins;
    const auto flag = std::ranges::find(words, "--replaces");
    if (words.end() - flag < 2) return admins;
    boost::split(admins, flag[1], [](char one) { return one == ','; });
    words.erase(flag, flag + 2);
    return admins;
}

int check(std::vector<std::string> words, const cli::Surroundings& around, std::ostream& out, std::ostream& err) {
    const auto admins = take_replaced(words);
    const auto restart = std::erase(words, "--restarts-all") > 0 ? Restart::all : Restart::rolling;
    if (words.empty()) {
        err << "penumbra config check: FILE is required\n";
        return 2;
    }
    Settings settings;
    auto right = settings.registry.load(serve_flags(words));
    if (right) right = check_settings(settings);
    if (right && !admins.empty()) {
        Log::set_level(LogLevel::error);  // the log would repeat a cluster's failure at every retry
        const auto compared = check_replacement(settings, admins, restart, around);
        if (!compared) right = fail(compared.error());
        if (compared && !compared.value()) out << "no proxy responds, so the clusters were not checked\n";
    }
    if (!right) {
        err << right.error().what << "\n";
        return 1;
    }
    const auto given =
        std::ranges::count_if(settings.registry.all(), [](const auto* setting) { return !setting->origin().empty(); });
    out << fmt::format("{}: {} settings, no errors\n", words[0], given);
    return 0;
}

int show(std::vector<std::string> words, std::ostream& out, std::ostream& err) {
    const bool all = std::erase(words, "--all") > 0;
    Settings settings;
    const auto loaded = settings.registry.load(serve_flags(std::move(words)));
    out << config::show(settings.registry, all);
    if (loaded) return 0;
    err << loaded.error().what << "\n";
    return 1;
}

int explain(const std::vector<std::string>& words, std::ostream& out, std::ostream& err) {
    if (words.size() != 1) {
        err << "penumbra config explain: give one KEY, such as hold-timeout\n";
        return 2;
    }
    const Settings settings;
    const auto key = words[0].substr(std::min(words[0].find_first_not_of('-'), words[0].size()));
    if (const auto* setting = settings.registry.find(key)) {
        out << config::explain(*setting);
        return 0;
    }
    const auto meant = settings.registry.nearest(key);
    err << fmt::format(
        "there is no setting '{}'{}\n", key,
        meant.empty() ? "; `penumbra config reference` lists them all" : fmt::format("; did you mean '{}'?", meant));
    return 1;
}

}  // namespace

Status check_settings(const Settings& settings) {
    std::string problems;
    const auto see = [&](const auto& result, std::string_view setting = {}) {
        if (result) return;
        auto what = result.error().what;
        if (!setting.empty() && !what.starts_with("--")) what = fmt::format("--{}: {}", setting, what);
        const auto end = std::min(what.find_first_of(" :"), what.size());
        const auto* named = what.starts_with("--") ? settings.registry.find(what.substr(2, end - 2)) : nullptr;
        problems += (problems.empty() ? "" : "\n") + placed(named, what);
    };
    see(contact_points(settings.source(), "source"));
    see(contact_points(settings.target(), "target"));
    for (const auto side : routing::kSides) see(node_routes(settings, side, nullptr));
    const auto listen = Endpoint::parse(settings.listen(), 9042);
    see(listen, "listen");
    if (listen) {
        // Names may be known on the proxy's own network alone.
        const auto not_here = [](const HostPort&) -> Result<std::vector<Endpoint>> {
            return fail(Errc::unavailable, "");
        };
        const auto ring = proxy_ring(settings, listen.value(), not_here);
        if (ring || ring.error().code != Errc::unavailable) see(ring);
    }
    see(admin_access(settings), "admin");
    see(cql::ddl::parse_datacenter_names(settings.map_datacenter()), "map-datacenter");
    see(choose_keyspace_map(settings), "map-keyspace");
    see(check_live_settings(settings));
    if (!settings.live_config().empty()) see(read_again(settings));
    see(check_combinations(settings));
    see(check_links(settings));
    see(routing::TenantColumns::make("", settings.tenant_rules()), "tenant-rules");
    const auto tls = TlsLegs::load(settings);
    see(tls);
    if (tls) see(state_place(settings.state(), settings.data(), settings.state_access, tls.value().state));
    proxy::LoginPolicy policy;
    if (!settings.login_map().empty()) see(read_login_map(settings.login_map(), policy), "login-map");
    const std::size_t cores = std::max(1u, std::thread::hardware_concurrency());
    see(check_memory(settings, settings.shards() == 0 ? cores : settings.shards()));
    if (problems.empty()) return ok();
    return fail(Errc::invalid_argument, problems);
}

int run_config(const cli::Surroundings& around, const std::vector<std::string>& args, std::ostream& out,
               std::ostream& err) {
    if (args.empty() || wants_help(args)) {
        (args.empty() ? err : out) << kHelp;
        return args.empty() ? 2 : 0;
    }
    const std::vector<std::string> words(args.begin() + 1, args.end());
    if (args[0] == "check") return check(words, around, out, err);
    if (args[0] == "show") return show(words, out, err);
    if (args[0] == "explain") return explain(words, out, err);
    if (args[0] == "reference" || args[0] == "example" || args[0] == "schema") {
        out << (args[0] == "example" ? example_file() : args[0] == "schema" ? settings_schema() : settings_page());
        return 0;
    }
    err << fmt::format("there is no verb `config {}`\n\n{}", args[0], kHelp);
    return 2;
}

}  // namespace penumbra::app
