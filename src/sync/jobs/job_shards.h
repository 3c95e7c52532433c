#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "runtime/async.h"
#include "runtime/gate.h"
#include "sync/reconcile/equalizer.h"
#include "sync/reconcile/portions.h"
#include "sync/throttle/pace.h"

namespace penumbra::sync {

/// What the portions on one shard share. Lives there.
struct PortionWork {
    PortionWork(Work& w, Seconds tolerance, Fix fix, const Pace& p) : work(w), equalizer(w, tolerance, fix), pace(p) {}

    Work& work;
    Equalizer equalizer;
    Pace pace;
};

/// Spreads the portions of a copy or verify over its own shard and WorkOptions::helpers. JobRun says how many there are
/// at once, whatever the number of shards.
///
/// Lives on the job's shard. A portion is read, compared and written on one shard, under a Work of that shard, whose
/// report is added to the job's in end().
class JobShards {
  public:
    /// Called on any of the shards.
    using Portion = std::function<Task<Status>(PortionWork* on, Plan::Item item, std::vector<Work::Unread>* unread)>;

    /// `at_work`: see Pace.
    JobShards(Work& work, Permits& at_work, Seconds tolerance, Fix fix, Portion portion);
    ~JobShards();
    JobShards(const JobShards&) = delete;

    Task<void> start();
    /// On the shard that has the fewest of them.
    Task<Status> run(Plan::Item item, std::vector<Work::Unread>* unread);
    /// To be awaited once start() was, whatever became of the portions. None may be under way.
    Task<void> end();

  private:
    struct Remote;
    struct Member {
        Shard* shard = nullptr;
        std::unique_ptr<Remote> remote;  ///< null: the job's own shard
        std::size_t at_work = 0;
    };
    /// A stop wakes it at once. For the end of the job it looks now and then: a StopSignal is all that it can wait for,
    /// and that one is not ours to set.
    static Task<void> pass_on_stop(JobShards* self);

    Work& work_;
    const Seconds tolerance_;
    const Fix fix_;
    const Portion portion_;
    PortionWork own_;
    std::vector<Member> members_;
    bool is_over_ = false;
    Gate gate_;
};

}  // namespace penumbra::sync
