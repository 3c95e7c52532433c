#pragma once

#include <condition_variable>
#include <deque>
#include <future>
#include <memory>
#include <mutex>
#include <stop_token>

#include "base/log.h"
#include "control/store/backend.h"
#include "control/store/etcd_owner.h"

namespace penumbra::control {

/// Keeps rows in etcd. A thread renews the lease and stores queued changes.
///
/// A write with an unknown outcome is reported as failed, and is rolled back before any later write.
class EtcdBackend final : public Backend {
  public:
    /// Writes nothing, so the caller can read and refuse the state. See EtcdOwner::inspect().
    static Result<std::unique_ptr<EtcdBackend>> inspect(const etcd::Options& options, OwnerRole role,
                                                        const storage::StateDirectory* directory);
    /// Becomes the owner. On a full etcd it succeeds, and becomes the owner when there is room.
    Status take();
    /// Releases the state if etcd answers in time. Otherwise the lease expires.
    ~EtcdBackend() override;
    EtcdBackend(const EtcdBackend&) = delete;

    Result<Rows> routing_rows() override;
    Result<Rows> scan(std::string_view prefix) override;
    Result<Rows> get(std::string_view key) override;
    Status write(const RowChanges& changes) override;
    Status write_when_possible(const RowChanges& changes) override;
    bool was_cut_off() const override { return owner_.was_cut_off(); }
    void set_recovery_pending(bool is_pending) override;
    void when_lost(const std::function<void(const Error&)>& tell) override;

    const std::string& other_journal() const { return owner_.other_journal(); }
    const std::string& last_run() const { return owner_.last_run(); }
    /// Sets or removes a key outside rows/.
    Status write_key(std::string_view below, const std::optional<std::string>& value);

  private:
    EtcdBackend(const etcd::Options& options, OwnerRole role);
    Result<Rows> read(const std::function<Result<Rows>(etcd::Revision)>& fetch,
                      const std::function<bool(std::string_view)>& covers);
    Status commit(const RowChanges& changes);
    Status flush();
    void maintain();
    void refresh_addresses();

    const Nanos close_timeout_;
    Log log_{"state"};
    std::stop_source closing_, cancelled_;
    std::future<void> maintenance_;
    std::future<Result<std::vector<Endpoint>>> addresses_;  // the thread's own

    std::mutex mutex_;  // guards the rest
    std::condition_variable_any wake_;
    EtcdKeys keys_;
    EtcdOwner owner_;
    std::deque<RowChanges> queued_;  // rollbacks, and changes that wait for room
    std::function<void(const Error&)> tell_lost_;
    bool is_recovery_pending_ = false;
};

}  // namespace penumbra::control
