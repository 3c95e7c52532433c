#include "app/live_settings.h"

#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "app/server.h"
#include "base/log_format.h"

namespace penumbra::app {

void set_log_level(const Settings& settings) {
    constexpr std::array<std::pair<std::string_view, LogLevel>, 5> kLevels{{{"trace", LogLevel::trace},
                                                                            {"debug", LogLevel::debug},
                                                                            {"info", LogLevel::info},
                                                                            {"warn", LogLevel::warn},
                                                                            {"error", LogLevel::error}}};
    for (const auto& [name, level] : kLevels) {
        if (settings.log_level() == name) Log::set_level(level);
    }
}

void choose_log_format(const Settings& settings) {
    const bool json =
        settings.log_format() == "json" || (settings.log_format() == "auto" && ::isatty(STDERR_FILENO) != 1);
    penumbra::set_log_format(json ? LogFormat::json : LogFormat::text);
}

Result<std::unique_ptr<Settings>> read_again(const Settings& settings) {
    auto next = std::make_unique<Settings>();
    TRY(next->registry.load(settings.registry.flags()));
    return next;
}

void Server::reload(Settings& current, const Result<std::unique_ptr<Settings>>& next) {
    if (!next) {
        log_.error("the settings cannot be read again; all stay as they are", {kv("error", next.error().what)});
        return;
    }
    if (const auto rules = sync::parse_ttl_rules(next.value()->collection_ttl()); !rules) {
        log_.error("collection-ttl is invalid; all settings stay as they are", {kv("error", rules.error().what)});
        return;
    }
    const auto changes = current.registry.adopt(next.value()->registry);
    if (!changes.need_restart.empty())
        log_.warn("some settings have changed and hold after a restart only",
                  {kv("settings", fmt::format("{}", fmt::join(changes.need_restart, ",")))});
    if (!changes.adopted.empty()) {
        copy_pace_.take(current);
        if (const auto applied = apply_choices(); !applied)
            log_.error("a setting was not applied", {kv("error", applied.error())});
        if (context_) context_->reads->set_share(current.shadow_reads().per_million);
        if (coordinator_) coordinator_->set_hold_timeout(current.hold_timeout());
    }
    // Scripts wait for this line, so it comes when the changes hold; but for the level, which may hide it.
    log_.info("settings read again", {kv("changed", fmt::format("{}", fmt::join(changes.adopted, ",")))});
    if (!changes.adopted.empty()) set_log_level(current);
}

Status Server::apply_choices() {
    auto rules = sync::parse_ttl_rules(settings_.collection_ttl());
    if (!rules) return fail(rules.error().in("--collection-ttl"));
    evidence_.ttl_rules->set(std::move(rules).value());
    using Reads = control::UnmergeableReads;
    const auto& name = settings_.unmergeable_reads();
    const auto reads = name == "source" ? Reads::source : name == "refuse" ? Reads::refuse : Reads::gate;
    if (context_) context_->allows_stale_reads = reads == Reads::source;
    if (coordinator_) coordinator_->set_gate_choices(reads, settings_.expected_clients());
    if (settings_.failover_after() != Nanos(0) && settings_.failover_after() < Seconds(5))
        return fail(Errc::invalid_argument,
                    "--failover.after must be 0s or at least 5s: a shorter outage may be a pause");
    if (coordinator_) coordinator_->set_failover_after(settings_.failover_after());
    return ok();
}

void Server::CopyPace::take(const Settings& settings) {
    parallelism = settings.copy_parallelism();
    rows_per_second = settings.copy_rate();
    allowed_p99 = settings.allowed_p99();
}

control::MakeMover Server::movers() {
    copy_pace_.take(settings_);
    return [this](control::MoverOrder order) {
        sync::WorkOptions options;
        options.evidence = evidence_;
        options.parallelism = copy_pace_.parallelism;
        options.rows_per_second = copy_pace_.rows_per_second;
        options.allowed_p99 = copy_pace_.allowed_p99;
        options.answers = [times = context_->answer_times](routing::Side side) { return times->sum(side); };
        std::vector<control::MoverShard> shards{{&background_, work_->source.get(), work_->target.get()}};
        for (const auto& helper : background_helpers_)
            shards.push_back({&helper->shard, helper->source.get(), helper->target.get()});
        return control::sync_movers(std::move(shards), *proxy_, work_->transit, *owed_, options)(std::move(order));
    };
}

}  // namespace penumbra::app
