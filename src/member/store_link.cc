#include "member/store_link.h"

namespace penumbra::member {

using EtcdState = control::FleetStatus::Etcd::State;

StoreLink::StoreLink(const etcd::Options& etcd, const std::filesystem::path& directory, fleet::MemberId self)
    : etcd_(etcd), store_(etcd), replica_(etcd, directory, self) {}

Task<Status> StoreLink::refresh() {
    auto reading = reader_.run([this, known = address_ ? listener_.known() : fleet::Stored(), address = address_] {
        return replica_.refresh(known, address);
    });
    AWAIT_VALUE(auto view, std::move(reading));
    // An emptied etcd has lost the addresses.
    if (view.is_older) view.addresses.merge(view_.addresses);
    view_ = std::move(view);
    if (address_ && !gate_.is_closed()) listener_.refreshed();
    if (view_.is_older) co_return fail(older_etcd(etcd_));
    co_return ok();
}

Task<Status> StoreLink::require_record(std::optional<fleet::Record> first) {
    return asker_.run([this, first = std::move(first)]() -> Status {
        TRY(store_.look_up());
        TRY(const auto stored, store_.read());
        if (stored.revision != fleet::Revision(0)) return ok();
        if (!first)
            return fail(Errc::not_found,
                        to_string(etcd_) + " has no fleet yet: start the first proxy in --proxies, which creates it");
        TRY(store_.write(stored.revision, *first));
        return ok();
    });
}

void StoreLink::start(Address address, Listener listener) {
    address_ = std::move(address);
    listener_ = std::move(listener);
    gate_.spawn(keep_refreshing());
}

Task<void> StoreLink::stop() {
    gate_.close();
    answered_.notify();
    co_await gate_.drained();
}

Task<void> StoreLink::keep_refreshing() {
    for (bool has_failed = false; !gate_.is_closed();) {
        const auto saved = listener_.known().revision;
        const auto refreshed = co_await refresh();
        if (!std::exchange(has_failed, !refreshed) && !refreshed)
            log_.warn("cannot read the state from etcd", {kv("error", refreshed.error())});
        const auto has_news = [&] { return gate_.is_closed() || listener_.known().revision != saved; };
        co_await answered_.wait_until(Deadline::in(Shard::here().clock(), Seconds(1)), has_news);
    }
}

void StoreLink::ask(const fleet::Ask& ask) {
    // A read does not replace a write that waits. It comes again with the next beat.
    if (!next_ask_ || ask.record || !next_ask_->record) next_ask_ = ask;
    if (!std::exchange(is_asking_, true)) gate_.spawn(send_asks());
}

Task<void> StoreLink::send_asks() {
    while (next_ask_ && !gate_.is_closed()) {
        auto ask = *std::exchange(next_ask_, std::nullopt);
        if (view_.is_older || answer_is_older_) ask.record = nullptr;
        const auto known = listener_.known();
        auto asking = asker_.run([this, ask] {
            auto answer = store_.ask(ask);
            if (!answer)
                (void)store_.look_up();  // its addresses may have changed; the first error is the one to report
            return answer;
        });
        answer_ = co_await std::move(asking);
        if (answer_ && !gate_.is_closed()) {
            const auto& answer = answer_.value();
            if (!ask.record) bytes_ = answer.bytes;
            if (answer.room == fleet::Room::refused && next_ask_ && next_ask_->record == ask.record) next_ask_.reset();
            answer_is_older_ =
                answer.stored.revision < known.revision || !answer.stored.record->descends_from(*known.record);
            if (!answer_is_older_) listener_.answered(ask.asked, answer);
        }
        answered_.notify();
        report();
    }
    is_asking_ = false;
}

Status StoreLink::takes_writes() const {
    if (view_.is_older || answer_is_older_) return fail(older_etcd(etcd_));
    if (answer_ && answer_.value().room != fleet::Room::free)
        return fail(
            Errc::unavailable,
            "etcd is full and refuses writes. Run `etcdctl compact`, `etcdctl defrag` and `etcdctl alarm disarm`");
    return ok();
}

control::FleetStatus::Etcd StoreLink::status() const {
    control::FleetStatus::Etcd status{.address = to_string(etcd_), .bytes = bytes_};
    if (!answer_) {
        status.state = EtcdState::down;
        status.error = answer_.error().what;
    } else if (const auto takes = takes_writes(); !takes) {
        status.state = takes.error().code == Errc::conflict ? EtcdState::older : EtcdState::full;
        status.error = takes.error().what;
    }
    return status;
}

void StoreLink::report() {
    const auto now = status();
    if (std::exchange(reported_, now.state) == now.state) return;
    if (now.state == EtcdState::ok) return log_.info("etcd is available again");
    log_.warn("cannot write to etcd; the proxies keep serving and coordinate directly", {kv("error", now.error)});
}

}  // namespace penumbra::member
