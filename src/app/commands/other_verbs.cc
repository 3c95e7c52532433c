#include "app/commands/other_verbs.h"

#include <functional>
#include <iostream>
#include <string>
#include <string_view>

#include "app/commands/config_command.h"
#include "app/commands/init_command.h"
#include "app/commands/journal_command.h"
#include "app/commands/state_command.h"
#include "app/settings/settings.h"
#include "kube/command.h"

namespace penumbra::app {

namespace {

using cli::DeclaredOption;
using cli::DeclaredVerb;
constexpr auto kFiles = DeclaredVerb::Names::files;

std::vector<DeclaredOption> settings() {
    const Settings settings;
    std::vector<DeclaredOption> options{{{"--config"}, "FILE", {}, "YAML file with these settings."}};
    for (const auto* setting : settings.registry.all()) {
        options.push_back(
            {{"--" + setting->name()},
             std::string(setting->kind()),
             setting->kind() == "on|off" ? std::vector<std::string>{"on", "off"} : setting->range().choices,
             setting->help()});
    }
    return options;
}

using Words = std::vector<std::string>;

int convert_manifests(const Words& words, std::ostream& out, std::ostream& err) {
    return kube::run_convert(std::vector<std::string_view>(words.begin(), words.end()), std::cin, out, err);
}

int plan_capacity(const Words& words, std::ostream& out, std::ostream& err) {
    return kube::run_plan(std::vector<std::string_view>(words.begin(), words.end()), std::cin, out, err);
}

}  // namespace

std::vector<cli::OtherVerb> other_verbs(const cli::Surroundings& around, VerbHandler serve, VerbHandler replay) {
    const auto journal = [replay = std::move(replay)](const Words& words, std::ostream& out, std::ostream& err) {
        const bool is_replay = !words.empty() && words[0] == "replay" && !wants_help(words);
        return is_replay ? replay({words.begin() + 1, words.end()}, out, err) : run_journal(words, out, err);
    };
    const auto flags = settings();
    const std::vector<DeclaredOption> state{{{"--state"}, "DIR", {}, "The state directory of a stopped server"}};
    const DeclaredOption place{{"--state"}, "DIR or etcd://...", {}, "The server's --state"};
    const DeclaredOption data{{"--data"}, "DIR", {}, "The --data of a stopped server"};
    auto init_flags = flags;
    init_flags.front() = {{"--output"}, "FILE", {}, "The settings file to write."};  // in place of --config
    init_flags.push_back({{"--overwrite"}, "", {}, "Replace existing files."});
    auto check_flags = flags;
    check_flags.push_back({{"--replaces"}, "ADMIN,...", {}, "Fail if a restart would end these proxies' service."});
    check_flags.push_back({{"--restarts-all"}, "", {}, "All these proxies stop first, so the protocol may change."});
    return {
        {"init",
         "read both clusters and write a settings file",
         {{"init", "", "Read both clusters and write a settings file", "", init_flags}},
         run_init},
        {"serve",
         "run the proxy and its admin API until SIGTERM",
         {{"serve", "", "Run the proxy and its admin API until SIGTERM", "", flags}},
         std::move(serve)},
        {"config",
         "validate, show and explain settings",
         {{"config check", "FILE", "Validate names, values, files and addresses", "", check_flags, kFiles},
          {"config show", "[FILE]", "Print values with their origin", "", flags, kFiles},
          {"config explain", "KEY", "Describe one setting", "", {}},
          {"config example", "", "Print a commented file with every setting", "", {}},
          {"config reference", "", "Print every setting as Markdown", "", {}},
          {"config schema", "", "Print every setting as JSON Schema", "", {}}},
         std::bind_front(run_config, std::cref(around))},
        {"journal",
         "verify, dump and replay the journal of a stopped server",
         {{"journal verify", "", "Verify the checksums of the journal", "", state},
          {"journal dump", "", "Print pending writes, one JSON object per line", "", state},
          {"journal replay", "", "Replay pending writes without serving applications, then exit", "", flags}},
         journal,
         is_offline},
        {"state",
         "back up, restore, rebuild or move the stored state",
         {{"state move",
           "",
           "Move the state of a stopped server into etcd, or back into a directory",
           "",
           {{{"--from"}, "DIR or etcd://...", {}, "The present location"},
            {{"--to"}, "DIR or etcd://...", {}, "The new location, which must be empty"}}},
          {"state backup",
           "",
           "Write the state to one file, even while the server runs",
           "",
           {place, {{"--to"}, "FILE", {}, "The backup"}}},
          {"state restore",
           "",
           "Replace the state of a stopped server with a backup",
           "",
           {place,
            data,
            {{"--from"}, "FILE", {}, "The backup"},
            {{"--force"}, "", {}, "Replace an existing state"},
            {{"--allow-rollback"}, "", {}, "Even if tenants return to a cluster that they left"}}},
          {"state rebuild",
           "",
           "Refill an older or empty etcd from the proxies' disks",
           "",
           {place, data, {{"--force"}, "", {}, "Rebuild although a safety check fails"}}}},
         run_state},
        {"convert",
         "convert operator manifests between Cassandra and ScyllaDB",
         {{"convert", "FILE", "Convert operator manifests between Cassandra and ScyllaDB", "", {}, kFiles}},
         convert_manifests},
        {"plan",
         "estimate nodes, instance types and cost of a move",
         {{"plan", "[FILE]", "Estimate nodes, instance types and cost of a move", "", {}, kFiles}},
         plan_capacity},
    };
}

}  // namespace penumbra::app
