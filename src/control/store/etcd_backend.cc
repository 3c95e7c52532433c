#include "control/store/etcd_backend.h"

#include <thread>

namespace penumbra::control {

namespace {

/// A leader's successor evicts it anyway. A single process waits longer, because a failed release outdates verifies.
constexpr Nanos kLeaderCloseTimeout = Millis(250);

etcd::Operation assign(const std::string& key, const std::optional<std::string>& value) {
    if (value) return etcd::Put{key, *value};
    return etcd::Delete{key};
}

RowChanges rollback_of(const RowChanges& changes) {
    RowChanges back;
    for (const auto& change : changes) {
        // A lower counter would look like an older etcd to followers. Removed checkpoints are copied again.
        if (!is_counter(change.key) && !change.is_prefix) back.push_back({change.key, change.before});
    }
    return back;
}

}  // namespace

EtcdBackend::EtcdBackend(const etcd::Options& options, OwnerRole role)
    : close_timeout_(role == OwnerRole::leader ? kLeaderCloseTimeout : 2 * options.timeout),
      keys_(options),
      owner_(keys_, role) {
    keys_.client().set_stop(cancelled_.get_token());
}

Result<std::unique_ptr<EtcdBackend>> EtcdBackend::inspect(const etcd::Options& options, OwnerRole role,
                                                          const storage::StateDirectory* directory) {
    std::unique_ptr<EtcdBackend> backend(new EtcdBackend(options, role));
    TRY(backend->keys_.connect());
    TRY(backend->owner_.inspect(directory));
    return backend;
}

Status EtcdBackend::take() {
    TRY(write_when_possible({}));
    maintenance_ = std::async(std::launch::async, [this] { maintain(); });
    return ok();
}

EtcdBackend::~EtcdBackend() {
    if (!maintenance_.valid()) return;
    closing_.request_stop();
    if (maintenance_.wait_for(close_timeout_) == std::future_status::timeout) cancelled_.request_stop();
    maintenance_.wait();
}

Result<Rows> EtcdBackend::read(const std::function<Result<Rows>(etcd::Revision)>& fetch,
                               const std::function<bool(std::string_view)>& covers) {
    const std::lock_guard lock(mutex_);
    wake_.notify_all();  // the thread reports a loss that this call finds
    TRY(const auto revision, owner_.confirm());
    owner_.rely_on_rows();
    TRY(auto rows, fetch(revision));
    for (const auto& changes : queued_) {
        for (const auto& change : changes) {
            if (covers(change.key)) apply_changes({change}, rows);
        }
    }
    return rows;
}

Result<Rows> EtcdBackend::routing_rows() {
    return read([this](etcd::Revision revision) { return keys_.routing_rows(revision); }, is_routing_row);
}

Result<Rows> EtcdBackend::scan(std::string_view prefix) {
    return read([&](etcd::Revision revision) { return keys_.rows_below(prefix, revision); },
                [&](std::string_view key) { return key.starts_with(prefix); });
}

Result<Rows> EtcdBackend::get(std::string_view key) {
    const auto end = std::string(key) + '\0';
    return read([&](etcd::Revision revision) { return keys_.rows({key, end}, revision); },
                [&](std::string_view other) { return other == key; });
}

Status EtcdBackend::commit(const RowChanges& changes) {
    std::vector<etcd::Operation> operations;
    for (const auto& change : changes) {
        const auto key = keys_.key("rows/" + change.key);
        operations.push_back(change.is_prefix ? etcd::DeletePrefix{key} : assign(key, change.after));
    }
    auto done = owner_.commit(operations);
    if (owner_.lost()) wake_.notify_all();
    return done;
}

Status EtcdBackend::flush() {
    for (; !queued_.empty(); queued_.pop_front()) {
        TRY(commit(queued_.front()));
    }
    return ok();
}

Status EtcdBackend::write(const RowChanges& changes) {
    const std::lock_guard lock(mutex_);
    TRY(flush());
    auto written = commit(changes);
    if (!written && etcd::may_have_applied(written.error())) {
        queued_.push_back(rollback_of(changes));
        wake_.notify_all();
    }
    return written;
}

Status EtcdBackend::write_when_possible(const RowChanges& changes) {
    auto written = write(changes);
    if (written || !etcd::is_full(written.error())) return written;
    const std::lock_guard lock(mutex_);
    queued_.push_back(changes);
    return ok();
}

Status EtcdBackend::write_key(std::string_view below, const std::optional<std::string>& value) {
    const std::lock_guard lock(mutex_);
    return owner_.commit({assign(keys_.key(below), value)});
}

void EtcdBackend::set_recovery_pending(bool is_pending) {
    const std::lock_guard lock(mutex_);
    is_recovery_pending_ = is_pending;
}

void EtcdBackend::when_lost(const std::function<void(const Error&)>& tell) {
    const std::lock_guard lock(mutex_);
    tell_lost_ = tell;
    wake_.notify_all();
}

/// DNS has no deadline and must not delay closing, so a detached thread resolves the names for the next round.
void EtcdBackend::refresh_addresses() {
    if (addresses_.valid()) {
        if (addresses_.wait_for(Nanos(0)) == std::future_status::timeout) return;
        if (auto found = addresses_.get()) keys_.client().set_addresses(std::move(found).value());
    }
    std::packaged_task<Result<std::vector<Endpoint>>()> task(
        [options = keys_.options()] { return etcd::look_up(options); });
    addresses_ = task.get_future();
    std::thread(std::move(task)).detach();
}

void EtcdBackend::maintain() {
    const auto closing = closing_.get_token();
    const Nanos interval = keys_.options().lease / 4;
    std::unique_lock lock(mutex_);
    for (bool is_failing = false;;) {
        wake_.wait_for(lock, closing, is_failing ? std::min<Nanos>(Seconds(1), interval) : interval,
                       [&] { return owner_.lost() || (!is_failing && !queued_.empty()); });
        if (closing.stop_requested() || owner_.lost()) break;
        auto renewed = owner_.renew();
        if (renewed) renewed = flush();
        if (renewed) {
            if (std::exchange(is_failing, false))
                log_.info("etcd is reachable again", {kv("state", keys_.options().name)});
        } else if (!owner_.lost() && !closing.stop_requested()) {
            if (!std::exchange(is_failing, true))
                log_.warn("no migration can change until etcd is available; applications are served as before",
                          {kv("error", renewed.error())});
            if (!etcd::is_full(renewed.error())) refresh_addresses();
        }
    }
    if (const auto why = owner_.lost()) {
        wake_.wait(lock, closing, [this] { return tell_lost_ != nullptr; });
        const auto tell = tell_lost_;
        lock.unlock();
        if (!closing.stop_requested()) tell(*why);
        return;
    }
    if (is_recovery_pending_) return;
    auto released = flush();
    if (released) released = owner_.release();
    if (!released && !owner_.lost())
        log_.warn("cannot release the state in etcd; its lease will expire", {kv("error", released.error())});
}

}  // namespace penumbra::control
