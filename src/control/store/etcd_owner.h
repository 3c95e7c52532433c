#pragma once

#include <boost/json/object.hpp>

#include "control/store/etcd_keys.h"
#include "storage/state_directory.h"

namespace penumbra::control {

enum class OwnerRole : std::uint8_t {
    single,   ///< refuses a state that has a live owner
    leader,   ///< of a fleet; evicts any owner
    restore,  ///< refuses like `single`, and has no journal
    rebuild,  ///< evicts like `leader`, and has no journal
};

/// The right to write one state in etcd. One thread at a time.
///
/// Every transaction compares `owner` and `head` and rewrites `head`. Two processes therefore cannot overwrite each
/// other, and `head` shows whether a transaction without an answer was applied.
class EtcdOwner {
  public:
    EtcdOwner(EtcdKeys& keys, OwnerRole role);

    /// Reads the current owner and writes nothing. Errc::conflict if the role must not evict it. An owner with the same
    /// `directory` is dead, because the caller holds that directory's lock. `directory` may be null.
    Status inspect(const storage::StateDirectory* directory);
    /// Applies the operations. The first call also takes the state.
    Status commit(const std::vector<etcd::Operation>& operations);
    /// Checks that no other process has written and that etcd has not gone back. Returns etcd's revision.
    Result<etcd::Revision> confirm();
    /// Renews the lease. Writes only if the lease has expired.
    Status renew();
    Status release();

    /// Once set, every call fails with it.
    const std::optional<Error>& lost() const { return lost_; }
    bool evicts() const { return role_ == OwnerRole::leader || role_ == OwnerRole::rebuild; }
    bool was_cut_off() const { return was_cut_off_; }
    /// "HOST:/PATH" of the previous owner's journal if that is another directory, otherwise empty.
    const std::string& other_journal() const { return other_journal_; }
    /// The previous owner's storage::StateDirectory::run(), without its device. Empty if it has stored none.
    const std::string& last_run() const { return last_run_; }
    /// Until this call or its first commit, a role that evicts ignores the writes of other processes.
    void rely_on_rows() { relies_on_rows_ = true; }

  private:
    Status attempt(std::vector<etcd::Operation> operations, const std::string& head);
    Error in_use(const etcd::KeyValue& owner);
    Error went_back() const;

    EtcdKeys& keys_;
    const OwnerRole role_;
    const std::string id_;
    std::string owner_value_;
    boost::json::object head_;
    EtcdKeys::Ownership known_;
    std::int64_t changes_ = 0;
    bool was_cut_off_ = false;
    bool relies_on_rows_ = false;
    std::string other_journal_, last_run_;
    std::optional<Error> lost_;
};

/// The error for a single process whose etcd has lost changes.
Error older_etcd(std::string_view etcd, std::string_view directory);

}  // namespace penumbra::control
