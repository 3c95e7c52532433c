#include <cerrno>
#include <ctime>
#include <fstream>
#include <ostream>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "cli/commands/archive.h"
#include "cli/commands/bundle.h"
#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr std::size_t kMostLog = 4 << 20;

struct Part {
    const char* file;
    const char* path;
    bool needs_leader = true;
};
constexpr Part kDocuments[] = {{"status.json", "/v1/status"},     {"settings.json", "/v1/settings"},
                               {"jobs.json", "/v1/jobs"},         {"journal.json", "/v1/journal"},
                               {"audit.json", "/v1/audit"},       {"schema-diff.json", "/v1/schema/diff"},
                               {"fleet.json", "/v1/fleet", false}};

}  // namespace

Exit run_debug_bundle(Session& session) {
    const auto& command = session.command();
    if (!command.log.empty() && command.log != "-" && !std::ifstream(command.log))
        return session.refuse("not_found", fmt::format("cannot read {}", printable(command.log)), "");
    // The names of tenants are needed first: they stand in all the others.
    const auto asked = session.client().send({Method::get, "/v1/migrations"});
    if (!asked) return session.unreachable(asked.error(), Method::get);
    const auto& migrations = asked.value().document;
    const bool has_leader = !find(migrations, "fleet");
    if (has_leader && asked.value().refused()) return session.refused(asked.value());
    Redactor redactor({session.around().token.text});
    redactor.learn_tenants(migrations);
    if (has_leader) {
        const auto audit = session.client().send({Method::get, "/v1/audit"});
        if (!audit) return session.unreachable(audit.error(), Method::get);
        redactor.learn_former_tenants(audit.value().document);
    }

    const auto now = std::time(nullptr);
    const auto when = fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now));
    Archive archive("penumbra-" + when, now);
    std::string missing;
    const auto add = [&](const json::value& document, std::string_view file) {
        archive.add(file, json::serialize(redactor.document(document)) + "\n");
    };
    add(migrations, "migrations.json");
    for (const auto& part : kDocuments) {
        if (part.needs_leader && !has_leader) {
            missing += fmt::format("{}: no proxy leads the fleet\n", part.file);
            continue;
        }
        const auto reply = session.client().send({Method::get, part.path});
        if (reply) {
            add(reply.value().document, part.file);  // a refusal tells something as well
        } else {
            missing += fmt::format("{}: {}\n", part.file, redactor.lines(reply.error().what));
        }
    }
    if (const auto metrics = session.client().fetch("/metrics")) {
        archive.add("metrics.txt", redactor.lines(metrics.value()));
    } else {
        missing += fmt::format("metrics.txt: {}\n", metrics.error().what);
    }
    if (!command.log.empty() && has_leader) {
        archive.add("log.txt", redactor.lines(last_lines(command.log, kMostLog)));
    } else if (!command.log.empty()) {
        missing += "log.txt: the tenants' names cannot be removed from it without a leader\n";
    }
    archive.add("machine.txt", machine_facts());
    archive.add("about.txt", fmt::format("made {}\nby penumbra {}\nof {}\n{}", when, session.around().version,
                                         to_string(session.client().address()),
                                         missing.empty() ? "" : "\nCould not be collected:\n" + missing));
    if (const auto written = archive.write(command.file); !written)
        return session.refuse(to_string(written.error().code), written.error().what,
                              written.error().detail == EEXIST ? "Give a file that does not exist yet." : "");
    auto& out = command.file == "-" ? session.err() : session.out();
    if (command.format == Format::json) {
        out << json::serialize(json::object{{"file", command.file}, {"complete", missing.empty()}}) << std::endl;
    } else {
        out << fmt::format("{} is written{}\n", command.file == "-" ? "the archive" : printable(command.file),
                           missing.empty() ? "" : "; about.txt lists what could not be collected")
            << std::flush;
    }
    return missing.empty() ? Exit::done : Exit::refused;
}

}  // namespace penumbra::cli
