#include "cli/commands/change_many.h"

#include <istream>
#include <ostream>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/waves.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

bool is_already_there(Verb verb, std::string_view phase) {
    if (verb == Verb::reverse) return primary_of(phase) == "source";
    return phase == (verb == Verb::complete ? "target_only" : "source_only");
}

bool confirms_completion(const std::vector<std::string>& names, std::istream& input, std::ostream& err) {
    err << fmt::format(
               "{}\n"
               "There is no way back from target_only. Type the number of these migrations ({}) to continue: ",
               fmt::join(names, "\n"), names.size())
        << std::flush;
    std::string typed;
    std::getline(input, typed);
    if (typed == std::to_string(names.size())) return true;
    err << fmt::format("penumbra: '{}' is not {}; nothing was changed\n", printable(typed), names.size());
    return false;
}

}  // namespace

Exit change_many(const Command& command, const Ask& ask, const RunOne& run_one, const Surroundings& around,
                 std::ostream& out, std::ostream& err) {
    const auto listed = ask({Method::get, "/v1/migrations"});
    if (const auto* end = std::get_if<Exit>(&listed)) return *end;
    const auto chosen = choose(list(std::get<Reply>(listed).document, "migrations"), command.names);
    const bool is_json = command.format == Format::json;
    if (!chosen.unknown.empty()) {
        const auto message = fmt::format("no migration has the name or tenant {}; nothing was changed",
                                         printable(fmt::to_string(fmt::join(chosen.unknown, ", "))));
        if (is_json) out << boost::json::object{{"error", {{"code", "not_found"}, {"message", message}}}} << '\n';
        err << "penumbra: " << message << '\n';
        return Exit::refused;
    }
    std::vector<std::string> names;
    for (const auto& one : chosen.migrations) {
        if (!is_already_there(command.verb, text(one, "phase"))) names.push_back(text(one, "name"));
    }
    const bool asks = command.verb == Verb::complete && !command.dry_run && !names.empty() &&
                      around.terminal.input_is_terminal && around.input;
    if (asks && !confirms_completion(names, *around.input, err)) return Exit::refused;

    auto one = command;
    one.names.clear();
    one.tenants_file.reset();
    auto end = Exit::done;
    boost::json::array changes;
    std::vector<std::string> left;
    for (const auto& name : names) {
        one.name = name;
        std::ostringstream document;
        // Without a server, each further migration would only wait for the same timeout.
        const auto exit = end == Exit::unreachable ? end : run_one(one, is_json ? document : out);
        if (!document.view().empty()) changes.push_back(boost::json::parse(document.str()));
        if (exit != Exit::done) left.push_back(name);
        end = std::max(end, exit);
    }
    const auto skipped = chosen.migrations.size() - names.size();
    if (is_json) {
        out << boost::json::object{{"dry_run", command.dry_run},
                                   {"there_before", skipped},
                                   {"changes", std::move(changes)},
                                   {"not_done", boost::json::array(left.begin(), left.end())}}
            << '\n';
    } else {
        out << fmt::format("{} of {} {}{}.\n", grouped(names.size() - left.size()), counted(names.size(), "migration"),
                           command.dry_run ? "would change" : "changed",
                           skipped > 0 ? fmt::format("; {} needed no change", grouped(skipped)) : "");
    }
    if (!left.empty()) err << fmt::format("Not done: {}\n", fmt::join(left, ", "));
    return end;
}

}  // namespace penumbra::cli
