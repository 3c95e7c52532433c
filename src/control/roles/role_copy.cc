#include "control/roles/role_copy.h"

#include <fmt/format.h>

#include "cluster/cluster.h"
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

}  // namespace

Task<Result<RoleCatalog>> RoleCopy::read(routing::Side side) const {
    auto& cluster = *clusters_[static_cast<std::size_t>(side)];
    const auto session = cluster.session();
    auto catalog = co_await read_roles(session.get(), cluster.options().pool.credentials.username);
    if (!catalog) co_return fail(catalog.error().in(fmt::format("the roles of the {}", routing::to_string(side))));
    co_return catalog;
}

Task<Result<RoleReport>> RoleCopy::run(Request request) const {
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
    AWAIT_VALUE(const auto from, read(routing::other(request.to)));
    AWAIT_VALUE(const auto to, read(request.to));

    const auto side = static_cast<std::size_t>(request.to);
    auto plan = plan_roles(
        from, to, {clusters_[side]->options().pool.credentials.username, names_[side], request.overwrites_passwords});
    const auto session = clusters_[side]->session();
    // An operator may paste the report's statements, so they get the destination's keyspace names.
    const auto* map = clusters_[side]->options().pool.keyspace_map.get();
    for (auto& step : plan.steps) {
        if (step.shown.starts_with("GRANT ")) step.shown = cql::for_operator(step.shown, map);
        Status done = ok();
        if (!request.dry_run) done = co_await run_role_step(session.get(), &step);
        if (!done && done.error().code != Errc::server) co_return fail(done.error().in(step.shown));
        report.steps.push_back({step.shown, done ? std::string() : done.error().what});
    }
    for (auto& line : plan.manual) {
        if (const auto at = line.find("REVOKE "); at != std::string::npos)
            line = line.substr(0, at) + cql::for_operator(line.substr(at), map);
    }
    report.manual = std::move(plan.manual);
    report.notes = std::move(plan.notes);
    co_return report;
}

}  // namespace penumbra::control
