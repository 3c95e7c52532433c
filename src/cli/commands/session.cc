#include "cli/commands/session.h"

#include <algorithm>
#include <istream>
#include <ostream>
#include <thread>

#include <fmt/format.h>

#include "cli/render/fleet.h"
#include "cli/render/remedy.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// How many times the usual time the server may take for one request of the verb.
int timeout_factor(Verb verb) {
    // These run one statement after another.
    if (verb == Verb::schema_copy || is_cluster_verb(verb) || is_roles_verb(verb)) return 20;
    // A change of the primary may wait twice for `late-writes`.
    const bool may_switch =
        verb == Verb::switch_ || verb == Verb::reverse || verb == Verb::cancel || verb == Verb::rehearse;
    return may_switch ? 4 : 1;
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
      client_(std::move(address), around.answer_timeout * timeout_factor(command_.verb), around.token),
      around_(around),
      out_(out),
      err_(err) {}

std::optional<Exit> Session::take_tenants_file() {
    if (!command_.tenants_file) return std::nullopt;
    REPLY_OR_EXIT(const auto status, ask({Method::get, "/v1/status"}));
    auto tenants = command_.tenants_file->tenants(text(status.document, "tenant_column"));
    if (!tenants) {
        err_ << fmt::format("penumbra: --tenants-file: {}\n", tenants.error().what);
        return Exit::usage;
    }
    listed_ = std::move(tenants).value();
    const bool is_scope = command_.verb == Verb::migration_create || command_.verb == Verb::migration_edit;
    for (const auto& tenant : listed_) (is_scope ? command_.tenants : command_.names).push_back(tenant.name);
    return std::nullopt;
}

std::string Session::prompt(const std::string& question) {
    err_ << question << std::flush;
    std::string typed;
    std::getline(*around_.input, typed);
    return typed;
}

std::optional<Exit> Session::confirm(const std::string& question, const std::string& word) {
    const auto typed = prompt(question);
    if (typed == word) return std::nullopt;
    err_ << fmt::format("penumbra: '{}' is not '{}'; nothing was changed\n", printable(typed), word);
    return Exit::refused;
}

Request Session::as_shown(Request request) const {
    if (!expectation_.is_null()) request.body["expect"] = expectation_;
    return request;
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

Exit Session::refused(const Reply& reply) {
    auto message = text(reply.document, "error/message");
    if (message == "-") message = fmt::format("the server responded with HTTP {} and gave no reason", reply.status);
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
    return accept(is_long_command && changes_nothing ? send_patiently(request) : client_.send(request), request.method);
}

std::variant<Reply, Exit> Session::ask_for_report(const Request& request, std::string_view member) {
    auto reply = client_.send(request);
    if (reply && find(reply->document, member)) return std::move(*reply);
    return accept(std::move(reply), request.method);
}

std::variant<Reply, Exit> Session::accept(Result<Reply> reply, Method method) {
    if (!reply) return unreachable(reply.error(), method);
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
            "Is `penumbra serve` running with this --admin? Give another address with --admin HOST:PORT or "
            "PENUMBRA_ADMIN.";
    } else if (error.code == Errc::unsupported) {
        message = fmt::format("TLS failed with the admin address {}: {}", where, error.what);
    } else if (error.code == Errc::malformed) {
        message = fmt::format("the server at {} is not Penumbra's admin API: {}", where, error.what);
        remedy =
            "The admin port differs from the CQL port. Give the --admin address of `penumbra serve` with --admin "
            "HOST:PORT or PENUMBRA_ADMIN.";
    } else {
        message = fmt::format("no response from the admin address {}: {}", where, error.what);
        remedy = method != Method::get
                     ? "The outcome is unknown. Check it with `penumbra status` or `penumbra migration show NAME`."
                     : "Check the log of `penumbra serve`, or give another address with --admin HOST:PORT or "
                       "PENUMBRA_ADMIN.";
    }
    refuse(to_string(error.code == Errc::timeout ? Errc::timeout : Errc::unavailable), message, remedy);
    return Exit::unreachable;
}

bool is_outage(const Result<Reply>& reply) {
    if (!reply) return reply.error().code != Errc::malformed;
    const auto& document = reply.value().document;
    const auto code = text(document, "error/code");
    return (reply.value().status == 503 || code == "closed" || code == "shutting_down") && !has_closed_gate(document);
}

bool Session::waits_out(const Result<Reply>& reply, std::optional<SteadyTime>& until) {
    has_answered_ |= reply.has_value();
    // An address that has never answered is more likely wrong than down.
    if (!has_answered_ || !is_outage(reply)) return false;
    const auto now = Clock::system().now();
    if (!until) {
        until = now + around_.patience;
        err_ << fmt::format("penumbra: {}; trying again for {} s\n",
                            reply ? text(reply.value().document, "error/message") : printable(reply.error().what),
                            std::chrono::ceil<Seconds>(around_.patience).count());
    }
    if (now >= *until) return false;
    std::this_thread::sleep_for(around_.poll_interval * 4);  // the server cannot announce its return
    return true;
}

Result<Reply> Session::send_patiently(const Request& request) {
    std::optional<SteadyTime> until;
    for (;;) {
        auto reply = client_.send(request);
        if (!waits_out(reply, until)) return reply;
    }
}

}  // namespace penumbra::cli
