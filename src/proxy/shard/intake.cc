#include "proxy/shard/intake.h"

#include <algorithm>

namespace penumbra::proxy {

Intake::~Intake() {
    if (in_deferred_queue) Shard::here().forget(*this);
}

bool Intake::is_open() const {
    return begun_ < kRequestsPerTurn && waiting_.empty();
}

void Intake::count(std::size_t requests) {
    begun_ += requests;
    Shard::here().defer(*this);
}

void Intake::wait(Client& client) {
    waiting_.push_back(client);
    Shard::here().defer(*this);
}

void Intake::run_deferred() {
    begun_ = 0;
    for (std::size_t granted = 0; granted < kRequestsPerTurn && !waiting_.empty();) {
        auto& client = waiting_.front();
        waiting_.pop_front();
        granted += std::max<std::size_t>(client.on_turn(), 1);
    }
    if (!waiting_.empty()) Shard::here().defer(*this);
}

}  // namespace penumbra::proxy
