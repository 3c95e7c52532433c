#include "member/lease_links.h"

#include "member/lease_codec.h"

namespace penumbra::member {

sync::LeaseTable::Options LeaseLinks::options() {
    sync::LeaseTable::Options options;
    options.members = [this] { return call_on(control_, [this] { return members(); }); };
    options.members_changed = &membership_.addresses_changed();
    options.call = [this](sync::LeaseTable::MemberId to, const sync::LeaseOrder& order) {
        return call(fleet::MemberId(to), encode_lease_order(order));
    };
    options.lead_left = [standing = membership_.standing(), term = membership_.standing()->mark().term] {
        const auto now = standing->load();
        return now.term == term ? now.leads_until - standing->now() : Nanos(0);
    };
    options.request_life = fleet::kRequestLife;
    return options;
}

void LeaseLinks::close() {
    is_closed_ = true;
    for (auto& [id, channel] : channels_) channel.close();
}

std::vector<sync::LeaseTable::MemberId> LeaseLinks::members() const {
    const auto& own = membership_.options();
    std::vector<sync::LeaseTable::MemberId> found;
    for (const auto& [id, address] : membership_.addresses()) {
        if (id != own.self && address.is_present && address.protocol == fleet::kProtocol &&
            address.datacenter == own.address.datacenter)
            found.push_back(id.value());
    }
    return found;
}

Task<Result<std::string>> LeaseLinks::call_here(fleet::MemberId to, Bytes order) {
    if (is_closed_) co_return fail(Errc::shutting_down, "the workflow has stopped");
    auto result = co_await membership_.links().call_over(&channels_[to], to, std::move(order));
    co_return result;
}

Task<Result<sync::LeaseReport>> LeaseLinks::call(fleet::MemberId to, Bytes order) {
    std::move_only_function<Task<Result<std::string>>()> calling = [this, to, order = std::move(order)]() mutable {
        return call_here(to, std::move(order));
    };
    AWAIT_VALUE(const auto text, run_on<Result<std::string>>(control_, std::move(calling)));
    co_return decode_lease_report(text);
}

}  // namespace penumbra::member
