#include "control/roles/role_copy.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "cluster/cluster.h"
#include "control/model/listing.h"
#include "cql/names/renamed_text.h"
#include "cql/protocol/error_message.h"

namespace penumbra::control {

namespace {

Task<Result<cql::Rows>> write_auth(cluster::Session* session, std::string text) {
    cluster::QueryOptions options;
    options.consistency = cql::Consistency::quorum;
    return session->execute(std::move(text), {}, options);
}

Task<Status> run_role_step(cluster::Session* session, const RoleStep* step) {
    auto done = co_await write_auth(session, step->cql);
    const bool is_unknown_syntax = !done && cql::has_code(done.error(), cql::ErrorCode::syntax_error);
    for (std::size_t i = 0; is_unknown_syntax && i < step->fallback.size() && (i == 0 || done); ++i)
        done = co_await write_auth(session, step->fallback[i]);
    if (done) co_return ok();
    auto error = done.error();
    const auto code = static_cast<cql::ErrorCode>(error.detail);
    // A server may quote the statement, and with it the hash.
    if (step->cql != step->shown && error.code == Errc::server && code != cql::ErrorCode::unauthorized)
        error.what =
            fmt::format("the server rejects the password hash ({}); set the password by hand", cql::to_string(code));
    co_return fail(std::move(error));
}

std::string namesake_problem(const std::vector<std::string>& roles) {
    return fmt::format(
        "the target has roles with the names of ours, and nothing shows that they are ours: {}. If such a role is "
        "somebody else's, create another one there and name it in login-map. If it is yours, run `{}`, which also "
        "copies its password",
        first_names(roles, 10), adopt_command(routing::Side::target, roles.size() == 1 ? roles.front() : "ROLE"));
}

}  // namespace

void RoleCopy::claim(const std::string& role) const {
    auto record = known_.ledger->of(role);
    record.is_own = true;
    known_.ledger->note(role, std::move(record));
}

Task<Result<RoleCatalog>> RoleCopy::read(routing::Side side) const {
    auto& cluster = *clusters_[static_cast<std::size_t>(side)];
    const auto session = cluster.session();
    auto catalog = co_await read_roles(session.get(), cluster.options().pool.credentials.username);
    if (!catalog) co_return fail(catalog.error().in(fmt::format("the roles of the {}", routing::to_string(side))));
    co_return catalog;
}

Task<Result<RolePlan>> RoleCopy::prepare(const Request* request) const {
    using routing::Side;
    AWAIT_VALUE(const auto source, read(Side::source));
    AWAIT_VALUE(const auto target, read(Side::target));
    AWAIT_OK(known_.ledger->load());
    AWAIT_OK(known_.refresh());
    for (const auto& pattern : request->adopted.patterns) {
        const auto matches = [one = cluster::AcceptedUsers{{pattern}}](const auto& role) {
            return one.contains(role.first);
        };
        if (std::ranges::none_of(source.roles, matches) && std::ranges::none_of(target.roles, matches))
            co_return fail(Errc::invalid_argument, fmt::format("no cluster has a role {} to adopt", pattern));
    }
    const auto side = static_cast<std::size_t>(request->to);
    const RolePlanOptions options{.own_user = clusters_[side]->options().pool.credentials.username,
                                  .names = names_[side],
                                  .overwrites_passwords = request->overwrites_passwords,
                                  .side = request->to,
                                  .schema = clusters_[side]->schema(),
                                  .ours = known_.own_part(source, target, request->adopted),
                                  .records = &known_.ledger->all(),
                                  .adopted = request->adopted,
                                  .is_primary = request->is_primary,
                                  .keeps_dropped = request->keeps_dropped};
    auto plan = request->to == Side::target ? plan_roles(source, target, options) : plan_roles(target, source, options);
    // An adoption counts also if another role stops the copy.
    for (const auto& role : target.roles | std::views::keys) {
        if (!request->dry_run && request->adopted.contains(role)) claim(role);
    }
    co_await known_.ledger->save();
    if (plan.namesakes.empty()) co_return plan;
    if (!request->is_diff) co_return fail(Errc::conflict, "no role is copied: " + namesake_problem(plan.namesakes));
    plan.manual.insert(plan.manual.begin(), namesake_problem(plan.namesakes));
    co_return plan;
}

Task<Result<RoleReport>> RoleCopy::adopt_without_source(const Request* request) const {
    AWAIT_VALUE(const auto target, read(routing::Side::target));
    AWAIT_OK(known_.ledger->load());
    std::vector<std::string> roles;
    for (const auto& role : target.roles | std::views::keys) {
        if (request->adopted.contains(role)) roles.push_back(role);
    }
    if (roles.empty()) co_return fail(Errc::invalid_argument, "the target has no such role to adopt");
    if (!request->dry_run) {
        for (const auto& role : roles) claim(role);
        co_await known_.ledger->save();
    }
    RoleReport report;
    report.notes.push_back(fmt::format("the source is not reachable, so nothing is copied; {}: {}",
                                       request->dry_run ? "to adopt" : "adopted", first_names(roles, 10)));
    co_return report;
}

Task<Result<RoleReport>> RoleCopy::run(Request request) const {
    const bool has_source = clusters_[static_cast<std::size_t>(routing::Side::source)]->is_connected();
    if (!has_source && !request.adopted.patterns.empty()) co_return co_await adopt_without_source(&request);
    RoleReport report;
    for (const auto* cluster : clusters_) {
        if (!cluster->is_connected())
            co_return fail(Errc::unavailable, fmt::format("the {} cluster is not reachable", cluster->name()));
        if (!cluster->authenticator())
            report.notes.push_back(
                fmt::format("the {} does not require authentication, so roles are not compared", cluster->name()));
    }
    if (request.needs_side) {
        report.notes.push_back(
            fmt::format("no role is copied: the {0} is the primary of everything, and would get back the roles and "
                        "grants that it has removed. Use `--to {1}` to update the shadow, or `--to {0}`",
                        routing::to_string(request.to), routing::to_string(routing::other(request.to))));
    }
    if (!report.notes.empty()) co_return report;
    AWAIT_VALUE(auto plan, prepare(&request));

    const auto side = static_cast<std::size_t>(request.to);
    const auto session = clusters_[side]->session();
    // An operator may paste the report's statements, so they get the destination's keyspace names.
    const auto* map = clusters_[side]->options().pool.keyspace_map.get();
    for (auto& step : plan.steps) {
        if (step.shown.starts_with("GRANT ")) step.shown = cql::for_operator(step.shown, map);
        Status done = ok();
        if (!request.dry_run) done = co_await run_role_step(session.get(), &step);
        // A statement without a response may have been applied.
        const bool is_refused = !done && done.error().code == Errc::server;
        if (!request.dry_run && !is_refused && !step.creates.empty()) claim(step.creates);
        if (!done && !is_refused) {
            co_await known_.ledger->save();
            co_return fail(done.error().in(step.shown));
        }
        report.steps.push_back({step.shown, done ? std::string() : done.error().what});
    }
    // The operator cannot do this yet, so it must not stop `run --prepare` before the role exists.
    if (request.dry_run && !request.is_diff) {
        std::erase_if(plan.manual, [&plan](const std::string& line) { return plan.after_creation.contains(line); });
        plan.notes.append_range(plan.after_creation);
    }
    for (auto& line : plan.manual) {
        if (const auto at = line.find("REVOKE "); at != std::string::npos)
            line = line.substr(0, at) + cql::for_operator(line.substr(at), map);
    }
    if (!request.dry_run && !plan.steps.empty()) {
        co_await known_.ledger->save();
        if (const auto read_back = co_await known_.refresh(); !read_back)
            plan.notes.push_back("the result was not read back: " + read_back.error().what);
    }
    report.manual = std::move(plan.manual);
    report.notes = std::move(plan.notes);
    co_return report;
}

}  // namespace penumbra::control
