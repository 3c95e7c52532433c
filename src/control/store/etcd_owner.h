#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/log.h"
#include "control/store/state_tables.h"
#include "etcd/client.h"
#include "storage/state_directory.h"

namespace penumbra::control {

/// One NAME in etcd, which one process owns at a time. Its keys, below /penumbra/NAME/:
///
///     owner     the process, on a lease that a thread here renews
///     head      the process that changed the rows last, and the directory with the journal that belongs to them
///     rows/...  the rows of the state store as JSON
///
/// Every change compares the revisions of `owner` and `head` that it knows and writes `head` anew, so that two
/// processes cannot overwrite each other, and a change whose answer was lost is told from one that never came. Any
/// thread.
class EtcdOwner {
  public:
    /// What a process finds before it takes the name.
    struct Found {
        std::vector<StoredRow> rows;
        bool cut_off = false;      ///< the last owner did not end in good order
        std::string directory_id;  ///< of the directory that the last owner had its journal in; empty: there was none
        std::string directory;     ///< "HOST:/PATH" of it
    };
    /// Errc::conflict when another process owns the name: says which one and for how long at most. One of this very
    /// directory is dead, since we have the directory's lock.
    static Result<std::unique_ptr<EtcdOwner>> find(etcd::Options options, storage::StateDirectory& directory,
                                                   Found* found);
    /// Becomes the owner of what find() found. Errc::conflict when it has changed since.
    Status take();
    /// Gives the name back, where etcd can be reached; else the lease ends by itself.
    ~EtcdOwner();
    EtcdOwner(const EtcdOwner&) = delete;

    /// All of it or nothing. What failed without a clear answer is undone as soon as etcd answers again, before any
    /// other change.
    Status write(const std::vector<RowChange>& changes);
    /// `tell` is called once, on a thread of ours, when another process has taken the name over.
    void when_lost(std::function<void(const Error&)> tell);

  private:
    struct Seen;  // owner and head as they are in etcd
    EtcdOwner(etcd::Options options, storage::StateDirectory& directory, std::string directory_id);

    std::string key(std::string_view below) const;
    std::vector<etcd::Unchanged> unchanged() const;
    etcd::Put put_owner() const;
    etcd::Put put_head(bool ended) const;
    std::vector<etcd::Operation> look() const;
    Result<Seen> see(const std::vector<etcd::KeyValue>& reads) const;
    Error refusal(const Seen& seen);
    Status read_rows(std::int64_t revision, std::vector<StoredRow>* rows);
    Status grant_lease();
    Status own_again(const Seen& seen);
    Status commit(std::vector<etcd::Operation> operations, bool ended);
    Status settle();
    Status renew();
    void keep_renewing();

    const etcd::Options options_;
    const std::string host_, path_, directory_id_;
    const std::string id_;  // of this process as an owner
    Log log_{"state"};

    std::mutex mutex_;  // guards all that follows but the thread
    etcd::Client client_;
    std::int64_t lease_ = 0;
    std::int64_t owner_revision_ = 0;  // at which `owner` was made; 0: there is none
    std::int64_t head_revision_ = 0;   // at which `head` was written last
    std::uint64_t change_ = 0;         // number of our last change
    std::vector<RowChange> doubtful_;  // of a change that etcd may have made, or may still make
    std::optional<Error> lost_;
    std::function<void(const Error&)> tell_lost_;
    std::condition_variable wake_;
    bool ending_ = false;
    std::thread renewer_;
};

}  // namespace penumbra::control
