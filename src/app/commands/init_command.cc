#include "app/commands/init_command.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <ostream>
#include <string_view>
#include <utility>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "app/commands/cluster_survey.h"
#include "app/commands/config_command.h"
#include "app/commands/journal_command.h"
#include "app/commands/proposal.h"
#include "app/commands/rights_warnings.h"
#include "app/settings/bundle.h"
#include "app/settings/weaker_links.h"
#include "base/log.h"
#include "base/output_file.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"
#include "config/describe.h"
#include "config/flags.h"
#include "control/checks/cluster_advice.h"
#include "control/checks/distance.h"
#include "etcd/options.h"
#include "routing/own_tables.h"

namespace penumbra::app {

namespace {

constexpr const char* kInitHelp =
    "penumbra init: read both clusters and write a settings file for `penumbra serve`\n\n"
    "    penumbra init --source HOST[:PORT] --target HOST[:PORT] [FLAGS]\n\n"
    "  --output FILE                The file to write (default: penumbra.yaml)\n"
    "  --overwrite                  Replace existing files\n"
    "  --source-user NAME           Login for the source, if it requires one\n"
    "  --source-password-file FILE\n"
    "  --target-user NAME           Login for the target, if it requires one\n"
    "  --target-password-file FILE\n\n"
    "Every other flag of `penumbra serve` works too, such as --source-tls.ca, and goes into the file. Unless you give\n"
    "them, init chooses --listen, --state, --map-datacenter and --tenant-column. A password from a flag or the\n"
    "environment is stored in a file of its own. If the source has TLS, init names the settings that the other links\n"
    "still lack. It prints one script with the grants that Penumbra's users lack. The clusters do not change.\n\n"
    "Exit status: 0 the file is written; 1 it is not; 2 wrong usage.\n";

/// The packaged service reads its settings here.
constexpr std::string_view kServiceFile = "/etc/penumbra/penumbra.yaml";

struct InitFlags {
    Settings settings;
    config::Setting<std::filesystem::path> output{settings.registry, "output", "The file to write.", "penumbra.yaml"};
    config::Setting<bool> overwrite{settings.registry, "overwrite", "Replace existing files.", false};
};

struct InitArguments {
    std::filesystem::path output;  ///< absolute
    bool overwrites = false;
    std::vector<std::string> flags;             ///< of `penumbra serve`
    std::map<std::string, std::string> values;  ///< of these flags, by name
};

/// The server may run in another working directory.
std::string absolute_path(const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).lexically_normal().string();
}

Result<InitArguments> parse_init_arguments(const std::vector<std::string>& args) {
    InitFlags all_flags;
    auto& [settings, output, overwrite] = all_flags;
    // The registry requires these two. An empty value leaves the choice to init.
    std::vector<std::string> all{"--listen=", "--state="};
    all.insert(all.end(), args.begin(), args.end());
    TRY(const auto flags, config::parse_flags(settings.registry, all));
    InitArguments parsed;
    for (const auto& [name, value] : flags) {
        if (name == "config") return fail(Errc::invalid_argument, "init reads no --config; use --output FILE");
        if (name == output.name() || name == overwrite.name()) continue;
        parsed.flags.push_back(fmt::format("--{}={}", name, value));
        parsed.values[name] = value;
    }
    TRY(settings.registry.load(all));
    if (output().empty()) return fail(Errc::invalid_argument, "--output requires a value: --output FILE");
    parsed.output = absolute_path(output());
    parsed.overwrites = overwrite();
    return parsed;
}

using FileTexts = std::map<std::filesystem::path, std::string>;

/// The settings file, and one file for each secret that has none yet.
FileTexts compose_files(const Settings& settings, const Proposal& proposal, const InitArguments& arguments) {
    FileTexts files;
    auto& yaml = files[arguments.output];
    yaml =
        "# Settings of `penumbra serve`, written by `penumbra init`. `penumbra config example` prints all settings.\n"
        "# After a change, run `penumbra config check` on this file.\n";
    for (const auto* setting : settings.registry.all()) {
        if (setting->origin().empty() && setting != &settings.admin) continue;
        auto name = setting->name();
        auto value = setting->text();
        auto comment = setting->help();
        const bool is_path = setting->kind() == config::Codec<std::filesystem::path>::kKind ||
                             (setting == &settings.state && !etcd::is_etcd(value));
        if (is_path) value = absolute_path(value);
        if (const auto bundle = bundle_of({value});
            bundle && (setting == &settings.source || setting == &settings.target))
            value = std::string(kBundlePrefix) + absolute_path(*bundle);
        if (setting->secret()) {
            if (value.empty()) continue;
            name += "-file";
            const bool has_file = setting->origin() == "--" + name;
            const auto file = has_file ? absolute_path(arguments.values.at(name))
                                       : (arguments.output.parent_path() / setting->name()).string();
            if (!has_file) files[file] = value + "\n";
            value = file;
        }
        const auto chosen = std::ranges::find(proposal.choices, name, &Proposal::Choice::setting);
        if (chosen != proposal.choices.end()) comment += " " + cli::printable(chosen->why);
        yaml += "\n" + config::yaml_entry(comment, name, value);
    }
    for (const auto& link : weaker_links(settings)) {
        yaml += fmt::format(
            "\n# The source has TLS, so the link `{}` requires these, or its name in accept-weaker-links.\n",
            link.name);
        for (const auto& line : link.missing) yaml += fmt::format("#{}\n", line);
    }
    return files;
}

Status write_files(const FileTexts& files, bool overwrites) {
    for (const auto& [path, text] : files) {
        if (!overwrites && std::filesystem::exists(path)) {
            return fail(Errc::already_exists,
                        fmt::format("{} exists; give --overwrite, or another --output", path.native()));
        }
    }
    for (const auto& [path, text] : files) {
        // A file that exists would keep its permissions, and it may get a password.
        std::error_code error;
        using std::filesystem::perms;
        if (std::filesystem::is_regular_file(path))
            std::filesystem::permissions(path, perms::owner_read | perms::owner_write, error);
        if (error) return fail(system_error("chmod", path.native(), error.value()));
        TRY(write_output(path, text, 0600));
    }
    return ok();
}

std::string shell_word(const std::string& text) {
    constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._:-";
    if (text.find_first_not_of(kPlain) == std::string::npos) return text;
    return "'" + boost::replace_all_copy(text, "'", "'\\''") + "'";
}

std::string describe_findings(const ClusterSurvey& source, const ClusterSurvey& target, const Proposal& proposal) {
    cli::Table clusters({{"CLUSTER"}, {"NAME"}, {"VERSION"}, {"NODES", cli::Align::right}, {"DATA CENTRE"}});
    for (const auto* survey : {&source, &target}) {
        const auto& topology = *survey->topology;
        const auto version =
            topology.is_scylla ? "ScyllaDB " + topology.scylla_version : "Cassandra " + topology.release_version();
        clusters.add({survey == &source ? "source" : "target", cli::printable(topology.cluster_name),
                      cli::printable(version), std::to_string(topology.nodes.size()),
                      cli::printable(topology.local_datacenter)});
    }
    cli::Table choices({{"SETTING"}, {"VALUE"}, {"WHY"}});
    for (const auto& one : proposal.choices)
        choices.add({one.setting, cli::printable(one.value), cli::printable(one.why)});
    auto text = clusters.str() +
                fmt::format("\n{}.\n", control::Distance{source.round_trip, target.round_trip}.describe()) +
                (proposal.choices.empty() ? "" : "\n" + choices.str());
    for (const auto& warning : proposal.warnings) text += fmt::format("\nWarning: {}.\n", cli::printable(warning));
    return text;
}

std::string describe_grants(const ClusterSurvey& source, const ClusterSurvey& target) {
    std::string script;
    for (const auto* survey : {&source, &target}) {
        auto grants = survey->grants;
        if (grants) grants->gets_roles = survey == &target;
        const auto part = grants ? control::grant_script(grants.value(), *survey->schema, *source.schema)
                                 : fmt::format("-- The permissions could not be read: {}\n",
                                               cli::printable(survey->grants.error().what));
        if (!part.empty()) script += fmt::format("\n-- ON THE {}\n{}", survey == &source ? "SOURCE" : "TARGET", part);
    }
    if (script.empty()) return "Penumbra's users have every permission that a move requires.\n";
    return "Give Penumbra's users their permissions. Run each part as an administrator of its cluster:\n" + script;
}

std::string next_commands(const Settings& settings, const std::filesystem::path& output, const FileTexts& files) {
    std::string written;
    for (const auto& [path, text] : files) written += " " + shell_word(path);
    auto text = fmt::format("Wrote{}\n\n", written);
    if (const auto links = weaker_links(settings); !links.empty()) {
        text += "The server does not start until you have completed the end of the settings file:\n";
        for (const auto& link : links) text += fmt::format("  {}\n", link.describe());
        text += "\n";
    }
    text += "Start the server:\n";
    text += output == kServiceFile ? fmt::format("  chown penumbra{}\n  systemctl enable --now penumbra\n", written)
                                   : fmt::format("  penumbra serve --config {}\n", shell_word(output));
    text += "\nThen, once the applications connect through Penumbra:\n";
    if (!settings.admin.origin().empty()) {
        const auto* scheme = settings.admin_tls.certificate().empty() ? "" : "https://";
        text += fmt::format("  export PENUMBRA_ADMIN={}\n", shell_word(scheme + settings.admin()));
    }
    return text +
           "  penumbra run --all --create --prepare                      # move everyone\n"
           "  penumbra run TENANT --create --prepare                     # or one tenant first\n"
           "  penumbra run --all --create --prepare --purpose standby    # or keep a standby\n";
}

void warn_of_clusters(const ClusterSurvey& source, const ClusterSurvey& target, Proposal& proposal) {
    auto held = target.schema->tables();
    std::erase_if(held, [&](const auto* table) { return !routing::is_application_table(*target.schema, *table); });
    for (const auto& advice : {control::node_advice(routing::Side::source, *source.topology, source.down),
                               control::node_advice(routing::Side::target, *target.topology, target.down),
                               control::target_advice(*source.schema, held)})
        proposal.warnings.insert(proposal.warnings.end(), advice.begin(), advice.end());
}

/// Returns what to print.
Result<std::string> initialise(const Settings& given, const InitArguments& arguments) {
    TRY(const auto source, survey_cluster(given, routing::Side::source, WithGrants::yes));
    TRY(const auto target, survey_cluster(given, routing::Side::target, WithGrants::yes));
    TRY(const auto own, local_address_towards(source.topology->contact));
    TRY(auto proposal, propose_settings(given, source, target, own));
    warn_of_clusters(source, target, proposal);
    TRY(const auto about_rights, rights_warnings(given, source, target));
    proposal.warnings.insert(proposal.warnings.end(), about_rights.begin(), about_rights.end());
    if (given.state().empty()) {
        const auto beside = (arguments.output.parent_path() / "penumbra-state").string();
        proposal.choices.push_back({"state", arguments.output == kServiceFile ? "/var/lib/penumbra" : beside,
                                    "It must be on a local disk that survives a restart."});
    }
    auto flags = arguments.flags;
    for (const auto& one : proposal.choices) flags.push_back(fmt::format("--{}={}", one.setting, one.value));
    Settings settings;
    TRY(settings.registry.load(flags));
    // Only the operator has certificates for the weaker links, so the file proposes their settings.
    auto accepted = settings.accept_weaker_links();
    for (const auto& link : weaker_links(settings)) accepted.emplace_back(link.name);
    Settings completed;
    TRY(completed.registry.load(flags));
    completed.accept_weaker_links.set(std::move(accepted));
    TRY(check_settings(completed));
    const auto files = compose_files(settings, proposal, arguments);
    TRY(write_files(files, arguments.overwrites));
    return describe_findings(source, target, proposal) + "\n" + describe_grants(source, target) + "\n" +
           next_commands(settings, arguments.output, files);
}

}  // namespace

int run_init(const std::vector<std::string>& args, std::ostream& out, std::ostream& err) {
    if (wants_help(args)) {
        out << kInitHelp;
        return 0;
    }
    Settings given;
    const auto arguments = parse_init_arguments(args);
    const auto loaded = arguments ? given.registry.load(arguments.value().flags) : Status(fail(arguments.error()));
    if (!loaded) {
        err << fmt::format("penumbra init: {}\nTry `penumbra init --help`.\n", loaded.error().what);
        return 2;
    }
    // The command prints each failure itself, and the log would repeat it at every retry.
    Log::set_level(LogLevel::error);
    const auto report = initialise(given, arguments.value());
    if (!report) {
        err << fmt::format("penumbra init: {}\n", report.error().what);
        return 1;
    }
    out << report.value();
    return 0;
}

}  // namespace penumbra::app
