#pragma once

#include <memory>

#include "app/settings/settings.h"

namespace penumbra::app {

/// Checks the values of live settings beyond their types.
Status check_live_settings(const Settings& settings);
/// The same flags, environment and files, read anew and checked, with the file of `live-config`. Blocks.
Result<std::unique_ptr<Settings>> read_again(const Settings& settings);
/// Applies `live-config` before a start. A wrong file is logged and left out: it may be meant for a newer release, and
/// must not keep this process from restarting.
void adopt_live_config(Settings& settings);

/// Notices changes of the files that a reload reads, if `live-config` is set. Kubernetes replaces them without a
/// signal. One thread; it blocks.
class FileWatch {
  public:
    explicit FileWatch(const Settings& settings) : settings_(settings) {}

    /// Reads the files once in kInterval. The first look counts as a change, since the start may have read older ones.
    bool have_changed();

  private:
    static constexpr Nanos kInterval = Seconds(2);

    const Settings& settings_;
    Deadline next_look_ = Deadline::in(Clock::system(), kInterval);
    std::string seen_;
};

}  // namespace penumbra::app
