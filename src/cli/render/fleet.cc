#include "cli/render/fleet.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

std::string first_names(const json::array& names) {
    constexpr std::size_t kShown = 5;
    std::string out;
    for (std::size_t i = 0; i < std::min(kShown, names.size()); ++i) out += (i > 0 ? ", " : "") + text(names[i], "");
    if (names.size() > kShown) out += fmt::format(" and {} more", grouped(names.size() - kShown));
    return out.empty() ? "-" : out;
}

std::string proxy_table(const json::value& fleet, const Terminal& terminal) {
    Table table({{"PROXY"}, {"ROLE"}, {"VERSION"}, {"DATACENTER"}, {"ADMIN"}, {"HOST"}, {"CANNOT REACH"}});
    for (const auto& proxy : list(fleet, "proxies")) {
        table.add({text(proxy, "address") + (truth(proxy, "self") ? " *" : ""), text(proxy, "role"), build_of(proxy),
                   text(proxy, "datacenter"), text(proxy, "admin"), text(proxy, "host"),
                   first_names(list(proxy, "clusters_down"))});
        if (terminal.colours && text(proxy, "role") == "lost") table.make_last_red(1);
    }
    auto workers = list(fleet, "workers");
    const auto& hosts = list(fleet, "worker_hosts");
    for (std::size_t i = 0; i < std::min(workers.size(), hosts.size()); ++i)
        workers[i] = fmt::format("{} ({})", text(workers[i], ""), text(hosts[i], ""));
    return table.str() + "* served this request\n" +
           (workers.empty() ? "" : fmt::format("Workers: {}\n", first_names(workers)));
}

std::string journal_table(const json::value& fleet) {
    Table table({{"JOURNAL OF"}, {"TERM", Align::right}, {"STATE"}, {"MIGRATIONS"}});
    for (const auto& one : list(fleet, "journals"))
        table.add({text(one, "proxy"), text(one, "term"), text(one, "state"), first_names(list(one, "migrations"))});
    return table.empty() ? "" : "\n" + table.str();
}

}  // namespace

std::string build_of(const json::value& process) {
    const auto commit = text_or_empty(process, "commit");
    return text(process, "version") + (commit.empty() ? "" : " (" + commit + ")");
}

std::string builds_in(const json::value& fleet) {
    std::map<std::string, std::string> addresses;
    for (const auto& proxy : list(fleet, "proxies")) {
        if (text_or_empty(proxy, "version").empty()) continue;
        auto& listed = addresses[build_of(proxy)];
        listed += (listed.empty() ? "" : ", ") + text(proxy, "address");
    }
    std::string out;
    for (const auto& [build, listed] : addresses)
        out += fmt::format("{}{} on {}", out.empty() ? "" : "; ", build, listed);
    return out;
}

std::string render_fleet(const json::value& fleet, const Terminal& terminal) {
    if (!find(fleet, "etcd/state")) return "This process is not part of a fleet.\n\n" + proxy_table(fleet, terminal);
    std::string out;
    for (const auto& problem : list(fleet, "problems")) {
        const auto summary = text(problem, "summary");
        out += fmt::format("{}: {}\n", terminal.colours ? red(summary) : summary, text(problem, "remedy"));
    }
    if (!out.empty()) out += "\n";
    auto etcd = fmt::format("{} at {}", text(fleet, "etcd/state"), text(fleet, "etcd/address"));
    if (const auto bytes = number(fleet, "etcd/bytes"); bytes > 0)
        etcd += fmt::format(", {:.1f} MiB", bytes / (1 << 20));
    if (const auto error = text(fleet, "etcd/error"); error != "-") etcd += ": " + error;
    const auto leader = text(fleet, "leader");
    Table facts({{""}, {""}});
    facts.add({"leader", fmt::format("{}, term {}", leader == "-" ? "none" : leader, text(fleet, "term"))});
    facts.add({"etcd", etcd});
    return out + facts.str() + "\n" + proxy_table(fleet, terminal) + journal_table(fleet);
}

std::string fleet_alarm(const json::value& fleet) {
    const auto& problems = list(fleet, "problems");
    if (problems.empty()) return {};
    return fmt::format("FLEET: {}{}; see `penumbra fleet`", text(problems.front(), "summary"),
                       problems.size() > 1 ? fmt::format(" (and {} more)", problems.size() - 1) : "");
}

std::optional<std::string> unknown_pending(const json::value& status) {
    if (list(status, "fleet/journals").empty()) return std::nullopt;
    return "unknown: a journal is missing; the leader has " + counted(count(status, "journal/owed"), "write");
}

}  // namespace penumbra::cli
