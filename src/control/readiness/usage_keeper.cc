#include "control/readiness/usage_keeper.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/capacities.h"
#include "control/readiness/usage_codec.h"

namespace penumbra::control {

namespace {

/// The note with the time of the last rewrite. It is written last, so a crash cannot shorten a pause.
constexpr auto kTimeNote = "time";

}  // namespace

Task<Status> UsageKeeper::start() {
    AWAIT_VALUE(const auto notes, book_.on_store(&StateStore::usage_notes));
    const auto& clock = Shard::here().clock();
    Seconds pause(0);
    if (const auto time = notes.find(kTimeNote); time != notes.end()) {
        CO_TRY(pause, pause_since(std::string(kUsageNoteRows) + kTimeNote, time->second, clock));
    }
    for (const auto& [name, text] : notes) {
        stored_[name] = std::hash<std::string>()(text);
        CO_TRY(const auto record, decode_usage(std::string(kUsageNoteRows) + name, text, clock, pause));
        usage_.restore(record);
    }
    rewrite_at_ = clock.now();
    gate_.spawn(run());
    co_return ok();
}

Task<void> UsageKeeper::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> UsageKeeper::run() {
    constexpr Nanos kGather = Millis(500);
    constexpr std::size_t kMaxNotes = 8192;
    const auto can_append = [this] { return !is_failing_ && usage_.has_news_after(saved_version_); };
    for (;;) {
        co_await usage_.news().wait_until(Deadline{rewrite_at_}, can_append, &stop_);
        if (stop_.requested()) break;
        const auto now = Shard::here().clock().now();
        const bool is_full = appended_.notes >= kMaxNotes;
        // Forced rewrites exceed the budget, and their sum must not defer later ones.
        if (is_full) budget_spent_until_ = std::min(budget_spent_until_, now);
        const bool is_due = is_failing_ || is_full || now >= rewrite_at_;
        co_await save(is_due ? Save::rewrite : Save::append);
        co_await sleep(kGather, &stop_);  // The news of this time share one write.
    }
    // A store that does not answer must not delay the next leader.
    if (!is_failing_) co_await save(Save::rewrite);
}

Task<void> UsageKeeper::save(Save how) {
    constexpr Nanos kRewriteInterval = Seconds(600), kRetryInterval = Seconds(30);
    // etcd keeps every revision until it is compacted. The budget is 250 bytes a second, with a burst of 4 MiB.
    constexpr Nanos kTimePerByte = Millis(4), kBurst = kTimePerByte * (4 << 20);
    const auto* clock = &Shard::here().clock();
    const auto written =
        co_await book_.on_store([this, how, clock](StateStore& store) { return write(store, how, *clock); });
    const auto now = clock->now();
    is_failing_ = !written;
    if (!written) {
        rewrite_at_ = now + kRetryInterval;
        log_.warn("cannot store the users and statements of applications; retry in 30 s",
                  {kv("error", written.error())});
        co_return;
    }
    budget_spent_until_ =
        std::max(budget_spent_until_, now - kBurst) + kTimePerByte * static_cast<std::int64_t>(written.value());
    if (how == Save::rewrite) rewrite_at_ = std::max(now + kRewriteInterval, budget_spent_until_);
}

Result<std::size_t> UsageKeeper::write(StateStore& store, Save how, const Clock& clock) {
    const auto notes = how == Save::append ? appended_notes(clock) : rewritten_notes(clock);
    std::size_t bytes = 0;
    for (const auto& [name, text] : notes) {
        stored_[name] = std::hash<std::string>()(text);
        bytes += text.size();
    }
    if (const auto stored = store.set_usage_notes(notes); !stored) {
        // After Errc::io the Book would spend the disk's reserve, which a restart or a change of phase needs.
        const auto& error = stored.error();
        return fail(error.code == Errc::io ? Error(Errc::unavailable, error.what) : error);
    }
    for (const auto& [name, text] : notes) {
        if (text.empty()) stored_.erase(name);
    }
    return bytes;
}

UsageKeeper::Notes UsageKeeper::appended_notes(const Clock& clock) {
    auto record = usage_.changes_after(saved_version_, proxy::Usage::Changes::news);
    saved_version_ = record.version;
    record.logins.clear();
    if (appended_.bytes >= kUsageNotes / 2 * capacities().stored_usage_bytes) {
        // The gap also stands for later entries. A time in the future is read as the time of the restart.
        const auto far_future = clock.now() + std::chrono::days(365);
        proxy::UsageRecord only_gaps;
        const auto leave_out = [&](proxy::UsageGap::Kind kind, const proxy::UsedTable& table) {
            count_exceeded(Capacity::stored_usage_bytes);
            if (appended_.gaps.emplace(kind, table).second) only_gaps.gaps.push_back({kind, table, far_future});
        };
        using enum proxy::UsageGap::Kind;
        for (const auto& one : record.gaps) leave_out(one.kind, one.table);
        for (const auto& one : record.statements) leave_out(statements, one.statement->table);
        for (const auto& one : record.demands) leave_out(statements, one.table);
        for (const auto& one : record.incidents) {
            if (one.kind != proxy::Incident::Kind::clock) leave_out(statements, one.table);
        }
        for (const auto& user : record.users) {
            for (const auto& one : user.permissions) leave_out(permissions, one.first.table);
        }
        record = std::move(only_gaps);
    }
    Notes notes;
    for (auto& text : usage_messages(record, clock)) {
        appended_.bytes += text.size();
        // These names sort after those of usage_notes(), so a rewrite removes the notes after it has stored their
        // entries.
        notes["new-" + std::to_string(appended_.notes++)] = std::move(text);
    }
    return notes;
}

UsageKeeper::Notes UsageKeeper::rewritten_notes(const Clock& clock) {
    const auto record = usage_.changes_after(0);
    saved_version_ = record.version;
    appended_ = {};
    auto notes = usage_notes(record, clock);
    if (!notes.empty()) notes[kTimeNote] = usage_time_note(clock);
    for (const auto& [name, hash] : stored_) {
        const auto note = notes.try_emplace(name).first;
        // A failed write may have left any of its notes changed or removed.
        if (!is_failing_ && std::hash<std::string>()(note->second) == hash) notes.erase(note);
    }
    return notes;
}

}  // namespace penumbra::control
