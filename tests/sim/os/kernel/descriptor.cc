#include "sim/os/kernel/descriptor.h"

#include "sim/os/kernel/events.h"

namespace penumbra::sim::kernel {

void Descriptor::notify(std::uint32_t occurred) {
    scheduler_.wake_all(waiters_);
    for (Epoll* epoll : epolls_) epoll->on_events(*this, occurred);
}

Descriptor& DescriptorTable::add(Program& owner, std::unique_ptr<Descriptor> descriptor) {
    descriptor->number_ = kFirst + static_cast<int>(all_.size());
    descriptor->owner_ = &owner;
    open_.insert(descriptor->number_);
    return *all_.emplace_back(std::move(descriptor));
}

Descriptor* DescriptorTable::find(int number) const {
    const auto index = static_cast<std::size_t>(number - kFirst);
    return index < all_.size() && all_[index]->is_open_ ? all_[index].get() : nullptr;
}

void DescriptorTable::close(Descriptor& descriptor) {
    if (!descriptor.is_open_) return;
    descriptor.is_open_ = false;
    open_.erase(descriptor.number_);
    while (!descriptor.epolls_.empty()) descriptor.epolls_.back()->remove(descriptor);
    descriptor.on_close();
    descriptor.scheduler_.wake_all(descriptor.waiters_);
}

void DescriptorTable::close_all(const Program& owner) {
    for (const int number : std::vector(open_.begin(), open_.end())) {
        // Closing a listener also closes the connections that it has not accepted.
        if (Descriptor* descriptor = find(number); descriptor && descriptor->owner_ == &owner) close(*descriptor);
    }
}

}  // namespace penumbra::sim::kernel
