#include "cli/cli.h"

#include <algorithm>
#include <exception>
#include <ostream>

#include <fmt/format.h>

#include "cli/args/command_line.h"
#include "cli/args/completion.h"
#include "cli/client/admin_client.h"
#include "cli/commands/for_each.h"
#include "cli/commands/verb_table.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

/// Names for a shell that completes; none where the server does not answer at once.
std::vector<std::string> names_for(DeclaredVerb::Names which, const Surroundings& around) {
    constexpr Nanos kPatience = Seconds(2);
    std::vector<std::string> names;
    const auto address = AdminAddress::parse(around.admin_variable.empty() ? kDefaultAdmin : around.admin_variable);
    if (!address) return names;
    const bool tenants = which == DeclaredVerb::Names::tenants;
    const auto reply = AdminClient(address.value(), kPatience, around.token)
                           .send({Method::get, tenants ? "/v1/tenants" : "/v1/migrations"});
    if (!reply) return names;
    for (const auto& one : list(reply.value().document, tenants ? "tenants" : "migrations"))
        names.push_back(text(one, tenants ? "tenant" : "name"));
    return names;
}

Exit run_verb(std::span<const std::string> args, const Surroundings& around, std::ostream& out, std::ostream& err) {
    if (args.size() > 1 && args[0] == "completion" && args[1] == "words") {
        out << complete(args.subspan(2), declared_verbs(verb_table(), around), [&](DeclaredVerb::Names which) {
            return names_for(which, around);
        }) << std::flush;
        return Exit::done;
    }
    if (args.size() > 1 && args[0] == "help") {
        std::vector<std::string> words(args.begin() + 1, args.end());
        words.emplace_back("--help");
        return run_verb(words, around, out, err);
    }
    for (const auto& verb : around.other_verbs) {
        if (args.empty() || args[0] != verb.name) continue;
        const std::vector<std::string> words(args.begin() + 1, args.end());
        if (!verb.takes || verb.takes(words)) return static_cast<Exit>(verb.run(words, out, err));
    }
    auto parsed = parse_command_line(args, verb_table(), around);
    if (const auto* say = std::get_if<Say>(&parsed)) {
        (say->exit == Exit::done ? out : err) << say->text << std::flush;
        return say->exit;
    }
    auto& command = std::get<Command>(parsed);
    auto address = AdminAddress::parse(command.admin);
    if (!address) {
        err << fmt::format("penumbra: {}: {}\n",
                           command.admin_from == AdminFrom::variable ? "PENUMBRA_ADMIN" : "--admin",
                           address.error().what);
        return Exit::usage;
    }
    if (auto tls = tls_of(address.value(), command.admin_tls, around.admin_tls); !tls) {
        err << fmt::format("penumbra: {}\n", tls.error().what);
        return Exit::usage;
    } else {
        address.value().tls = std::move(tls).value();
    }
    Session session(std::move(command), std::move(address).value(), around, out, err);
    if (const auto end = session.take_tenants_file()) return *end;
    const auto& row = *std::ranges::find(verb_table(), session.command().verb, &VerbRow::verb);
    return session.command().runs_for_each ? run_for_each(session, row) : row.run(session);
}

}  // namespace

Exit run(std::span<const std::string> args, const Surroundings& around, std::ostream& out, std::ostream& err) {
    try {
        return run_verb(args, around, out, err);
    } catch (const std::exception& unexpected) {
        // Out of memory, or a library that throws where its documentation says it does not.
        err << fmt::format("penumbra: {}\n", unexpected.what());
        return Exit::refused;
    }
}

}  // namespace penumbra::cli
