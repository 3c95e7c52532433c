#include "cli/commands/single_request.h"

#include <ostream>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/phase_stepper.h"
#include "cli/render/remedy.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// What is not said is left out, so that the server's defaults hold.
void add_scope(const Command& command, json::object& body) {
    if (!command.tenants.empty()) body["tenants"] = json::value_from(command.tenants);
    json::object tables;
    if (!command.tables.empty()) tables["allow"] = json::value_from(command.tables);
    if (!command.excluded_tables.empty()) tables["deny"] = json::value_from(command.excluded_tables);
    if (!tables.empty()) body["tables"] = std::move(tables);
    if (!command.purpose.empty()) body["purpose"] = command.purpose;
    if (command.dry_run) body["dry_run"] = true;
}

std::string expand_path(const char* path, const Command& command) {
    const auto name = http::encode_segment(command.name);
    return fmt::format(fmt::runtime(path), fmt::arg("name", name),
                       fmt::arg("migration", name.empty() ? "" : "/migrations/" + name));
}

Exit tell_reply(Session& session, const Reply& reply, const Render& render, IsProblem is_problem = nullptr) {
    const auto& document = reply.document;
    session.print(reply, render(document));
    const bool would_be_refused = truth(document, "dry_run") && has_closed_gate(document) && !session.command().force;
    const bool has_problem = !list(document, "failed").empty() || (is_problem && is_problem(document));
    return would_be_refused || has_problem ? Exit::refused : Exit::done;
}

Exit send_and_tell(Session& session, const Request& request, const Render& render, IsProblem is_problem = nullptr) {
    REPLY_OR_EXIT(const auto reply, session.ask(request));
    return tell_reply(session, reply, render, is_problem);
}

/// Shows the gates and what stays behind, and asks for the name. Returns an exit status if the command must not go on.
std::optional<Exit> confirm_completion(Session& session, Request request) {
    const auto& command = session.command();
    request.body["dry_run"] = true;
    REPLY_OR_EXIT(const auto reply, session.accept(session.client().send(request), Method::get));
    const auto& document = reply.document;
    const auto name = text(document, "name");
    // The gate may open at any moment, so the command itself must not be sent without a confirmation.
    if (has_closed_gate(document) && !command.force) {
        session.refuse("conflict", fmt::format("{} stays in {}: a gate is closed", name, text(document, "from")), "");
        session.err() << render_gates(document, session.glyphs()) << remedy_of(document, command);
        return Exit::refused;
    }
    session.expect(member_or_null(document, "expect"));
    session.err() << render_gates(document, session.glyphs()) << render_left_on_source(document);
    return session.confirm(
        fmt::format("There is no way back from target_only. Type the migration's name ({}) to continue: ", name), name);
}

}  // namespace

Exit run_get(Session& session, const char* path, const Render& render, IsProblem is_problem) {
    return send_and_tell(session, {Method::get, expand_path(path, session.command())}, render, is_problem);
}

Handler orders_rejected(const char* done) {
    return [done](Session& session) {
        const auto& command = session.command();
        Request request{Method::post, expand_path("/v1{migration}/set-aside/", command).append(command.action)};
        auto& body = request.body;
        if (!command.entries.empty()) body["entries"] = json::array(command.entries.begin(), command.entries.end());
        if (!command.reason.empty()) body["reason"] = command.reason;
        if (command.all) body["all"] = true;
        if (!command.confirm.empty()) body["confirm"] = command.confirm;
        if (command.dry_run) return preview(session, request);
        REPLY_OR_EXIT(const auto reply, session.ask_for_report(session.as_shown(request), "failed"));
        return tell_reply(
            session, reply, [done](const auto& it) { return render_set_aside_report(it, done); },
            [](const json::value& it) { return !list(it, "pending").empty(); });
    };
}

Exit run_check(Session& session) {
    const auto render = [&session](const json::value& it) {
        return session.command().format == Format::html ? render_check_page(it, session.around().version)
                                                        : render_check(it);
    };
    return run_get(session, "/v1/check", render, [](const json::value& it) { return !truth(it, "can_begin"); });
}

Exit run_schema_copy(Session& session) {
    return copy_schema_with(session, {});
}

Exit copy_schema_with(Session& session, json::object body) {
    const auto& command = session.command();
    body["dry_run"] = command.dry_run;
    if (!command.tables.empty()) body["tables"] = json::value_from(command.tables);
    const auto render = [&](const json::value& it) {
        return render_schema_copy(it, command.is_brief ? Steps::refused : Steps::all);
    };
    REPLY_OR_EXIT(const auto reply,
                  session.ask_for_report({Method::post, "/v1/schema/copy", std::move(body)}, "steps"));
    return tell_reply(session, reply, render, has_schema_difference);
}

Exit run_create(Session& session) {
    const auto& command = session.command();
    json::object body{{"name", command.name}};
    if (command.rest) body["rest"] = true;
    if (command.after_cleanup) body["after_cleanup"] = true;
    add_scope(command, body);
    return send_and_tell(session, {Method::post, "/v1/migrations", std::move(body)}, [&](const json::value& it) {
        return truth(it, "dry_run") ? render_draft(it) : render_migration(it, session.glyphs()) + render_created(it);
    });
}

Exit run_edit(Session& session) {
    const auto& command = session.command();
    json::object body;
    add_scope(command, body);
    if (!command.add_tenants.empty()) body["add_tenants"] = json::value_from(command.add_tenants);
    if (!command.remove_tenants.empty()) body["remove_tenants"] = json::value_from(command.remove_tenants);
    return send_and_tell(session, {Method::post, migration_path(command.name) + "/edit", std::move(body)},
                         command.purpose.empty() ? render_draft : render_purpose);
}

Exit run_delete(Session& session) {
    const auto path = migration_path(session.command().name);
    if (!session.command().dry_run) {
        return send_and_tell(session, {Method::delete_, path},
                             [](const json::value& it) { return text(it, "name") + " is deleted\n"; });
    }
    REPLY_OR_EXIT(const auto reply, session.ask({Method::get, path}));
    return preview_from(session, reply.document, "delete_refused", text(reply.document, "name") + " would be deleted");
}

Exit run_phase_change(Session& session) {
    const auto& command = session.command();
    Request request{Method::post,
                    fmt::format("{}/{}", migration_path(command.name), command.action),
                    {{"dry_run", command.dry_run}, {"force", command.force}}};
    if (!command.reason.empty()) request.body["reason"] = command.reason;
    if (command.verb == Verb::switch_) request.body["to"] = command.to;
    if (command.verb == Verb::complete && !command.dry_run && session.is_attended()) {
        if (const auto end = confirm_completion(session, request)) return *end;
    }
    request = session.as_shown(std::move(request));
    PhaseStepper stepper(session);
    auto sent = command.verb == Verb::reverse ? stepper.change_phase_patiently(request) : stepper.change_phase(request);
    REPLY_OR_EXIT(const auto reply, session.accept(std::move(sent), request.method));
    if (command.dry_run) session.expect(member_or_null(reply.document, "expect"));
    return tell_reply(session, reply, [&](const json::value& it) {
        if (command.is_brief) return render_change_briefly(it, command.force, session.glyphs());
        auto out = render_change(it, command.force, session.glyphs());
        if (text(it, "to") == "target_only" && !command.dry_run)
            out += fmt::format("`penumbra report {}` prints the report for an auditor.\n", text(it, "name"));
        return out;
    });
}

}  // namespace penumbra::cli
