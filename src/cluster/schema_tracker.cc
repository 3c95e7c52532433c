#include "cluster/schema_tracker.h"

#include <algorithm>
#include <utility>

namespace penumbra::cluster {

namespace {

/// Nodes do not tell when they agree: they have to be asked.
constexpr Nanos kAgreementLook = Millis(50);
/// How long as_of() waits for nodes that do not agree.
constexpr Nanos kDisagreementPatience = Seconds(5);
constexpr std::size_t kRememberedVersions = 64;
/// The rest after a load, in units of its duration.
constexpr int kRestPerLoad = 3;
constexpr Nanos kLongestRest = Seconds(10);

}  // namespace

cql::SchemaPtr SchemaTracker::schema() const {
    const std::lock_guard lock(mutex_);
    return schema_;
}

Task<Status> SchemaTracker::refresh() {
    ASSERT(control_.is_here());
    const OneShot<Status> done;
    refresh_waiters_.push_back(done);
    if (!refreshing_) gate_.spawn(refresh_loop(this));
    if (gate_.is_closed()) co_return fail(Errc::shutting_down, "stopping");
    co_return co_await done;
}

Task<Status> SchemaTracker::refresh_after(SteadyTime event) {
    // Whoever changed the schema through us has mostly had it loaded since.
    if (loaded_from_ <= event && load_began_ > event) co_await end_of_load();
    if (loaded_from_ > event) co_return ok();
    co_return co_await refresh();
}

cql::SchemaPtr SchemaTracker::schema_if_seen(SteadyTime when) const {
    const std::lock_guard lock(mutex_);
    return schema_seen_at_ >= when ? schema_ : nullptr;
}

Task<Result<cql::SchemaPtr>> SchemaTracker::as_of(SteadyTime when, Deadline by) {
    if (auto seen = schema_if_seen(when)) co_return seen;
    std::move_only_function<Task<Result<cql::SchemaPtr>>()> look_there = [this, when, by] {
        return look_in_turn(when, by);
    };
    co_return co_await run_on<Result<cql::SchemaPtr>>(control_, std::move(look_there));
}

Task<void> SchemaTracker::end_of_load() {
    if (refreshing_) co_await load_ended_.wait(Deadline::never());
}

/// A batch of resyncs asks at one moment, and one look answers all of them.
Task<Result<cql::SchemaPtr>> SchemaTracker::look_in_turn(SteadyTime when, Deadline by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "stopping");
    const bool is_first = !std::exchange(is_looking_, true);
    if (!is_first) co_await look_ended_.wait(by);
    auto schema = co_await look(when, by);
    if (!is_first) co_return schema;
    is_looking_ = false;
    look_ended_.notify();
    co_return schema;
}

Task<Result<cql::SchemaPtr>> SchemaTracker::look(SteadyTime when, Deadline by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "stopping");
    CO_TRY(source_.check_is_up());
    // What is being loaded counts as known only once the listeners have it.
    co_await end_of_load();
    const auto patience = Deadline::in(control_.clock(), kDisagreementPatience).or_sooner(by);
    for (std::optional<SchemaVersions> first;;) {
        if (auto seen = schema_if_seen(when)) co_return seen;
        const auto began = control_.clock().now();
        AWAIT_VALUE(const auto versions, source_.read_schema_versions());
        remember(versions.here);
        if (!first) first = versions;
        std::erase_if(first->all, [&versions](const cql::Uuid& version) { return !versions.all.contains(version); });
        // While changes keep coming, the nodes never agree. The wait then ends when this node has moved on, and so have
        // the peers that seemed ahead of it.
        if (may_be_behind(versions.here == first->here ? versions : *first)) {
            if (stop_.requested()) co_return fail(Errc::cancelled, "stopped");
            if (!patience.passed(control_.clock().now())) {
                co_await sleep(kAgreementLook, &stop_);
                continue;
            }
            log_.warn("the cluster's nodes have not reached schema agreement", {kv("cluster", cluster_)});
            disagreement_ = versions.all;
        }
        if (versions.agree()) disagreement_.clear();
        // One load is enough. The version may have changed again by its end, but only by a later change.
        if (schema_version_ != versions.here) AWAIT_OK(refresh_after(began));
        const std::lock_guard lock(mutex_);
        schema_seen_at_ = std::max(schema_seen_at_, began);
        co_return schema_;
    }
}

bool SchemaTracker::may_be_behind(const SchemaVersions& versions) const {
    return std::ranges::any_of(versions.all, [this](const cql::Uuid& version) {
        return !disagreement_.contains(version) && !std::ranges::contains(earlier_versions_, version);
    });
}

void SchemaTracker::remember(const cql::Uuid& version) {
    if (!earlier_versions_.empty() && earlier_versions_.back() == version) return;
    earlier_versions_.push_back(version);
    if (earlier_versions_.size() > kRememberedVersions) earlier_versions_.pop_front();
}

Task<void> SchemaTracker::refresh_loop(SchemaTracker* self) {
    self->refreshing_ = true;
    // Whoever asks while a load is under way gets the next one: the change may be newer than what is being read.
    while (!self->refresh_waiters_.empty()) {
        const auto waiters = std::exchange(self->refresh_waiters_, {});
        self->load_began_ = self->control_.clock().now();
        auto loaded = co_await self->source_.load_schema();
        Status status = ok();
        if (loaded) {
            {
                const std::lock_guard lock(self->mutex_);
                self->schema_ = loaded.value().schema;
            }
            self->schema_version_ = loaded.value().version;
            if (self->schema_version_) self->remember(*self->schema_version_);
            co_await self->source_.on_schema_loaded(loaded.value().schema);
            self->loaded_from_ = self->load_began_;
        } else {
            status = fail(loaded.error());
        }
        const auto now = self->control_.clock().now();
        self->rests_until_ = now + std::min<Nanos>(kRestPerLoad * (now - self->load_began_), kLongestRest);
        for (const auto& waiter : waiters) waiter.set(status);
        self->load_ended_.notify();
    }
    self->refreshing_ = false;
}

}  // namespace penumbra::cluster
