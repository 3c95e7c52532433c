#include "app/commands/other_verbs.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "app/settings/settings.h"

namespace penumbra::app {

namespace {

using cli::DeclaredOption;
using cli::DeclaredVerb;
constexpr auto kFiles = DeclaredVerb::Names::files;

/// "one of a, b": the words.
std::vector<std::string> choices_of(std::string_view range) {
    constexpr std::string_view kOneOf = "one of ";
    std::vector<std::string> choices;
    if (!range.starts_with(kOneOf)) return choices;
    range.remove_prefix(kOneOf.size());
    while (!range.empty()) {
        const auto end = std::min(range.find(", "), range.size());
        choices.emplace_back(range.substr(0, end));
        range.remove_prefix(std::min(range.size(), end + 2));
    }
    return choices;
}

std::vector<DeclaredOption> settings() {
    const Settings settings;
    std::vector<DeclaredOption> options{{{"--config"}, "FILE", {}, "YAML file with these settings."}};
    for (const auto* setting : settings.registry.all()) {
        options.push_back(
            {{"--" + setting->name()},
             std::string(setting->kind()),
             setting->kind() == "on|off" ? std::vector<std::string>{"on", "off"} : choices_of(setting->range_text()),
             setting->help()});
    }
    return options;
}

}  // namespace

std::vector<cli::OtherVerb> other_verbs() {
    const auto flags = settings();
    const std::vector<DeclaredOption> state{{{"--state"}, "DIR", {}, "The directory of a server that is not running"}};
    const DeclaredOption place{{"--state"}, "DIR or etcd://...", {}, "The server's --state"};
    const DeclaredOption data{{"--data"}, "DIR", {}, "The --data of a server that is not running"};
    return {
        {"serve",
         "the proxy with its admin API, until SIGTERM",
         {{"serve", "", "The proxy with its admin API, until SIGTERM", "", flags}}},
        {"config",
         "check a settings file, show what holds, explain a setting",
         {{"config check", "FILE", "Whether serve would take it: names, values, files, addresses", "", flags, kFiles},
          {"config show", "[FILE]", "What holds and where it comes from", "", flags, kFiles},
          {"config explain", "KEY", "One setting: meaning, default, limits, how to give it", "", {}},
          {"config example", "", "A settings file with every setting and its meaning", "", {}},
          {"config reference", "", "The same as a page in Markdown", "", {}}}},
        {"journal",
         "verify, dump and replay the journal of a server that is not running",
         {{"journal verify", "", "Whether every file of the journal is whole", "", state},
          {"journal dump", "", "Pending writes, one JSON object per line", "", state},
          {"journal replay", "", "Replay pending writes without serving applications, and end", "", flags}}},
        {"state",
         "back up, restore, rebuild or move the stored state",
         {{"state move",
           "",
           "The state of a server that is not running: into etcd, or back into a directory",
           "",
           {{{"--from"}, "DIR or etcd://...", {}, "Where it is"},
            {{"--to"}, "DIR or etcd://...", {}, "Where it goes; empty"}}},
          {"state backup",
           "",
           "Write the state to one file, also beside a running server",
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
           {place, data, {{"--force"}, "", {}, "Rebuild although a safety check fails"}}}}},
        {"convert",
         "operator manifests from Cassandra to ScyllaDB and back",
         {{"convert", "FILE", "Operator manifests from Cassandra to ScyllaDB and back", "", {}, kFiles}}},
        {"plan",
         "nodes, instance types and cost of a move",
         {{"plan", "[FILE]", "Nodes, instance types and cost of a move", "", {}, kFiles}}},
    };
}

}  // namespace penumbra::app
