#include "sync/jobs/job_run.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace penumbra::sync {

namespace {

constexpr Nanos kLook = Millis(250);

std::uint64_t ordered(const WorkOptions& options) {
    const auto live = options.live ? options.live->now().parallelism : std::nullopt;
    return live.value_or(options.parallelism);
}

Parallelism::Options options_of(const WorkOptions& options, std::uint64_t at_once) {
    Parallelism::Options out;
    out.allowed = options.allowed_p99;
    if (at_once != 0) out.first = out.most = static_cast<std::size_t>(at_once);
    return out;
}

}  // namespace

JobRun::JobRun(Work& work, ProgressMeter& meter, Permits& at_work, Portions portion)
    : work_(work),
      meter_(meter),
      at_work_(at_work),
      portion_(std::move(portion)),
      tables_(work),
      allowed_(ordered(work.options)),
      parallelism_(options_of(work.options, allowed_)),
      felt_(work.options.answers) {}

Task<Status> JobRun::run(Plan plan) {
    items_ = std::move(plan.items);
    next_ = 0;
    over_ = {};
    at_work_.allow(parallelism_->now());
    for (const auto& item : items_) ++meter_.table(item.shape->cql_name()).waiting;
    // A lane that may not work waits for its permit, so that more can be allowed later.
    const auto most = work_.options.live ? std::max<std::uint64_t>(allowed_, Parallelism::Options().most)
                      : allowed_ != 0    ? allowed_
                                         : Parallelism::Options().most;
    lanes_ = std::min(items_.size(), static_cast<std::size_t>(most));
    if (lanes_ == 0) co_return ok();
    std::vector<Task<Status>> tasks;
    const auto lanes = lanes_;
    tasks.push_back(steer(this));
    for (std::size_t i = 0; i < lanes; ++i) tasks.push_back(lane(this));
    auto results = co_await when_all(std::move(tasks));
    for (auto& result : results) {
        if (!result) co_return std::move(result);
    }
    auto alone = co_await try_alone();
    co_return alone;
}

Task<Status> JobRun::lane(JobRun* self) {
    Status result = ok();
    while (result && self->next_ < self->items_.size() && !self->failed_) {
        co_await self->at_work_.take(1);
        co_await until_resumed(self->work_.options.live.get(), &self->work_.stop);
        if (self->next_ < self->items_.size() && !self->failed_) {
            auto item = self->items_[self->next_++];
            auto& table = self->meter_.table(item.shape->cql_name());
            --table.waiting;
            ++table.at_work;
            auto done = co_await self->one(std::move(item), &self->left_);
            --table.at_work;
            ++table.ended;
            result = std::move(done);
            self->failed_ |= !result;
        }
        self->at_work_.give(1);
    }
    if (--self->lanes_ == 0) self->over_.request();
    co_return result;
}

Task<Status> JobRun::one(Plan::Item item, std::vector<Left>* left) {
    for (;;) {
        if (work_.stop.requested()) co_return fail(Errc::cancelled, "stopped");
        auto now = co_await tables_.now(item.shape);
        CO_TRY(item.shape, std::move(now));
        if (!item.shape) {
            done(item);
            co_return ok();
        }
        std::vector<Work::Unread> unread;
        auto task = portion_(item, &unread);
        auto worked = co_await std::move(task);
        if (worked && unread.empty()) {
            done(item);
            co_return ok();
        }
        if (worked) {
            left->push_back({std::move(item), std::move(unread), {}});
            co_return ok();
        }
        auto& error = worked.error();
        if (error.code == Errc::cancelled || error.code == Errc::shutting_down) co_return worked;
        // Perhaps only in the words of a table that has changed meanwhile.
        auto changed = co_await tables_.as_of_now(item.shape);
        CO_TRY(auto shape, std::move(changed));
        if (shape != item.shape) continue;
        if (classify(error) == Failure::fatal) co_return worked;
        left->push_back({std::move(item), {}, std::move(error)});
        co_return ok();
    }
}

void JobRun::done(const Plan::Item& item) {
    meter_.portion_done();
    if (work_.options.finished) work_.options.finished(item.portion);
}

Task<Status> JobRun::try_alone() {
    co_await at_work_.take(1);
    auto tried = co_await try_left();
    at_work_.give(1);
    co_return tried;
}

Task<Status> JobRun::try_left() {
    const auto before = std::exchange(left_, {});
    for (const auto& left : before) {
        std::vector<Left> still;
        if (left.unread.empty()) {
            auto again = co_await one(left.item, &still);
            CO_TRY(std::move(again));
        } else {
            // The rest of the portion is done: only the places that are missing are read again.
            std::vector<TokenRange> places;
            places.reserve(left.unread.size());
            for (const auto& unread : left.unread) places.push_back(unread.hole.tokens);
            std::ranges::sort(places);
            const auto same = std::ranges::unique(places);
            places.erase(same.begin(), same.end());
            Status again = ok();
            for (std::size_t i = 0; i < places.size() && again; ++i) {
                auto item = left.item;
                if (item.portion.tenant.empty()) item.portion.range = places[i];
                std::vector<Work::Unread> unread;
                auto task = portion_(item, &unread);
                auto worked = co_await std::move(task);
                if (!worked && (work_.stop.requested() || classify(worked.error()) == Failure::fatal)) {
                    again = std::move(worked);
                } else if (!worked || !unread.empty()) {
                    still.push_back({std::move(item), std::move(unread), worked ? Error() : worked.error()});
                }
            }
            CO_TRY(std::move(again));
            if (still.empty()) done(left.item);
        }
        for (const auto& one : still) report(one);
    }
    co_return ok();
}

void JobRun::report(const Left& left) {
    const auto& shape = *left.item.shape;
    const auto add = [&](routing::Side side, std::string key, const std::string& why) {
        ++work_.report.unread;
        Difference sample{shape.cql_name(), std::move(key), "", DifferenceKind::unread, "", ""};
        (side == routing::Side::source ? sample.source : sample.target) = why;
        work_.report.add_sample(std::move(sample));
    };
    for (const auto& unread : left.unread) {
        const auto& hole = unread.hole;
        add(unread.side,
            hole.partition.empty() ? fmt::format("the partition with token {}", hole.tokens.end.value())
                                   : shape.key_text({hole.tokens.end, hole.partition, false, hole.slice.fixed}),
            hole.why.what);
    }
    if (!left.unread.empty()) return;
    const auto& portion = left.item.portion;
    add(work_.pair.primary, portion.tenant.empty() ? "tokens " + to_string(portion.range) : portion.tenant,
        left.why.what);
}

// ---- how many at once

Task<Status> JobRun::steer(JobRun* self) {
    self->felt_.look();  // what was before this run
    self->rows_per_second();
    while (!self->over_.requested()) {
        co_await sleep(kLook, &self->over_);
        if (self->over_.requested()) break;
        const bool paused = self->work_.options.live && self->work_.options.live->now().paused;
        self->meter_.look(Shard::here().clock().now(), paused);
        const auto felt = self->felt_.look();
        const auto rows = self->rows_per_second();
        self->take_order();
        // A pause says nothing of how many portions are best.
        if (!paused) self->parallelism_->look(felt, rows);
        self->at_work_.allow(self->parallelism_->now());
        if (self->work_.options.note) self->work_.options.note->pace(self->parallelism_->why());
    }
    if (self->work_.options.note) self->work_.options.note->pace({});
    co_return ok();
}

void JobRun::take_order() {
    const auto now = ordered(work_.options);
    if (now == allowed_) return;
    allowed_ = now;
    parallelism_.emplace(options_of(work_.options, allowed_));
}

double JobRun::rows_per_second() {
    const auto now = Shard::here().clock().now();
    const auto rows = meter_.rows();
    const auto seconds = std::chrono::duration<double>(now - looked_at_).count();
    const auto rate = seconds > 0 ? static_cast<double>(rows - rows_) / seconds : 0;
    rows_ = rows;
    looked_at_ = now;
    return rate;
}

}  // namespace penumbra::sync
