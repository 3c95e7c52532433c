#include "cli/commands/session.h"

#include <algorithm>
#include <istream>
#include <ostream>
#include <thread>

#include <fmt/format.h>

#include "cli/commands/at_risk.h"
#include "cli/commands/change_many.h"
#include "cli/commands/cluster.h"
#include "cli/commands/dry_run.h"
#include "cli/commands/failover.h"
#include "cli/commands/roles.h"
#include "cli/commands/rollout.h"
#include "cli/commands/undo.h"
#include "cli/render/fleet.h"
#include "cli/render/progress.h"
#include "cli/render/remedy.h"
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
    if (command.dry_run) body["dry_run"] = true;
}

Request create(const Command& command) {
    json::object body{{"name", command.name}};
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

Request request_of(const Command& command) {
    const auto migration = fmt::format("/v1/migrations/{}", path_segment(command.name));
    switch (command.verb) {
        case Verb::status:
        case Verb::top:
        case Verb::rehearse:
        case Verb::debug_bundle:
        case Verb::undo_list:
        case Verb::undo_export:
        case Verb::undo_restore:
        case Verb::undo_drop:
        case Verb::failover:
        case Verb::at_risk_list:
        case Verb::at_risk_drop:
        case Verb::cluster_adopt:
        case Verb::cluster_retire:
        case Verb::rollout_list:
        case Verb::rollout_show:
        case Verb::rollout_pause:
        case Verb::rollout_resume:
        case Verb::rollout_cancel:
        case Verb::roles_diff:
        case Verb::roles_copy:
        case Verb::completion:
        case Verb::man:
            return {Method::get, "/v1/status"};
        case Verb::check:
            return {Method::get, "/v1/check"};
        case Verb::migration_create:
            return create(command);
        case Verb::migration_edit:
            return edit(command);
        case Verb::migration_delete:
            return {Method::delete_, migration};
        case Verb::migration_list:
            return {Method::get, "/v1/migrations"};
        case Verb::migration_show:
            return {Method::get, migration};
        case Verb::tenant_list:
            return {Method::get, "/v1/tenants"};
        case Verb::tenant_show:
            return {Method::get, fmt::format("/v1/tenants/{}", path_segment(command.name))};
        case Verb::jobs:
            return {Method::get, "/v1/jobs"};
        case Verb::copy:
        case Verb::verify:
        case Verb::run:
        case Verb::job_watch:
        case Verb::job_pause:
        case Verb::job_resume:
        case Verb::job_stop:
        case Verb::job_pace:
            return {Method::get, migration};
        case Verb::switch_:
            return change(command, "switch");
        case Verb::reverse:
            return change(command, "reverse");
        case Verb::complete:
            return change(command, "complete");
        case Verb::cancel:
            return change(command, "cancel");
        case Verb::audit:
            return {Method::get, migration + "/audit"};
        case Verb::finish:
            return {Method::get, "/v1/finish"};
        case Verb::fleet:
            return {Method::get, "/v1/fleet"};
        case Verb::schema_report:
            return {Method::get, "/v1/schema/changes"};
        case Verb::schema_diff:
            return {Method::get, "/v1/schema/diff"};
        case Verb::schema_copy:
            return {Method::post, "/v1/schema/copy", {{"dry_run", command.dry_run}}};
        case Verb::journal_status:
            return {Method::get, "/v1/journal"};
        case Verb::set_aside_list:
        case Verb::set_aside_export:
            return {Method::get, set_aside_path(command)};
        case Verb::set_aside_retry:
            return set_aside_order(command, "retry");
        case Verb::set_aside_resync:
            return set_aside_order(command, "resync");
        case Verb::set_aside_drop:
            return set_aside_order(command, "drop");
    }
    return {};
}

bool runs_many_statements(Verb verb) {
    return verb == Verb::schema_copy || is_cluster_verb(verb) || is_roles_verb(verb);
}

const char* origin(AdminFrom from) {
    switch (from) {
        case AdminFrom::flag:
            return "from --admin";
        case AdminFrom::variable:
            return "from PENUMBRA_ADMIN";
        case AdminFrom::standard:
            return "the default";
    }
    return "";
}

}  // namespace

Session::Session(Command command, AdminAddress address, const Surroundings& around, std::ostream& out,
                 std::ostream& err)
    : command_(std::move(command)),
      // One statement after another, each as long as a server takes for it.
      client_(std::move(address), around.answer_timeout * (runs_many_statements(command_.verb) ? 20 : 1), around.token),
      around_(around),
      out_(out),
      err_(err) {}

std::optional<Exit> Session::take_tenants_file() {
    if (!command_.tenants_file) return std::nullopt;
    const auto status = ask({Method::get, "/v1/status"});
    if (const auto* end = std::get_if<Exit>(&status)) return *end;
    auto tenants = command_.tenants_file->tenants(text(std::get<Reply>(status).document, "tenant_column"));
    if (!tenants) {
        err_ << fmt::format("penumbra: --tenants-file: {}\n", tenants.error().what);
        return Exit::usage;
    }
    listed_ = std::move(tenants).value();
    const bool is_scope = command_.verb == Verb::migration_create || command_.verb == Verb::migration_edit;
    for (const auto& tenant : listed_) (is_scope ? command_.tenants : command_.names).push_back(tenant.name);
    return std::nullopt;
}

Exit Session::run() {
    if (const auto end = take_tenants_file()) return *end;
    const Ask send = [this](const Request& request) { return ask(request); };
    if (command_.dry_run && needs_preview(command_.verb)) return preview(command_, send, out_);
    if (changes_many(command_.verb) && command_.name.empty()) {
        auto unattended = around_;
        unattended.input = nullptr;
        const auto change_one = [&](Command one, std::ostream& out) {
            return Session(std::move(one), client_.address(), unattended, out, err_).run();
        };
        return change_many(command_, send, change_one, around_, out_, err_);
    }
    if (is_job_order(command_.verb)) return order_job();
    if (command_.verb == Verb::run) return run_rollout();
    if (is_rollout_verb(command_.verb)) return run_rollout_verb(command_, send, out_);
    if (command_.verb == Verb::rehearse) return rehearse();
    if (command_.verb == Verb::top) return top();
    if (command_.verb == Verb::copy || command_.verb == Verb::verify) return copy_or_verify();
    if (is_undo(command_.verb)) return run_undo(command_, send, out_);
    if (command_.verb == Verb::failover) return run_failover(command_, send, around_.terminal, out_);
    if (is_roles_verb(command_.verb)) return run_roles(command_, send, out_);
    if (is_at_risk(command_.verb)) return run_at_risk(command_, send, out_);
    if (is_cluster_verb(command_.verb)) return run_cluster(command_, send, around_, out_, err_);
    if (command_.verb == Verb::debug_bundle) return bundle();
    if (command_.verb == Verb::complete && !command_.dry_run && around_.terminal.input_is_terminal && around_.input) {
        if (const auto end = confirm()) return *end;
    }
    const auto request = request_of(command_);
    const bool may_complete = command_.verb == Verb::complete || command_.verb == Verb::switch_;
    auto reply = may_complete ? change_phase(request) : client_.send(request);
    if (!reply) return unreachable(reply.error(), request.method);
    if (reply.value().refused()) return refused(reply.value());
    print(reply.value(), rendered(reply.value().document));
    const bool would_be_refused =
        truth(reply.value().document, "dry_run") && has_closed_gate(reply.value().document) && !command_.force;
    const bool missing = command_.verb == Verb::schema_report && has_missing_change(reply.value().document);
    const bool something_left = (command_.verb == Verb::finish && !truth(reply.value().document, "can_go")) ||
                                (command_.verb == Verb::check && !truth(reply.value().document, "can_begin"));
    const bool about_schemas = command_.verb == Verb::schema_diff || command_.verb == Verb::schema_copy;
    const bool differ = about_schemas && has_schema_difference(reply.value().document);
    const bool some_failed = !list(reply.value().document, "failed").empty();
    return would_be_refused || missing || something_left || differ || some_failed ? Exit::refused : Exit::done;
}

std::optional<Exit> Session::confirm() {
    auto looking = command_;
    looking.dry_run = true;
    const auto request = request_of(looking);
    auto reply = client_.send(request);
    if (!reply) return unreachable(reply.error(), Method::get);
    if (reply.value().refused()) return refused(reply.value());
    const auto& document = reply.value().document;
    if (has_closed_gate(document) && !command_.force) return std::nullopt;  // the order itself is refused, and audited
    const auto name = text(document, "name");
    err_ << render_gates(document, glyphs_) << render_left_on_source(document)
         << fmt::format("There is no way back from target_only. Type the migration's name ({}) to go on: ", name)
         << std::flush;
    std::string typed;
    std::getline(*around_.input, typed);
    if (typed == name) return std::nullopt;
    err_ << fmt::format("penumbra: '{}' is not '{}'; nothing was changed\n", printable(typed), name);
    return Exit::refused;
}

void Session::print(const Reply& reply, const std::string& for_people) {
    if (command_.format != Format::json) {
        out_ << for_people;
    } else {
        out_ << reply.trimmed() << '\n';
    }
    out_ << std::flush;
}

void Session::tell(const std::string& for_people) {
    if (command_.format == Format::table) out_ << for_people << std::flush;
}

std::string Session::rendered(const json::value& document) const {
    switch (command_.verb) {
        case Verb::status:
        case Verb::top:
        case Verb::rehearse:
        case Verb::debug_bundle:
        case Verb::undo_list:
        case Verb::undo_export:
        case Verb::undo_restore:
        case Verb::undo_drop:
        case Verb::failover:
        case Verb::at_risk_list:
        case Verb::at_risk_drop:
        case Verb::cluster_adopt:
        case Verb::cluster_retire:
        case Verb::rollout_list:
        case Verb::rollout_show:
        case Verb::rollout_pause:
        case Verb::rollout_resume:
        case Verb::rollout_cancel:
        case Verb::roles_diff:
        case Verb::roles_copy:
        case Verb::completion:
        case Verb::man:
            return render_status(document, around_.terminal);
        case Verb::check:
            return command_.format == Format::html ? render_check_page(document) : render_check(document);
        case Verb::migration_create:
            return truth(document, "dry_run") ? render_draft(document)
                                              : render_migration(document, glyphs_) + render_shared_tables(document);
        case Verb::migration_edit:
            return render_draft(document);
        case Verb::migration_delete:
            return fmt::format("{} is deleted\n", text(document, "name"));
        case Verb::run:
        case Verb::migration_show:
            return render_migration(document, glyphs_, around_.terminal);
        case Verb::migration_list:
            return render_migrations(document, around_.terminal);
        case Verb::tenant_list:
            return render_tenants(document);
        case Verb::tenant_show:
            return render_tenant(document);
        case Verb::audit:
            return render_audit(document, glyphs_);
        case Verb::finish:
            return render_finish(document);
        case Verb::fleet:
            return render_fleet(document, around_.terminal);
        case Verb::schema_report:
            return render_schema_report(document);
        case Verb::schema_diff:
            return render_schema_diff(document);
        case Verb::schema_copy:
            return render_schema_copy(document);
        case Verb::journal_status:
            return render_journal(document);
        case Verb::set_aside_list:
            return render_set_aside(document);
        case Verb::set_aside_export:
            return render_set_aside_script(document);
        case Verb::set_aside_retry:
            return render_set_aside_report(document, "offered again");
        case Verb::set_aside_resync:
            return render_set_aside_report(document, "pending again, as resyncs of their rows");
        case Verb::set_aside_drop:
            return render_set_aside_report(document, "dropped");
        case Verb::jobs:
            return render_jobs(document);
        case Verb::copy:
        case Verb::verify:
        case Verb::job_watch:
        case Verb::job_pause:
        case Verb::job_resume:
        case Verb::job_stop:
        case Verb::job_pace:
            return render_job(document);
        case Verb::switch_:
        case Verb::reverse:
        case Verb::complete:
        case Verb::cancel:
            return render_change(document, command_.force, glyphs_);
    }
    return "";
}

Exit Session::follow(Reply reply) {
    const auto* id = find(reply.document, "id");
    if (!id || !id->is_number()) return unreachable({Errc::malformed, "the answer has no job id"}, Method::post);
    const auto job_id = count(reply.document, "id");
    if (command_.detach) {
        const auto& job = reply.document;
        print(reply, fmt::format("{}: {} runs as job {}; `penumbra migration show {}` tells how it goes\n",
                                 text(job, "migration"), text(job, "kind"), job_id, text(job, "migration")));
        return Exit::done;
    }
    auto watched = watch_to_the_end(std::move(reply));
    if (const auto* end = std::get_if<Exit>(&watched)) return *end;
    return ended(std::get<Reply>(watched));
}

std::variant<Reply, Exit> Session::watch(Reply reply) {
    const auto job_id = count(reply.document, "id");
    const auto& clock = Clock::system();
    ProgressDisplay display(err_, around_, clock.now());
    auto away_until = clock.now() + around_.patience;
    bool away = false;
    Nanos pause = Millis(20);
    while (text(reply.document, "state") == "running") {
        if (!away) display.show(reply.document, clock.now());
        std::this_thread::sleep_for(pause);
        pause = std::min(pause * 3 / 2, around_.poll_interval);
        if (is_interrupted()) return Exit::refused;
        auto look = client_.send({Method::get, fmt::format("/v1/jobs/{}", job_id)});
        const bool answered = look.has_value() && !is_outage(look);
        if (!answered) {
            if (!look && clock.now() >= away_until) return lost(job_id, display, look.error());
            if (look && clock.now() >= away_until) return refused(look.value());
            if (!away)
                display.note(fmt::format("penumbra: {} does not answer at the moment; trying again for {} s",
                                         to_string(client_.address()),
                                         std::chrono::ceil<Seconds>(around_.patience).count()));
            away = true;
            continue;
        }
        away = false;
        away_until = clock.now() + around_.patience;
        if (look.value().refused()) {
            display.clear();
            return refused(look.value());
        }
        reply = std::move(look).value();
    }
    display.clear();
    return reply;
}

Exit Session::ended(const Reply& reply) {
    const auto& job = reply.document;
    print(reply, render_job(job));
    const auto state = text(job, "state");
    if (state != "done") {
        const auto* error = find(job, "error");
        const auto why = error && error->is_object() ? text(*error, "message") : text(job, "error");
        err_ << fmt::format("penumbra: the {} of {} {}{}\n", text(job, "kind"), text(job, "migration"),
                            state == "cancelled" ? "was cancelled" : "failed", why == "-" ? "" : ": " + why);
        return Exit::refused;
    }
    if (text(job, "kind") == "copy" && count(job, "result/rejected") > 0) return Exit::refused;
    return text(job, "kind") == "verify" && differences_left(job) > 0 ? Exit::refused : Exit::done;
}

Exit Session::lost(std::uint64_t job, ProgressDisplay& display, const Error& error) {
    display.clear();
    err_ << fmt::format(
        "penumbra: lost sight of job {}, which may well go on; later, `penumbra migration show {}` tells\n", job,
        printable(command_.name));
    return unreachable(error, Method::get);
}

Exit Session::refused(const Reply& reply) {
    auto message = text(reply.document, "error/message");
    if (message == "-") message = fmt::format("the server answered with HTTP {} and did not say why", reply.status);
    const auto* fleet =
        command_.verb == Verb::status || command_.verb == Verb::top ? find(reply.document, "fleet") : nullptr;
    print(reply, fleet ? render_fleet(*fleet, around_.terminal) : "");
    const auto blamed = std::ranges::find_if(
        listed_, [&](const auto& tenant) { return message.starts_with(fmt::format("tenant '{}' ", tenant.name)); });
    if (blamed != listed_.end())
        message = fmt::format("{}:{}: {}", command_.tenants_file->path(), blamed->line, message);
    err_ << fmt::format("penumbra: {}\n", message);
    err_ << render_gates(reply.document, glyphs_) << remedy_of(reply.document, command_);
    return Exit::refused;
}

Exit Session::refuse(std::string_view code, const std::string& message, std::string_view remedy) {
    if (command_.format == Format::json) {
        out_ << json::serialize(json::object{
                    {"error", {{"code", json::string_view(code.data(), code.size())}, {"message", message}}}})
             << std::endl;
    }
    err_ << fmt::format("penumbra: {}\n{}{}", message, remedy, remedy.empty() ? "" : "\n");
    return Exit::refused;
}

std::variant<Reply, Exit> Session::ask(const Request& request) {
    const bool is_long_command = command_.verb == Verb::run || command_.verb == Verb::job_watch;
    const bool changes_nothing = request.method == Method::get || truth(request.body, "dry_run");
    auto reply = is_long_command && changes_nothing ? send_patiently(request) : client_.send(request);
    if (!reply) return unreachable(reply.error(), request.method);
    if (reply.value().refused()) return refused(reply.value());
    return std::move(reply).value();
}

Exit Session::unreachable(const Error& error, Method method) {
    const auto where = fmt::format("{} ({})", to_string(client_.address()), origin(command_.admin_from));
    std::string message;
    std::string remedy;
    if (error.code == Errc::unavailable) {
        message = fmt::format("cannot reach the admin address {}: {}", where, error.what);
        remedy =
            "Is `penumbra serve` running, and is this what its --admin says? Name another with --admin HOST:PORT "
            "or PENUMBRA_ADMIN.";
    } else if (error.code == Errc::unsupported) {
        message = fmt::format("no TLS with the admin address {}: {}", where, error.what);
    } else if (error.code == Errc::malformed) {
        message = fmt::format("what answers at {} is not Penumbra's admin address: {}", where, error.what);
        remedy =
            "The port for CQL clients is another one. Name the one that `penumbra serve` has as --admin with "
            "--admin HOST:PORT or PENUMBRA_ADMIN.";
    } else {
        message = fmt::format("no answer from the admin address {}: {}", where, error.what);
        remedy = method != Method::get
                     ? "Whether it was done is not known: `penumbra status` and `penumbra migration show NAME` tell."
                     : "Is `penumbra serve` in trouble? Its log tells. Another admin address is named with --admin "
                       "HOST:PORT or PENUMBRA_ADMIN.";
    }
    if (command_.format == Format::json) {
        const auto code = error.code == Errc::timeout ? Errc::timeout : Errc::unavailable;
        out_ << json::serialize(json::object{{"error", {{"code", to_string(code)}, {"message", message}}}})
             << std::endl;
    }
    err_ << fmt::format("penumbra: {}\n{}{}", message, remedy, remedy.empty() ? "" : "\n");
    return Exit::unreachable;
}

}  // namespace penumbra::cli
