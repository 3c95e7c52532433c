#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "proxy/exchange/exchange.h"
#include "proxy/shadow_reads/shadow_reads.h"
#include "proxy/split/split_request.h"

namespace penumbra::proxy {

/// The exchanges of one shard. It admits requests against the shard's memory budget, reuses exchanges with their
/// buffers, and does what concerns all requests in flight.
class ExchangePool final : public SubrequestRunner {
  public:
    explicit ExchangePool(ShardServices& shard);
    ~ExchangePool();
    ExchangePool(const ExchangePool&) = delete;

    /// An exchange for a request of this size. Null if the memory budget has no room.
    Exchange* take(std::size_t frame_bytes, Stream::Refusal refusal = Stream::Refusal::allowed);
    void run(ClientPtr client, SubrequestPtr part) override;
    bool is_idle() const { return free_.size() == exchanges_.size(); }
    /// False if requests are still in flight at the deadline.
    Task<bool> await_idle(Deadline by);
    /// Destroys some of the free exchanges, if they take more than a sixteenth of the budget. Call it from a timer,
    /// where no exchange is on the stack.
    void trim();

    /// The parts of split requests that are in flight. They are inside no gate.
    std::vector<Exchange*> parts() const;
    void on_new_leader();
    void on_announcement();
    /// Installs the renewal, and adds this shard's writes to `use`.
    void renew_share(ShareRenewal renewal, ShareUse& use);
    /// Ends every wait for a cluster as if its deadline had come.
    void time_out_all();

    // For exchanges.
    void give_back(Exchange& exchange);
    /// Counts memory that the request has allocated beyond its admission.
    void charge(Exchange& exchange, std::size_t bytes) {
        memory_.take(bytes);
        exchange.account().memory += bytes;
        bytes_in_flight_ += bytes;
    }
    /// Starts the exchange again when the router has the current schema. One load serves all that wait.
    void start_after_refresh(Exchange& exchange);
    /// Starts the exchange again at the next on_announcement().
    void start_after_announcement(Exchange& exchange);
    /// How many of a million reads are asked of both clusters.
    std::uint32_t read_share() const { return read_share_.load(std::memory_order_relaxed); }
    ShadowReads& shadow_reads() { return shadow_reads_; }

  private:
    void prefetch_next() const;
    static Task<void> refresh_and_start(ExchangePool* self);

    ShardServices& shard_;
    MemoryBudget& memory_;
    MemoryHold idle_;  ///< the buffers that exchanges keep for their next request
    std::size_t bytes_in_flight_ = 0;
    std::vector<std::unique_ptr<Exchange>> exchanges_;
    std::vector<Exchange*> free_;
    const std::atomic<std::uint32_t>& read_share_;
    /// These two have the serial of each request. The first waits for the next load, the second for the running one.
    std::vector<std::pair<Exchange*, std::uint64_t>> waiting_for_schema_, in_refresh_;
    bool is_refreshing_ = false;
    std::vector<std::pair<Exchange*, std::uint64_t>> unannounced_;
    ShadowReads shadow_reads_;
};

}  // namespace penumbra::proxy
