#include "app/write_keeper.h"

#include <algorithm>

#include "sync/pending/range_orders.h"

namespace penumbra::app {

Result<std::unique_ptr<WriteKeeper>> WriteKeeper::open(const storage::StateDirectory* directory, std::size_t shards,
                                                       const Clock& clock) {
    auto limits = sync::RecentWrites::ring_limits(shards);
    // A fleet has no directory here. Its leader takes the followers' writes into one more ring.
    if (directory == nullptr) limits.push_back(sync::RecentWrites::ring_limits(1).back());
    const auto last = directory != nullptr ? sync::LastWrites::of_previous(*directory) : sync::LastWrites();
    auto memory = directory != nullptr ? storage::WriteMemory::create_shared(*directory, limits)
                                       : storage::WriteMemory::create_private(limits);
    if (!memory && directory != nullptr) {
        Log("penumbra")
            .warn("/dev/shm is not usable, so a crash will put the written tables in doubt",
                  {kv("error", memory.error())});
        memory = storage::WriteMemory::create_private(limits);
    }
    TRY(auto mapped, std::move(memory));
    std::unique_ptr<WriteKeeper> keeper(new WriteKeeper(std::move(mapped), clock));
    if (directory == nullptr) return keeper;

    auto& writes = keeper->writes_;
    for (const auto side : routing::kSides) writes.inherit(side, last.unsynced[static_cast<std::size_t>(side)]);
    writes.tables().note(last.tables.value_or(sync::AnnouncedTables{{}, {sync::kAnyTable}}), writes.now());
    keeper->knows_earlier_tables_ = last.tables.has_value();
    keeper->file_.emplace(*directory);
    keeper->disk_.emplace("last-writes");
    return keeper;
}

void WriteKeeper::start(proxy::ProxyContext& context, proxy::Proxy& proxy, Shard& background) {
    context_ = &context;
    proxy_ = &proxy;
    gate_.spawn(follow_load());
    gate_.spawn(expire(&background));
    if (!file_) return;
    if (!knows_earlier_tables_ && context.journal->owed_entries() > 0)
        writes_.tables().note({{sync::kAnyTable}, {}}, writes_.now());
    context.announce_table = [this, &control = Shard::here()](routing::ScopeId id) {
        control.post([this, id] { request(id); });
    };
    announced_.emplace();
    gate_.spawn(announce());
}

Task<void> WriteKeeper::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
    if (!file_) co_return;
    std::array<sync::UnsyncedWrites, 2> unsynced;
    for (const auto side : routing::kSides) unsynced[static_cast<std::size_t>(side)] = writes_.retain(side);
    const auto stored = co_await disk_->run([&] { return file_->store(writes_.tables().all().encode(), unsynced); });
    if (!stored) log_.warn("cannot store the last writes for the next start", {kv("error", stored.error())});
}

Task<Status> WriteKeeper::await_announcement() {
    const auto written = writes_.tables().all().encode();
    const auto is_announced = [&] {
        const auto now = writes_.tables().all().encode();
        return !announced_ ||
               std::ranges::all_of(written, [&](auto id) { return announced_->contains(id) || !now.contains(id); });
    };
    tables_changed_.notify();
    const auto by = Deadline::in(Shard::here().clock(), Seconds(10));
    const bool in_time = co_await file_changed_.wait_until(by, is_announced, &stop_);
    if (!in_time) co_return fail(Errc::io, "cannot store the written tables");
    co_return ok();
}

Task<void> WriteKeeper::follow_load() {
    for (bool has_failed = false; !stop_.requested();) {
        const auto grown = writes_.follow_load();
        if (!grown && !std::exchange(has_failed, true))
            log_.warn("/dev/shm is full, so a restart of a cluster may put whole tables in doubt",
                      {kv("error", grown.error())});
        co_await sleep(Millis(250), &stop_);  // between two samples of the write rate
    }
}

Task<void> WriteKeeper::expire(Shard* background) {
    // No request is in flight for this long.
    const auto linger =
        static_cast<sync::Moment>(std::max<Nanos>(Seconds(30), 3 * context_->options.request_timeout) / Seconds(1));
    const auto list_tables = [this] { return context_->follow_ups->rows().tables(); };
    const auto& journal = *context_->journal;
    while (!stop_.requested()) {
        // In a fleet, member::Announcer sweeps.
        if (file_) co_await proxy_->sweep_writes();
        if (journal.owed_entries() > 0) {
            const auto pending = co_await call_on(*background, list_tables);
            writes_.tables().note({pending, {}}, writes_.now());
        }
        const auto total = journal.owed_total();
        const bool has_unlisted = total.set_aside > 0 || journal.resident_entries() < journal.owed_entries() ||
                                  context_->range_orders->unwritten() > 0;
        const Micros age(total.entries > 0 ? Shard::here().clock().wall_micros() - total.oldest_appended_at : 0);
        writes_.expire(std::max(age, Micros(0)), has_unlisted ? std::nullopt : std::optional(linger));
        tables_changed_.notify();
        co_await sleep(Seconds(2), &stop_);  // between two samples of the written tables and of ages
    }
}

void WriteKeeper::request(routing::ScopeId id) {
    if (gate_.is_closed()) return;
    if (!announced_ || announced_->contains(id)) return proxy_->allow_writes({id});
    requested_.insert(id);
    tables_changed_.notify();
}

Task<void> WriteKeeper::announce() {
    while (!stop_.requested()) {
        const auto seen = tables_changed_.version();
        // The shards have noted the requested tables.
        const auto wanted = writes_.tables().all().encode();
        if (wanted != announced_) {
            const auto before = std::exchange(announced_, wanted);
            if (before) std::erase_if(*announced_, [&before](routing::ScopeId id) { return !before->contains(id); });
            Status removed = ok();
            auto storing = disk_->run([&] {
                auto stored = file_->store(wanted);
                if (!stored) removed = file_->remove();
                return stored;
            });
            const auto stored = co_await std::move(storing);
            if (stored) announced_ = wanted;
            if (!stored && removed) announced_.reset();
            file_changed_.notify();
            if (!stored)
                log_.limited(failures_, Shard::here().now())
                    .warn("cannot store the written tables; retrying", {kv("error", stored.error())});
        }
        for (const auto id : Ids(requested_)) {
            if (announced_ && !announced_->contains(id)) continue;
            requested_.erase(id);
            proxy_->allow_writes({id});
        }
        co_await tables_changed_.wait(seen, Deadline::never(), &stop_);
    }
}

}  // namespace penumbra::app
