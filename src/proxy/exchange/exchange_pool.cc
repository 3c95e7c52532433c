#include "proxy/exchange/exchange_pool.h"

#include <algorithm>
#include <span>

#include "proxy/shard/request_cost.h"

namespace penumbra::proxy {

ExchangePool::ExchangePool(ShardServices& shard)
    : shard_(shard),
      memory_(shard.memory()),
      idle_(memory_),
      read_share_(shard.context().reads->share()),
      shadow_reads_(shard, *shard.context().reads, shard.options().reads) {}

ExchangePool::~ExchangePool() {
    memory_.give_back(exchanges_.size() * sizeof(Exchange));
}

Exchange* ExchangePool::take(std::size_t frame_bytes, Stream::Refusal refusal) {
    const auto cost = request_cost(frame_bytes);
    // A write holds its memory while it waits for a late shadow. The journal takes over before requests are refused.
    if (memory_.is_tight() && shard_.deadlines().has_shadows() && bytes_in_flight_ > memory_.limit() / 8) [[unlikely]]
        shard_.deadlines().shed_shadows();
    if (!memory_.try_take(cost)) {
        if (refusal == Stream::Refusal::allowed) return nullptr;
        memory_.take(cost);
    }
    bytes_in_flight_ += cost;
    if (free_.empty()) {
        memory_.take(sizeof(Exchange));  // until trim() destroys it
        exchanges_.push_back(std::make_unique<Exchange>(shard_, *this));
        exchanges_.back()->account().index = static_cast<std::uint32_t>(exchanges_.size() - 1);
        free_.push_back(exchanges_.back().get());
    }
    auto* exchange = free_.back();
    free_.pop_back();
    exchange->account().memory = cost;
    prefetch_next();
    return exchange;
}

/// With thousands of requests in flight, the free exchanges have left the caches. This loads the exchange that is two
/// requests ahead, and the buffer of the next one, whose address the previous call has loaded.
void ExchangePool::prefetch_next() const {
    constexpr std::size_t kLine = 64;
    constexpr std::size_t kCommonLines = 17;  // what every request uses of an Exchange
    const auto left = free_.size();
    if (left > 1) {
        const auto* at = reinterpret_cast<const char*>(free_[left - 2]);
        for (std::size_t line = 0; line < kCommonLines; ++line) __builtin_prefetch(at + kLine * line, 1);
    }
    if (const auto* buffer = left > 0 ? free_[left - 1]->request().frame.data() : nullptr) {
        __builtin_prefetch(buffer, 1);
        __builtin_prefetch(buffer + kLine, 1);
        __builtin_prefetch(buffer + 2 * kLine, 1);
    }
}

void ExchangePool::run(ClientPtr client, SubrequestPtr part) {
    // The request was admitted as a whole. A part cannot be refused after another part was applied.
    auto* exchange = take(part->frame.size(), Stream::Refusal::never);
    exchange->begin(std::move(client), std::move(part));
}

void ExchangePool::give_back(Exchange& exchange) {
    auto& account = exchange.account();
    bytes_in_flight_ -= account.memory;
    memory_.give_back(std::exchange(account.memory, 0));
    // The kept buffers of all exchanges may take an eighth of the budget.
    if (const auto bytes = exchange.buffer_bytes(); bytes != account.idle_bytes) {
        idle_.set(idle_.bytes() - account.idle_bytes + bytes);
        account.idle_bytes = bytes;
        if (idle_.bytes() > memory_.limit() / 8) {
            exchange.free_buffers();
            idle_.set(idle_.bytes() - std::exchange(account.idle_bytes, 0));
        }
    }
    free_.push_back(&exchange);
    shard_.progress().note();
}

Task<bool> ExchangePool::await_idle(Deadline by) {
    return shard_.progress().wait_until(by, [this] { return is_idle(); });
}

void ExchangePool::trim() {
    constexpr std::size_t kMostPerCall = 1024;  // the shard serves no client meanwhile
    const auto kept = memory_.limit() / 16 / sizeof(Exchange);
    if (free_.size() <= kept) return;
    // The leader's link keeps pointing at a request that has ended while it waited.
    if (shard_.has_leader_link() && shard_.leader().has_waiting()) return;
    for (auto* waiting : {&waiting_for_schema_, &in_refresh_, &unannounced_})
        std::erase_if(*waiting, [](const auto& one) { return one.first->is_free(); });
    const auto count = std::min(free_.size() - kept, kMostPerCall);
    // The first ones have been free for the longest time.
    for (auto* exchange : std::span(free_).first(count)) {
        const auto account = exchange->account();
        idle_.set(idle_.bytes() - account.idle_bytes);
        memory_.give_back(sizeof(Exchange));
        exchanges_.back()->account().index = account.index;
        std::swap(exchanges_[account.index], exchanges_.back());
        exchanges_.pop_back();
    }
    free_.erase(free_.begin(), free_.begin() + static_cast<std::ptrdiff_t>(count));
}

std::vector<Exchange*> ExchangePool::parts() const {
    std::vector<Exchange*> parts;
    for (const auto& exchange : exchanges_) {
        if (exchange->request().subrequest) parts.push_back(exchange.get());
    }
    return parts;
}

void ExchangePool::on_new_leader() {
    for (const auto& exchange : exchanges_) {
        if (!exchange->is_free()) exchange->on_new_leader();
    }
}

void ExchangePool::renew_share(ShareRenewal renewal, ShareUse& use) {
    // The leader may have changed a primary, and changed it back, without this proxy.
    const bool has_lapsed = !shard_.holds_share() || renewal.until == SteadyTime();
    shard_.share().renew(std::move(renewal), use);
    auto& removals = shard_.stats().cell_removals;
    use.cell_removals.insert(use.cell_removals.end(), removals.begin(), removals.end());
    removals.clear();
    for (std::size_t i = 0; i < exchanges_.size(); ++i) {
        auto& exchange = *exchanges_[i];
        if (!exchange.is_free() && exchange.request().flags.is_shared) exchange.review_share(has_lapsed, use.open);
    }
}

void ExchangePool::time_out_all() {
    for (const auto& exchange : exchanges_) {
        if (!exchange->is_free()) exchange->on_request_deadline();
    }
    for (const auto& exchange : exchanges_) {
        if (!exchange->is_free()) exchange->on_shadow_deadline();
    }
}

void ExchangePool::start_after_refresh(Exchange& exchange) {
    waiting_for_schema_.emplace_back(&exchange, exchange.request().serial);
    if (!is_refreshing_) shard_.tasks().spawn(refresh_and_start(this));
}

void ExchangePool::start_after_announcement(Exchange& exchange) {
    // Requests time out while the disk hangs.
    if (unannounced_.size() > 2 * exchanges_.size())
        std::erase_if(unannounced_, [](const auto& one) { return one.first->request().serial != one.second; });
    unannounced_.emplace_back(&exchange, exchange.request().serial);
}

void ExchangePool::on_announcement() {
    for (const auto& [exchange, serial] : std::exchange(unannounced_, {})) {
        if (exchange->request().serial == serial) exchange->start();
    }
}

Task<void> ExchangePool::refresh_and_start(ExchangePool* self) {
    self->is_refreshing_ = true;
    while (!self->waiting_for_schema_.empty()) {
        self->in_refresh_ = std::exchange(self->waiting_for_schema_, {});
        const auto refreshed = co_await self->shard_.see_schema();
        if (!refreshed) self->shard_.throttled_log().schema_failure(refreshed.error());
        for (const auto& [exchange, serial] : std::exchange(self->in_refresh_, {})) {
            if (exchange->request().serial == serial) exchange->on_schema_reload(static_cast<bool>(refreshed));
        }
    }
    self->is_refreshing_ = false;
}

}  // namespace penumbra::proxy
