#include "cluster/request.h"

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

void StreamIds::orphan(std::int16_t id) {
    slots_[static_cast<std::size_t>(id)].request = nullptr;
    ++orphans_;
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
