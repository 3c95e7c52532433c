#include "cli/commands/single_request.h"

#include <functional>
#include <istream>
#include <ostream>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/phase_stepper.h"
#include "cli/render/fleet.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

json::array texts(const std::vector<std::string>& from) {
    return json::array(from.begin(), from.end());
}

Request change(const Command& command, std::string_view verb) {
    json::object body{{"dry_run", command.dry_run}, {"force", command.force}};
    if (!command.reason.empty()) body["reason"] = command.reason;
    if (command.verb == Verb::switch_) body["to"] = command.to;
    return {Method::post, fmt::format("/v1/migrations/{}/{}", path_segment(command.name), verb), std::move(body)};
}

/// What is not said is left out, so that the server's defaults hold.
void add_scope(const Command& command, json::object& body) {
    if (!command.tenants.empty()) body["tenants"] = texts(command.tenants);
    json::object tables;
    if (!command.tables.empty()) tables["allow"] = texts(command.tables);
    if (!command.excluded_tables.empty()) tables["deny"] = texts(command.excluded_tables);
    if (!tables.empty()) body["tables"] = std::move(tables);
    if (!command.purpose.empty()) body["purpose"] = command.purpose;
    if (command.dry_run) body["dry_run"] = true;
}

Request create(const Command& command) {
    json::object body{{"name", command.name}};
    if (command.rest) body["rest"] = true;
    if (command.after_cleanup) body["after_cleanup"] = true;
    add_scope(command, body);
    return {Method::post, "/v1/migrations", std::move(body)};
}

Request edit(const Command& command) {
    json::object body;
    add_scope(command, body);
    if (!command.add_tenants.empty()) body["add_tenants"] = texts(command.add_tenants);
    if (!command.remove_tenants.empty()) body["remove_tenants"] = texts(command.remove_tenants);
    return {Method::post, fmt::format("/v1/migrations/{}/edit", path_segment(command.name)), std::move(body)};
}

std::string set_aside_path(const Command& command) {
    return command.name.empty() ? "/v1/set-aside"
                                : fmt::format("/v1/migrations/{}/set-aside", path_segment(command.name));
}

Request set_aside_order(const Command& command, std::string_view verb) {
    json::object body;
    if (!command.entries.empty()) body["entries"] = json::array(command.entries.begin(), command.entries.end());
    if (!command.reason.empty()) body["reason"] = command.reason;
    if (command.all) body["all"] = true;
    if (!command.confirm.empty()) body["confirm"] = command.confirm;
    return {Method::post, fmt::format("{}/{}", set_aside_path(command), verb), std::move(body)};
}

struct SingleRequest {
    Request request;
    std::function<std::string(const json::value&)> render;
};

/// Empty for a verb that takes several requests.
std::optional<SingleRequest> single_request_of(const Session& session) {
    using One = SingleRequest;
    const auto& command = session.command();
    const auto& terminal = session.around().terminal;
    const auto& glyphs = session.glyphs();
    const auto get = [](std::string path) { return Request{Method::get, std::move(path)}; };
    const auto migration = fmt::format("/v1/migrations/{}", path_segment(command.name));
    const auto phase_change = [&](std::string_view verb) {
        return One{change(command, verb), [&command, &glyphs](const json::value& it) {
                       return command.is_brief ? render_change_briefly(it, command.force, glyphs)
                                               : render_change(it, command.force, glyphs);
                   }};
    };
    const auto rejected = [&](std::string_view verb, std::string_view done) {
        return One{set_aside_order(command, verb),
                   [done](const json::value& it) { return render_set_aside_report(it, done); }};
    };
    switch (command.verb) {
        case Verb::status:
            return One{get("/v1/status"), [&](const json::value& it) { return render_status(it, terminal); }};
        case Verb::check:
            return One{get("/v1/check"), command.format == Format::html ? render_check_page : render_check};
        case Verb::migration_create:
            return One{create(command), [&](const json::value& it) {
                           return truth(it, "dry_run") ? render_draft(it)
                                                       : render_migration(it, glyphs) + render_created(it);
                       }};
        case Verb::migration_edit:
            return One{edit(command), command.purpose.empty() ? render_draft : render_purpose};
        case Verb::migration_delete:
            return One{{Method::delete_, migration},
                       [](const json::value& it) { return fmt::format("{} is deleted\n", text(it, "name")); }};
        case Verb::migration_list:
            return One{get("/v1/migrations"), [&](const json::value& it) { return render_migrations(it, terminal); }};
        case Verb::migration_show:
            return One{get(migration), [&](const json::value& it) { return render_migration(it, glyphs, terminal); }};
        case Verb::tenant_list:
            return One{get("/v1/tenants"), render_tenants};
        case Verb::tenant_show:
            return One{get(fmt::format("/v1/tenants/{}", path_segment(command.name))), render_tenant};
        case Verb::jobs:
            return One{get("/v1/jobs"), render_jobs};
        case Verb::switch_:
            return phase_change("switch");
        case Verb::reverse:
            return phase_change("reverse");
        case Verb::complete:
            return phase_change("complete");
        case Verb::cancel:
            return phase_change("cancel");
        case Verb::audit:
            return One{get(command.name.empty() ? "/v1/audit" : migration + "/audit"),
                       [&](const json::value& it) { return render_audit(it, glyphs); }};
        case Verb::finish:
            return One{get("/v1/finish"), render_finish};
        case Verb::fleet:
            return One{get("/v1/fleet"), [&](const json::value& it) { return render_fleet(it, terminal); }};
        case Verb::schema_report:
            return One{get("/v1/schema/changes"), render_schema_report};
        case Verb::schema_diff:
            return One{get("/v1/schema/diff"), render_schema_diff};
        case Verb::schema_copy:
            return One{{Method::post, "/v1/schema/copy", {{"dry_run", command.dry_run}}},
                       command.is_brief ? render_schema_copy_briefly : render_schema_copy};
        case Verb::journal_status:
            return One{get("/v1/journal"), render_journal};
        case Verb::set_aside_list:
            return One{get(set_aside_path(command)), render_set_aside};
        case Verb::set_aside_export:
            return One{get(set_aside_path(command)), render_set_aside_script};
        case Verb::set_aside_retry:
            return rejected("retry", "retried");
        case Verb::set_aside_resync:
            return rejected("resync", "pending again, as resyncs of their rows");
        case Verb::set_aside_drop:
            return rejected("drop", "dropped");
        default:
            return std::nullopt;
    }
}

/// Whether an answer that is no refusal still ends with exit status 1.
bool reports_problem(const Command& command, const json::value& document) {
    const bool about_schemas = command.verb == Verb::schema_diff || command.verb == Verb::schema_copy;
    return (truth(document, "dry_run") && has_closed_gate(document) && !command.force) ||
           (command.verb == Verb::schema_report && has_missing_change(document)) ||
           (command.verb == Verb::finish && !truth(document, "can_go")) ||
           (command.verb == Verb::check && !truth(document, "can_begin")) ||
           (about_schemas && has_schema_difference(document)) || !list(document, "failed").empty();
}

/// Shows the gates and what stays behind, and asks for the name. Returns an exit status if the command must not go on.
std::optional<Exit> confirm_completion(Session& session) {
    const auto& command = session.command();
    auto looking = command;
    looking.dry_run = true;
    const auto request = change(looking, "complete");
    auto reply = session.client().send(request);
    if (!reply) return session.unreachable(reply.error(), Method::get);
    if (reply.value().refused()) return session.refused(reply.value());
    const auto& document = reply.value().document;
    if (has_closed_gate(document) && !command.force) return std::nullopt;  // the order itself is refused, and audited
    const auto name = text(document, "name");
    session.err() << render_gates(document, session.glyphs()) << render_left_on_source(document)
                  << fmt::format("There is no way back from target_only. Type the migration's name ({}) to continue: ",
                                 name)
                  << std::flush;
    std::string typed;
    std::getline(*session.around().input, typed);
    if (typed == name) return std::nullopt;
    session.err() << fmt::format("penumbra: '{}' is not '{}'; nothing was changed\n", printable(typed), name);
    return Exit::refused;
}

}  // namespace

Exit run_delete(Session& session) {
    if (!session.command().dry_run) return run_single_request(session);
    const auto reply = session.ask({Method::get, "/v1/migrations/" + path_segment(session.command().name)});
    if (const auto* end = std::get_if<Exit>(&reply)) return *end;
    const auto& migration = std::get<Reply>(reply).document;
    return preview_from(session, migration, "delete_refused", text(migration, "name") + " would be deleted");
}

Exit run_single_request(Session& session) {
    const auto& command = session.command();
    const auto single = single_request_of(session);
    if (!single) return session.refuse("internal", "this verb has no request", "");
    const auto& around = session.around();
    const bool is_of_rejected = command.verb == Verb::set_aside_retry || command.verb == Verb::set_aside_resync ||
                                command.verb == Verb::set_aside_drop;
    if (command.dry_run && is_of_rejected) return preview(session, single->request);
    if (command.verb == Verb::complete && !command.dry_run && around.terminal.input_is_terminal && around.input) {
        if (const auto end = confirm_completion(session)) return *end;
    }
    const bool may_complete = command.verb == Verb::complete || command.verb == Verb::switch_;
    const auto reply =
        may_complete ? PhaseStepper(session).change_phase(single->request) : session.client().send(single->request);
    if (!reply) return session.unreachable(reply.error(), single->request.method);
    if (reply.value().refused()) return session.refused(reply.value());
    session.print(reply.value(), single->render(reply.value().document));
    return reports_problem(command, reply.value().document) ? Exit::refused : Exit::done;
}

}  // namespace penumbra::cli
