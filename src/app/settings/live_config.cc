#include "app/settings/live_config.h"

#include <fmt/format.h>

#include "app/settings/webhook_url.h"
#include "base/input_file.h"
#include "base/log.h"
#include "config/settings_file.h"
#include "schema/accepted_losses.h"
#include "sync/evidence/ttl_rules.h"

namespace penumbra::app {

namespace {

Status read_live_config(Settings& settings) {
    const auto file = settings.live_config();
    if (file.empty()) return ok();
    TRY(const auto text, config::read_settings_file(file));
    TRY(settings.registry.read_yaml(text, file.native()));
    for (const auto* setting : settings.registry.all()) {
        if (!setting->live() && setting->origin().starts_with(file.native() + ":"))
            return fail(Errc::invalid_argument,
                        fmt::format("{}: {} is not a live setting", setting->origin(), setting->name()));
    }
    return ok();
}

}  // namespace

Status check_live_settings(const Settings& settings) {
    if (const auto rules = sync::parse_ttl_rules(settings.collection_ttl()); !rules)
        return fail(rules.error().in("--collection-ttl"));
    if (const auto losses = schema::AcceptedLosses::parse(settings.accept_schema_loss()); !losses)
        return fail(losses.error().in("--accept-schema-loss"));
    if (!settings.rollout_webhook().empty()) {
        TRY(WebhookUrl::parse(settings.rollout_webhook()));
    }
    if (settings.failover_after() == Nanos(0) || settings.failover_after() >= Seconds(5)) return ok();
    return fail(Errc::invalid_argument, "--failover.after must be 0s or at least 5s: a shorter outage may be a pause");
}

Result<std::unique_ptr<Settings>> read_again(const Settings& settings) {
    auto next = std::make_unique<Settings>();
    TRY(next->registry.load(settings.registry.flags()));
    TRY(read_live_config(*next));
    TRY(check_live_settings(*next));
    return next;
}

void adopt_live_config(Settings& settings) {
    if (settings.live_config().empty()) return;
    if (const auto next = read_again(settings)) {
        settings.registry.adopt(next.value()->registry);
    } else {
        Log("penumbra").error("starting without the settings of live-config", {kv("error", next.error().what)});
    }
}

bool FileWatch::have_changed() {
    if (settings_.live_config().empty() || !next_look_.passed(Clock::system().now())) return false;
    next_look_ = Deadline::in(Clock::system(), kInterval);
    std::string contents;
    if (const auto next = read_again(settings_)) {
        for (const auto* setting : next.value()->registry.all()) contents += setting->text() + '\n';
    } else {
        contents = next.error().what;
    }
    for (const auto& file : {settings_.admin_tokens(), settings_.login_map()}) {
        // The reload reports a file that cannot be read.
        if (const auto text = read_input(file, {.is_read_again = true})) contents += text.value();
    }
    return std::exchange(seen_, contents) != contents;
}

}  // namespace penumbra::app
