#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "control/coordinator.h"
#include "control/rollout/plan.h"

namespace penumbra::control {

///     running <-> paused
///        |          |
///        +----------+--> done | stopped | cancelled
enum class RolloutState : std::uint8_t { running, paused, done, stopped, cancelled };
/// Of the current wave: moving -> soaking -> the next wave, or reversing if it exceeds its budget.
enum class WaveStage : std::uint8_t { moving, soaking, reversing };
enum class MemberState : std::uint8_t { moving, returning, arrived, failed };
std::string_view to_string(RolloutState state);
std::string_view to_string(WaveStage stage);
std::string_view to_string(MemberState state);

/// One migration of the current wave.
struct WaveMember {
    std::string name;
    MemberState state = MemberState::moving;
    routing::Phase back_to = routing::Phase::source_only;  ///< where it returns to
    routing::Phase reached = routing::Phase::source_only;  ///< an earlier phase shows that an operator took it back
    bool had_refusals = false;                             ///< its clients got refusals before the switch
    std::string why = {};                                  ///< it returns or has failed

    // The rest is not stored.
    Errc code = Errc::conflict;
    std::optional<ChangeReport> refusal = {};
    std::optional<JobId> job = {};  ///< that runs, or that made it fail
    bool owns_job = false;
    std::set<JobKind> tried = {};  ///< in this phase
    std::optional<SteadyTime> waits_since = {};
    SteadyTime next_step_at = {};
};

/// Something that a client shows while it follows the rollout. It is not stored; the audit log is.
struct RolloutEvent {
    enum class Kind : std::uint8_t { wave, change, job, waiting, soak };
    Kind kind = Kind::wave;
    std::string text;
    std::optional<ChangeReport> change = {};
    std::optional<JobView> job = {};
    std::uint64_t number = 0;  ///< grows, also over a restart
};

struct RolloutTiming {
    Nanos soak_sample = Millis(50);  ///< of the request counters
    Nanos gate_retry = Millis(250);  ///< the gates ask the clusters
    Nanos patience = Seconds(60);    ///< for a gate that opens by itself, and for any gate after a restart
    Nanos soak_gates = Seconds(5);
    Nanos retry = Seconds(1);  ///< of the store and the webhook
};

struct Rollout {
    std::uint64_t id = 0;
    std::string by;
    WallMicros created_at = 0;
    std::uint64_t selection = 0;  ///< a hash of the names that were asked for, by which a repeated request finds it
    RolloutSpec spec;
    WavePlan plan;

    RolloutState state = RolloutState::running;
    std::size_t wave = 0;  ///< all earlier ones have arrived and soaked
    WaveStage stage = WaveStage::moving;
    WallMicros stage_began_at = 0;
    std::vector<WaveMember> members;  ///< empty until the wave begins
    std::string trouble;              ///< what the soak found
    bool is_notified = false;

    std::deque<RolloutEvent> events;

    bool is_active() const { return state == RolloutState::running || state == RolloutState::paused; }
    /// Why a pause, resume or cancel would be refused.
    Status check_active() const;
    void add(RolloutEvent event);
    /// One sentence for people.
    std::string summary() const;
};

/// The plan is stored once and the progress at each change, because a plan may name thousands of migrations.
std::string encode_plan(const Rollout& rollout);
std::string encode_progress(const Rollout& rollout);
Result<Rollout> decode_rollout(std::string_view plan, std::string_view progress);

}  // namespace penumbra::control
