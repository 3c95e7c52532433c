#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include <boost/intrusive/list.hpp>

#include "base/result.h"
#include "cql/protocol/frame.h"
#include "runtime/async.h"
#include "runtime/endpoint.h"

namespace penumbra::cluster {

class Connection;
class NodeGroup;
class TableRoute;

/// Whether a request that failed may have had its effect: decides what may be sent again.
enum class Applied : std::uint8_t { no, yes, unknown };

/// A request on its way to one node. Belongs to the caller, who keeps it alive until exactly one of on_reply() and
/// on_failed() was called, or until cancel(). One shard.
class Request {
  public:
    Request() = default;
    virtual ~Request() { cancel(); }
    Request(const Request&) = delete;
    Request& operator=(const Request&) = delete;

    /// Appends the request frame with this stream id; called once per time it is sent. node() is where it goes.
    virtual void write_to(Bytes& out, std::int16_t stream) = 0;
    /// The frame is valid during the call only. An ERROR is a reply.
    virtual void on_reply(const cql::FrameView& frame) = 0;
    /// Errc::server: a node refused the very connection (login, keyspace) and this is its answer.
    virtual void on_failed(const Error& error, Applied applied) = 0;

    /// No callback after this. A reply that comes late is dropped; its stream id stays taken until then.
    void cancel() {
        if (is_pending()) give_up();
    }
    bool is_pending() const { return connection_ != nullptr || waiting_in_ != nullptr; }
    /// The node that it was sent to last.
    const Endpoint& node() const { return node_; }
    /// False while it waits for a connection.
    bool is_sent() const { return connection_ != nullptr; }
    /// For a pending request: the node that has it, or whose connection it waits for.
    const Endpoint& awaited_node() const;
    /// For a slow request: see Connection::check_stall().
    bool check_stall(Nanos patience) const;
    /// Each of the two gets the reply that the other one waited for. Neither may wait for a connection.
    void swap_attempts(Request& other);

  private:
    friend class Connection;
    friend class NodeGroup;
    friend class Pool;
    void give_up();

    Connection* connection_ = nullptr;
    std::int16_t stream_ = -1;
    bool one_node_only_ = false;  ///< the caller named the node
    Endpoint node_;
    NodeGroup* waiting_in_ = nullptr;
    std::shared_ptr<TableRoute> learns_;  ///< whose tablets its reply may tell of
    boost::intrusive::list_member_hook<> waiting_hook_;

  public:
    /// In the order in which they came. Thousands wait for a node that is stuck, and any may be cancelled.
    using WaitingList = boost::intrusive::list<
        Request, boost::intrusive::member_hook<Request, boost::intrusive::list_member_hook<>, &Request::waiting_hook_>>;
};

/// Hands out CQL stream ids on one connection and remembers whose they are. An id whose request was cancelled stays
/// taken until its late reply arrives, so a reply never meets the wrong request.
class StreamIds {
  public:
    explicit StreamIds(std::size_t limit) : limit_(limit) {}

    std::optional<std::int16_t> take(Request& request);
    /// The request behind the id, null when it was cancelled; the id is free afterwards. Nothing for an id not taken.
    std::optional<Request*> give_back(std::int16_t id);
    void orphan(std::int16_t id);
    void reassign(std::int16_t id, Request& request) { slots_[static_cast<std::size_t>(id)].request = &request; }
    /// Replaces id 0, which must have been given back, with one more id.
    void retire_zero();
    std::size_t taken() const { return slots_.size() - free_.size() - retired_; }
    std::size_t orphans() const { return orphans_; }
    /// The node has dropped one request that is in flight now, and has not said which. False if it cannot have.
    bool note_shed();
    /// True once all other requests of that time have their responses.
    bool knows_shed() const { return shed_ > 0 && shed_ == suspects_; }
    /// If knows_shed(): the ids of the dropped requests. The caller gives them back.
    std::vector<std::int16_t> take_shed();
    /// Orphans every id but that of `spared`, and tells `each` of the requests as take_back_all() does.
    template <class Each>
    void orphan_all(const Request* spared, Each each) {
        for (std::size_t id = 0; id < slots_.size(); ++id) {
            auto* request = slots_[id].request;
            if (!request || request == spared) continue;
            orphan(static_cast<std::int16_t>(id));
            each(*request);
        }
    }
    /// Takes back every id, and tells `each` of the requests that still wait, one after another: what it does may
    /// cancel those to come.
    template <class Each>
    void take_back_all(Each each) {
        for (std::size_t id = 0; id < slots_.size(); ++id) {
            const auto request = give_back(static_cast<std::int16_t>(id));
            if (request && *request) each(**request);
        }
    }

  private:
    struct Slot {
        Request* request = nullptr;
        bool taken = false;
        std::uint32_t epoch = 0;  ///< `epoch_` when it was taken
    };
    std::size_t limit_;
    std::vector<Slot> slots_;
    std::vector<std::int16_t> free_;
    std::size_t orphans_ = 0;
    std::size_t retired_ = 0;
    std::uint32_t epoch_ = 0;   ///< counts the calls of note_shed()
    std::size_t suspects_ = 0;  ///< the ids that were taken before the last one
    std::size_t shed_ = 0;      ///< so many of those will get no response
};

inline std::optional<std::int16_t> StreamIds::take(Request& request) {
    std::int16_t id = 0;
    if (!free_.empty()) {
        id = free_.back();
        free_.pop_back();
    } else if (slots_.size() < limit_) {
        id = static_cast<std::int16_t>(slots_.size());
        slots_.emplace_back();
    } else {
        return std::nullopt;
    }
    slots_[static_cast<std::size_t>(id)] = {&request, true, epoch_};
    return id;
}

inline std::optional<Request*> StreamIds::give_back(std::int16_t id) {
    if (id < 0 || static_cast<std::size_t>(id) >= slots_.size()) return std::nullopt;
    auto& slot = slots_[static_cast<std::size_t>(id)];
    if (!slot.taken) return std::nullopt;
    if (slot.request == nullptr) --orphans_;
    if (slot.epoch != epoch_) --suspects_;
    auto* request = slot.request;
    slot = {};
    free_.push_back(id);
    return request;
}

/// A request whose frame exists already and whose reply is awaited by a coroutine.
class CallRequest final : public Request {
  public:
    explicit CallRequest(Bytes frame) : frame_(std::move(frame)) {}
    struct Outcome {
        Result<Bytes> frame;
        Applied applied;
    };
    const OneShot<Outcome>& outcome() const { return outcome_; }

    void write_to(Bytes& out, std::int16_t stream) override;
    void on_reply(const cql::FrameView& frame) override;
    void on_failed(const Error& error, Applied applied) override;

  private:
    Bytes frame_;
    OneShot<Outcome> outcome_;
};

}  // namespace penumbra::cluster
