#include "app/live_settings.h"

#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "app/server.h"
#include "app/settings/admin_tokens.h"
#include "app/settings/login_map.h"
#include "app/settings/weaker_links.h"
#include "base/enum_names.h"
#include "base/inject.h"
#include "base/log_format.h"

namespace penumbra {
ENUM_NAMES(LogLevel, trace, debug, info, warn, error);
}  // namespace penumbra

namespace penumbra::app {

void set_log_level(const Settings& settings) {
    if (const auto level = parse_enum<LogLevel>(settings.log_level())) Log::set_level(*level);
}

void choose_log_format(const Settings& settings) {
    const bool json =
        settings.log_format() == "json" || (settings.log_format() == "auto" && ::isatty(STDERR_FILENO) != 1);
    penumbra::set_log_format(json ? LogFormat::json : LogFormat::text);
}

void Server::reload_login_map() {
    if (!proxy_ || settings_.login_map().empty()) return;
    auto logins = proxy_->logins();
    for (auto& names : logins.names) names.clear();
    if (const auto read = read_login_map(settings_.login_map(), logins); !read)
        return log_.error("login-map cannot be read again; the former logins stay", {kv("error", read.error().what)});
    proxy_->set_logins(logins);
    if (auto* running = workflow()) running->set_logins(logins);
}

void Server::reload(Settings& current, const Result<std::unique_ptr<Settings>>& next) {
    reload_login_map();
    // A mistake in the settings must not keep a removed token alive.
    if (admin_ && !current.admin_tokens().empty()) {
        auto access = admin_access(current);
        if (access) {
            admin_->set_access(std::move(access).value());
            log_.info("admin-tokens read again");
        } else {
            log_.error("admin-tokens cannot be read again; the former tokens stay valid",
                       {kv("error", access.error().what)});
        }
    }
    // A reload changes no link, but the next start would refuse these settings.
    if (const auto valid = next ? check_links(*next.value()) : Status(fail(next.error())); !valid) {
        log_.error("the settings cannot be read again; all stay as they are", {kv("error", valid.error().what)});
        return;
    }
    const auto changes = current.registry.adopt(next.value()->registry);
    // The password of another user waits for the restart that this user requires.
    if (source_ && next.value()->source_user() == current.source_user())
        source_->set_password(current.source_password());
    if (target_ && next.value()->target_user() == current.target_user() && !INJECT("app.keep_own_password"))
        target_->set_password(current.target_password());
    if (place_.etcd && next.value()->state_access.user() == current.state_access.user())
        place_.etcd->password.replace(current.state_access.password());
    if (!changes.need_restart.empty())
        log_.warn("some changed settings require a restart",
                  {kv("settings", fmt::format("{}", fmt::join(changes.need_restart, ",")))});
    if (!changes.adopted.empty()) {
        if (const auto applied = apply_choices(); !applied)
            log_.error("a setting was not applied", {kv("error", applied.error())});
        if (context_) context_->reads->set_share(current.shadow_reads().per_million);
        if (auto* running = workflow()) running->apply_settings();
    }
    // Scripts wait for this line, so it comes when the changes hold; but for the level, which may hide it.
    log_.info("settings read again", {kv("changed", fmt::format("{}", fmt::join(changes.adopted, ",")))});
    if (!changes.adopted.empty()) set_log_level(current);
}

Status Server::apply_choices() {
    TRY(check_live_settings(settings_));
    TRY(auto rules, sync::parse_ttl_rules(settings_.collection_ttl()));
    if (const auto columns = routing::TenantColumns::make("", settings_.tenant_rules()); !columns)
        return fail(columns.error().in("--tenant-rules"));
    evidence_.ttl_rules->set(std::move(rules));
    TRY(auto losses, schema::AcceptedLosses::parse(settings_.accept_schema_loss()));
    if (context_) context_->accepted_losses = std::make_shared<const schema::AcceptedLosses>(std::move(losses));
    if (context_) context_->allows_stale_reads = settings_.unmergeable_reads() == "source";
    if (context_) context_->restricted_roles->accept({settings_.accept_new_rights()});
    if (context_) context_->usage->set_window(settings_.usage_window());
    return ok();
}

}  // namespace penumbra::app
