#include "cluster/resolver.h"

#include <algorithm>

namespace penumbra::cluster {

Task<Result<std::vector<Endpoint>>> Resolver::addresses_of(HostPort name) {
    if (const auto numeric = Endpoint::parse(to_string(name))) co_return std::vector<Endpoint>(1, numeric.value());
    if (auto known = last_known(name)) co_return std::move(*known);
    auto first_lookup = [this, name] {
        look_up(name.host);
        return Unit{};
    };
    co_await worker_.run(std::move(first_lookup));
    co_return last_known(name).value();
}

void Resolver::look_up(const std::string& host) {
    std::unique_lock lock(mutex_);
    if (const auto known = hosts_.find(host); known != hosts_.end() && !known->second.is_due) return;
    lock.unlock();
    auto found = resolve({host, 0});
    lock.lock();
    auto& known = hosts_[host];
    known.is_due = false;
    if (!found) {
        known.failure = found.error();
    } else if (!std::ranges::is_permutation(found.value(), known.addresses)) {
        known.addresses = std::move(found).value();
    }
}

std::optional<Result<std::vector<Endpoint>>> Resolver::last_known(const HostPort& name) {
    const std::lock_guard lock(mutex_);
    const auto found = hosts_.find(name.host);
    if (found == hosts_.end()) return std::nullopt;
    auto& known = found->second;
    if (!std::exchange(known.is_due, true)) worker_.submit([this, host = name.host] { look_up(host); });
    if (known.addresses.empty()) return Result<std::vector<Endpoint>>(fail(known.failure.value()));
    std::vector<Endpoint> addresses;
    addresses.reserve(known.addresses.size());
    for (const auto& one : known.addresses)
        addresses.push_back(Endpoint::from_address(one.address(), name.port).value());
    std::ranges::rotate(known.addresses, known.addresses.begin() + 1);
    return Result<std::vector<Endpoint>>(std::move(addresses));
}

}  // namespace penumbra::cluster
