#include "control/readiness/usage_keeper.h"

#include <algorithm>
#include <utility>

#include "control/readiness/usage_codec.h"

namespace penumbra::control {

Task<Status> UsageKeeper::start() {
    AWAIT_VALUE(stored_, book_.on_store(&StateStore::usage_notes));
    for (const auto& [name, text] : stored_) {
        CO_TRY(const auto record, decode_usage(std::string(kUsageNoteRows) + name, text, Shard::here().clock()));
        usage_.merge(record);
    }
    gate_.spawn(run());
    co_return ok();
}

Task<void> UsageKeeper::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> UsageKeeper::run() {
    constexpr Nanos kPollInterval = Millis(500);
    for (;;) {
        co_await sleep(kPollInterval, &stop_);
        if (stop_.requested()) break;
        const auto now = Shard::here().clock().now();
        const bool is_due = is_failing_ || now >= refresh_at_ || usage_.additions() != saved_additions_;
        if (is_due && now >= paused_until_) co_await save();
    }
    // A store that does not answer must not delay the next leader.
    if (!is_failing_) co_await save();
}

Task<void> UsageKeeper::save() {
    constexpr Nanos kRefreshInterval = Seconds(600), kRetryInterval = Seconds(30);
    // etcd keeps every revision until it is compacted. The budget is 250 bytes a second, with a burst of 4 MiB.
    constexpr Nanos kTimePerByte = Millis(4), kBurst = kTimePerByte * (4 << 20);
    const auto* clock = &Shard::here().clock();
    saved_additions_ = usage_.additions();
    auto writing = book_.on_store([this, clock](StateStore& store) { return write_changes(store, *clock); });
    const auto written = co_await std::move(writing);
    const auto now = clock->now();
    refresh_at_ = now + kRefreshInterval;
    is_failing_ = !written;
    if (written) {
        paused_until_ =
            std::max(paused_until_, now - kBurst) + kTimePerByte * static_cast<std::int64_t>(written.value());
        co_return;
    }
    paused_until_ = now + kRetryInterval;
    log_.warn("cannot store the users and statements of applications; retry in 30 s", {kv("error", written.error())});
}

Result<std::size_t> UsageKeeper::write_changes(StateStore& store, const Clock& clock) {
    auto notes = usage_notes(usage_.changes_after(0), clock);
    for (const auto& [name, text] : stored_) notes.try_emplace(name);
    std::map<std::string, std::string> changed;
    std::size_t bytes = 0;
    for (const auto& [name, text] : notes) {
        // A failed write may have left any of its notes changed or removed.
        if (!is_failing_ && stored_[name] == text) continue;
        changed.emplace(name, text);
        bytes += text.size();
    }
    if (const auto stored = store.set_usage_notes(changed); !stored) {
        // After Errc::io the Book would spend the disk's reserve, which a restart or a change of phase needs.
        const auto& error = stored.error();
        return fail(error.code == Errc::io ? Error(Errc::unavailable, error.what) : error);
    }
    stored_ = std::move(notes);
    return bytes;
}

}  // namespace penumbra::control
