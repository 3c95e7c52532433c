#include "cluster/request.h"

#include <utility>

#include "base/assert.h"
#include "cluster/connection.h"
#include "cluster/node_group.h"

namespace penumbra::cluster {

void Request::give_up() {
    if (connection_) {
        connection_->ids_.orphan(stream_);
        connection_ = nullptr;
    }
    if (waiting_in_) {
        waiting_in_->forget(*this);
        waiting_in_ = nullptr;
    }
}

const Endpoint& Request::awaited_node() const {
    return waiting_in_ ? waiting_in_->node() : node_;
}

bool Request::check_stall(Nanos patience) const {
    return connection_ != nullptr && connection_->check_stall(patience);
}

void Request::swap_attempts(Request& other) {
    ASSERT(!waiting_in_ && !other.waiting_in_);
    std::swap(connection_, other.connection_);
    std::swap(stream_, other.stream_);
    std::swap(node_, other.node_);
    std::swap(learns_, other.learns_);
    for (auto* one : {this, &other}) {
        if (one->connection_) one->connection_->ids_.reassign(one->stream_, *one);
    }
}

void StreamIds::orphan(std::int16_t id) {
    slots_[static_cast<std::size_t>(id)].request = nullptr;
    ++orphans_;
}

bool StreamIds::note_shed() {
    ++epoch_;
    suspects_ = taken();
    return ++shed_ <= suspects_;
}

std::vector<std::int16_t> StreamIds::take_shed() {
    shed_ = 0;
    std::vector<std::int16_t> ids;
    for (std::size_t id = 0; id < slots_.size(); ++id) {
        if (slots_[id].taken && slots_[id].epoch != epoch_) ids.push_back(static_cast<std::int16_t>(id));
    }
    return ids;
}

void StreamIds::retire_zero() {
    retired_ = std::erase(free_, 0);
    limit_ += retired_;
}

void CallRequest::write_to(Bytes& out, std::int16_t stream) {
    cql::set_stream(frame_, stream);
    out.insert(out.end(), frame_.begin(), frame_.end());
}

void CallRequest::on_reply(const cql::FrameView& frame) {
    outcome_.set({Bytes(frame.whole.begin(), frame.whole.end()), Applied::yes});
}

void CallRequest::on_failed(const Error& error, Applied applied) {
    outcome_.set({fail(error), applied});
}

}  // namespace penumbra::cluster
