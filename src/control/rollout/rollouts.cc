#include "control/rollout/rollouts.h"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "control/model/overlaps.h"
#include "control/model/refusals.h"
#include "control/rollout/driver.h"

namespace penumbra::control {

namespace {

std::string plan_note(std::uint64_t id) {
    return fmt::format("{}:plan", id);
}

/// Independent of the order of the names.
std::uint64_t selection_of(const std::vector<Migration>& migrations) {
    std::uint64_t sum = 0;
    for (const auto& migration : migrations) {
        std::uint64_t hash = 0xCBF29CE484222325;  // FNV-1a, which is the same in every release
        for (const char c : migration.name + '\0') hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001B3;
        sum += hash ^ (hash >> 32);
    }
    return sum;
}

}  // namespace

Task<Status> Rollouts::start() {
    AWAIT_VALUE(auto notes, coordinator_.book().on_store(&StateStore::rollout_notes));
    for (const auto& note : notes) {
        if (!parse_number(note.first)) continue;
        const auto plan = notes.find(note.first + ":plan");
        auto decoded = decode_rollout(plan == notes.end() ? std::string() : plan->second, note.second);
        CO_TRY(auto rollout, std::move(decoded));
        const auto id = rollout.id;
        rollouts_[id] = std::make_shared<Rollout>(std::move(rollout));
    }
    coordinator_.watch_soaks([this](const Migration& migration) { return soak_of(migration); });
    for (const auto& entry : rollouts_) {
        if (entry.second->is_active() || !entry.second->is_notified) gate_.spawn(drive(entry.second, true));
    }
    co_return ok();
}

Task<void> Rollouts::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
    coordinator_.watch_soaks({});
}

Result<Rollouts::RolloutPtr> Rollouts::find(std::uint64_t id) const {
    const auto found = rollouts_.find(id);
    if (found == rollouts_.end()) return fail(Errc::not_found, fmt::format("there is no rollout {}", id));
    return RolloutPtr(found->second);
}

std::vector<Rollouts::RolloutPtr> Rollouts::list() const {
    std::vector<RolloutPtr> all;
    all.reserve(rollouts_.size());
    for (auto entry = rollouts_.rbegin(); entry != rollouts_.rend(); ++entry) all.push_back(entry->second);
    return all;
}

Result<std::vector<Migration>> Rollouts::migrations_named(const std::vector<std::string>& names) const {
    std::vector<Migration> migrations;
    std::set<routing::ScopeId> seen;
    for (const auto& name : names) {
        TRY(auto migration, coordinator_.find(name));
        if (seen.insert(migration.id).second) migrations.push_back(std::move(migration));
    }
    return migrations;
}

std::set<std::string> Rollouts::unproven() const {
    std::set<std::string> names;
    for (const auto& [id, rollout] : rollouts_) {
        const auto& waves = rollout->plan.waves;
        for (std::size_t i = 0; i < rollout->wave && !names.empty(); ++i) {
            for (const auto& name : waves[i].names) names.erase(name);
        }
        if (!rollout->trouble.empty())
            names.insert(waves[rollout->wave].names.begin(), waves[rollout->wave].names.end());
    }
    return names;
}

std::uint64_t Rollouts::soak_of(const Migration& migration) const {
    for (const auto& [id, rollout] : rollouts_) {
        if (!rollout->is_active() || rollout->spec.soak == Millis(0) ||
            migration.phase != rollout->spec.goal_of(migration))
            continue;
        if (std::ranges::count(rollout->members, migration.name, &WaveMember::name) > 0) return id;
    }
    return 0;
}

Status Rollouts::check_free(const WavePlan& plan) const {
    std::unordered_map<std::string_view, std::uint64_t> taken;
    for (const auto& [id, rollout] : rollouts_) {
        for (auto i = rollout->wave; rollout->is_active() && i < rollout->plan.waves.size(); ++i) {
            for (const auto& name : rollout->plan.waves[i].names) taken.emplace(name, id);
        }
    }
    for (const auto& wave : plan.waves) {
        for (const auto& name : wave.names) {
            const auto found = taken.find(name);
            if (found == taken.end()) continue;
            return fail(Errc::conflict, fmt::format("{0} belongs to rollout {1}. Wait for it, or end it with `penumbra "
                                                    "rollout cancel {1}`",
                                                    name, found->second));
        }
    }
    return ok();
}

Task<Status> Rollouts::store_new(Owned rollout) {
    std::map<std::string, std::string> notes;
    notes[plan_note(rollout->id)] = encode_plan(*rollout);
    notes[std::to_string(rollout->id)] = encode_progress(*rollout);
    std::vector<std::uint64_t> expired;
    for (const auto& entry : rollouts_) {
        if (!entry.second->is_active() && entry.second->is_notified) expired.push_back(entry.first);
    }
    // Two for each new rollout keep the transaction small, and still catch up.
    expired.resize(std::min<std::size_t>(2, expired.size() - std::min(expired.size(), kKeptEnded)));
    for (const auto id : expired) notes[plan_note(id)] = notes[std::to_string(id)] = std::string();
    AWAIT_OK(coordinator_.book().on_store(&StateStore::set_rollout_notes, notes));
    for (const auto id : expired) rollouts_.erase(id);
    co_return ok();
}

Task<Status> Rollouts::store_progress(const Owned& rollout) {
    std::map<std::string, std::string> notes;
    notes[std::to_string(rollout->id)] = encode_progress(*rollout);
    return coordinator_.book().on_store(&StateStore::set_rollout_notes, notes);
}

Task<void> Rollouts::keep_progress(Owned rollout) {
    for (bool is_first = true; rollouts_.contains(rollout->id); is_first = false) {
        const auto stored = co_await store_progress(rollout);
        if (stored || stop_.requested()) break;
        if (is_first)
            log_.warn("a rollout is waiting for the state store", {kv("id", rollout->id), kv("error", stored.error())});
        co_await sleep(timing_.retry, &stop_);  // between attempts
    }
}

Task<Status> Rollouts::audit(const Owned& rollout, std::string_view command, std::string by) {
    auto entry = done_entry(command, std::move(by));
    entry.to = rollout->spec.goal;
    entry.reason = fmt::format("rollout {}", rollout->id);
    return coordinator_.note_in_audit(std::move(entry));
}

Task<Result<Rollouts::Created>> Rollouts::create(Request request) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return stopping();
    CO_TRY(auto migrations, migrations_named(request.migrations));
    for (std::size_t i = 0; i < request.would_create.size(); ++i) {
        auto& draft = migrations.emplace_back();
        draft.name = request.would_create[i];
        draft.scope.is_rest = i >= request.new_tenants.size();
        if (!draft.scope.is_rest) draft.scope.tenants.push_back(request.new_tenants[i]);
        if (draft.scope.is_rest && request.estimates)
            draft.scope.except = left_out_by(draft.scope, std::nullopt, coordinator_.book().all());
    }
    const auto rollout = std::make_shared<Rollout>();
    rollout->selection = selection_of(migrations);
    Created created;
    for (const auto& entry : rollouts_) {
        const auto& other = *entry.second;
        if (!other.is_active() || other.selection != rollout->selection || other.spec.goal != request.spec.goal)
            continue;
        // A rollout that moves standbys is not the same as one that keeps them.
        const auto has_other_goal = [&](const auto& one) {
            return other.spec.goal_of(one) != request.spec.goal_of(one);
        };
        if (std::ranges::any_of(migrations, has_other_goal)) continue;
        created.rollout = entry.second;
        created.is_joined = true;
        co_return created;
    }
    rollout->by = std::move(request.by);
    rollout->created_at = rollout->stage_began_at = Shard::here().clock().wall_micros();
    rollout->spec = std::move(request.spec);
    rollout->plan = plan_waves(migrations, rollout->spec, unproven(), rollout->created_at);
    CO_TRY(check_free(rollout->plan));
    created.rollout = rollout;
    if (rollout->plan.waves.empty()) rollout->state = RolloutState::done;
    if (request.estimates)
        created.estimate =
            co_await estimate_rollout(&coordinator_, std::move(migrations), rollout->spec, rollout->plan);
    if (request.dry_run || rollout->plan.waves.empty()) co_return created;

    // It claims its id and its migrations before the first wait.
    rollout->id = rollouts_.empty() ? 1 : rollouts_.rbegin()->first + 1;
    rollouts_[rollout->id] = rollout;
    auto stored = co_await store_new(rollout);
    if (!stored) rollouts_.erase(rollout->id);
    CO_TRY(std::move(stored));
    log_.info("rollout started", {kv("id", rollout->id), kv("waves", rollout->plan.waves.size())});
    if (!stop_.requested()) gate_.spawn(drive(rollout, false));
    co_return created;
}

Task<Result<Rollouts::RolloutPtr>> Rollouts::order(std::uint64_t id, Order order, std::string by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return stopping();
    CO_TRY(auto shown, find(id));
    const auto rollout = rollouts_.at(id);
    CO_TRY(rollout->check_active());
    rollout->state = order == Order::pause    ? RolloutState::paused
                     : order == Order::resume ? RolloutState::running
                                              : RolloutState::cancelled;
    ordered_.notify();
    const std::string_view command = order == Order::pause    ? "rollout pause"
                                     : order == Order::resume ? "rollout resume"
                                                              : "rollout cancel";
    const auto stored = co_await store_progress(rollout);
    if (!stored) co_return fail(stored.error().in("the command is in effect, but it is not stored yet"));
    AWAIT_OK(audit(rollout, command, std::move(by)));
    co_return shown;
}

Task<void> Rollouts::notify(Owned rollout) {
    const auto summary = rollout->summary();
    log_.info("rollout ended", {kv("id", rollout->id), kv("state", to_string(rollout->state)), kv("summary", summary)});
    const auto body = boost::json::serialize(
        boost::json::object{{"rollout", rollout->id},
                            {"state", to_string(rollout->state)},
                            {"text", fmt::format("Penumbra rollout {}: {}", rollout->id, summary)}});
    for (int attempt = 1; attempt <= kWebhookAttempts; ++attempt) {
        const auto posted = co_await webhook_(body);
        if (posted) break;
        log_.warn("cannot send the result of a rollout to the webhook",
                  {kv("id", rollout->id), kv("attempt", attempt), kv("error", posted.error())});
        co_await sleep(timing_.retry * (1 << attempt), &stop_);  // between attempts
        if (stop_.requested()) co_return;
    }
    rollout->is_notified = true;
    co_await keep_progress(rollout);
}

Task<void> Rollouts::drive(Owned rollout, bool is_taken_over) {
    RolloutDriver driver(coordinator_, *rollout, timing_, stop_);
    if (is_taken_over) driver.take_over();
    auto stored = encode_progress(*rollout);
    const std::array notifiers{&coordinator_.book().changed(), &coordinator_.job_ended(), &std::as_const(ordered_)};
    while (rollout->is_active() && !stop_.requested()) {
        const auto seen = Notifier::version_of(notifiers);
        const auto began = Shard::here().clock().now();
        co_await driver.step();
        auto progress = encode_progress(*rollout);
        if (progress == stored) {
            co_await Notifier::wait_for_any(notifiers, seen, driver.due_after(began), &stop_);
        } else if (!stop_.requested()) {
            // A stopping process sees closed gates and failed jobs that mean nothing.
            co_await keep_progress(rollout);
            stored = std::move(progress);
        }
    }
    if (!stop_.requested()) co_await notify(rollout);
}

}  // namespace penumbra::control
