#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/commands/job_follower.h"

namespace penumbra::cli {

/// Orders changes of phase one by one, and times them on this process's clock. An optional Exit is a failure that the
/// user was told of.
class PhaseStepper {
  public:
    struct PhaseChange {
        std::string from, to;
        SteadyTime begun, ended;
    };

    explicit PhaseStepper(Session& session, std::function<bool()> interrupted = {})
        : session_(session), jobs_(session, std::move(interrupted)) {}

    /// Sends one order. It waits for the verify that `complete` starts.
    Result<Reply> change_phase(const Request& request);
    /// The same, but it tries again while a gate cannot be measured.
    Result<Reply> change_phase_patiently(const Request& request);
    /// To target_primary, with a copy and a verify on the way.
    Exit go_forward();
    /// To source_only, one phase at a time.
    std::optional<Exit> go_back(const std::string& why);
    const std::vector<PhaseChange>& changes() const { return changes_; }

  private:
    /// Waits at gates that open by themselves.
    std::optional<Exit> step_to(std::string_view phase, const std::string& reason);
    std::optional<Exit> do_job(std::string_view kind);

    Session& session_;
    const Command& command_ = session_.command();
    JobFollower jobs_;
    std::vector<PhaseChange> changes_;
};

}  // namespace penumbra::cli
