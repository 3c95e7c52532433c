#include "control/rollout/driver.h"

#include <algorithm>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "config/codec.h"

namespace penumbra::control {

void RolloutDriver::take_over() {
    const auto& clock = Shard::here().clock();
    // The time without a process proves nothing, so some of a soak and of a timeout is always left.
    const auto left_of = [&](Nanos total) {
        const Nanos passed = Micros(clock.wall_micros() - rollout_.stage_began_at);
        return std::clamp<Nanos>(total - passed, std::min(total, timing_.patience), total);
    };
    mover_.set_time_left(left_of(rollout_.spec.timeout));
    mover_.tolerate_all_gates_until(clock.now() + timing_.patience);
    soak_.emplace(coordinator_, rollout_, timing_);
    soak_ends_at_ = clock.now() + left_of(rollout_.spec.soak);
}

void RolloutDriver::begin_stage(WaveStage stage) {
    rollout_.stage = stage;
    rollout_.stage_began_at = Shard::here().clock().wall_micros();
}

void RolloutDriver::begin_wave() {
    constexpr std::size_t kShown = 8;
    const auto& wave = rollout_.plan.waves[rollout_.wave];
    for (const auto& name : wave.names) {
        auto& member = rollout_.members.emplace_back();
        member.name = name;
        if (const auto found = coordinator_.find(name)) member.back_to = member.reached = found.value().phase;
    }
    begin_stage(WaveStage::moving);
    mover_.set_time_left(rollout_.spec.timeout);
    soak_.emplace(coordinator_, rollout_, timing_);
    const auto shown = std::span(wave.names).first(std::min(kShown, wave.names.size()));
    auto text =
        fmt::format("Wave {} of {}{}: {}", rollout_.wave + 1, rollout_.plan.waves.size(),
                    wave.prepares ? ", which only copies and verifies for later waves" : "", fmt::join(shown, ", "));
    if (wave.names.size() > kShown) text += fmt::format(" and {} more", wave.names.size() - kShown);
    rollout_.add({RolloutEvent::Kind::wave, std::move(text)});
}

void RolloutDriver::end_as(RolloutState state) {
    if (rollout_.is_active()) rollout_.state = state;
}

void RolloutDriver::end_wave() {
    if (!rollout_.is_active()) return;
    // The last wave keeps its members for those who look at the finished rollout.
    if (++rollout_.wave == rollout_.plan.waves.size()) return end_as(RolloutState::done);
    rollout_.members.clear();
    begin_stage(WaveStage::moving);
}

bool RolloutDriver::is_wave_settled() const {
    return std::ranges::all_of(rollout_.members, [](const WaveMember& one) {
        return one.state == MemberState::arrived || one.state == MemberState::failed;
    });
}

Task<void> RolloutDriver::move() {
    const auto& spec = rollout_.spec;
    const bool soaks = spec.soak > Millis(0) && !rollout_.plan.waves[rollout_.wave].prepares;
    if (soaks) co_await soak_->note_refusals();
    co_await mover_.step();
    if (!is_wave_settled()) co_return;
    if (rollout_.stage == WaveStage::reversing ||
        std::ranges::count(rollout_.members, MemberState::failed, &WaveMember::state) > 0) {
        end_as(RolloutState::stopped);
    } else if (soaks) {
        begin_stage(WaveStage::soaking);
        soak_ends_at_ = Shard::here().clock().now() + spec.soak;
        rollout_.add(
            {RolloutEvent::Kind::soak, fmt::format("All are in {}; watching them for {}", routing::to_string(spec.goal),
                                                   config::print_duration(spec.soak))});
        co_await soak();
    } else {
        end_wave();
    }
}

Task<void> RolloutDriver::soak() {
    const bool is_over = Shard::here().clock().now() >= soak_ends_at_;
    const auto trouble = co_await soak_->poll();
    if (!trouble) {
        if (is_over) end_wave();
        co_return;
    }
    rollout_.trouble = trouble->what;
    if (!trouble->exceeds_budget || rollout_.spec.goal != routing::Phase::target_primary) {
        end_as(RolloutState::stopped);
        co_return;
    }
    begin_stage(WaveStage::reversing);
    for (auto& member : rollout_.members) {
        member.state = MemberState::returning;
        member.back_to = routing::Phase::shadow_sync;
        member.why = "in a wave that failed its soak";
        member.next_step_at = {};
        member.waits_since.reset();
    }
}

Task<void> RolloutDriver::step() {
    if (rollout_.members.empty()) {
        // The caller stores the members' phases before anything changes.
        if (rollout_.state == RolloutState::running) begin_wave();
    } else if (rollout_.stage == WaveStage::soaking) {
        co_await soak();
    } else {
        co_await move();
    }
}

Deadline RolloutDriver::due_after(SteadyTime began) const {
    if (rollout_.stage != WaveStage::soaking) return mover_.due_after(began);
    return Deadline::in(Shard::here().clock(), timing_.soak_sample);
}

}  // namespace penumbra::control
