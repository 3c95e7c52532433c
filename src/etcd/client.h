#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "etcd/gateway.h"

namespace penumbra::etcd {

using Revision = std::int64_t;
using LeaseId = std::int64_t;

/// A key that does not exist has revision 0 and an empty value.
struct KeyValue {
    std::string key;
    std::string value;
    Revision revision = 0;  ///< of the last modification
    LeaseId lease = 0;
};

struct Get {
    std::string key;
};
struct Put {
    std::string key;
    std::string value;
    LeaseId lease = 0;
};
struct Delete {
    std::string key;
};
struct DeletePrefix {
    std::string prefix;  ///< ends with '/'
};
using Operation = std::variant<Get, Put, Delete, DeletePrefix>;

/// True if the key was last modified at this revision. Revision 0 requires that the key does not exist.
struct Unchanged {
    std::string key;
    Revision revision = 0;
    /// If set, the key must also have this value. A restored etcd uses the same revisions again.
    std::optional<std::string> value = {};
};

struct Transaction {
    std::vector<Unchanged> conditions = {};
    std::vector<Operation> then = {};
    std::vector<Operation> otherwise = {};
};

struct TransactionResult {
    bool succeeded = false;
    Revision revision = 0;        ///< of the store after the transaction
    std::vector<KeyValue> reads;  ///< one for each Get of the branch that ran
};

/// Selects the keys from `from` up to, but not including, `to`.
struct Scan {
    std::string from;
    std::string to;
    Revision revision = 0;        ///< 0 is the current one
    Revision modified_since = 0;  ///< omits keys whose last modification is below this revision
    bool keys_only = false;
    std::optional<Nanos> page_timeout = {};
};

struct ScanResult {
    std::vector<KeyValue> entries;  ///< in key order
    Revision revision = 0;          ///< that was read
    std::size_t count = 0;          ///< includes the keys that `modified_since` omits
};

/// The first key after all keys with this prefix.
std::string prefix_end(std::string prefix);

struct Health {
    bool is_full = false;
    /// The size of the answering member's database, which counts against the quota. Empty if etcd hides its status.
    std::optional<std::uint64_t> bytes = std::nullopt;
};

/// The typed etcd API. Blocks; one thread at a time. After a failed write, see may_have_applied().
/// A full etcd refuses every transaction, even one that only reads. It still serves get(), range() and scan().
class Client {
  public:
    explicit Client(Options options) : gateway_(std::move(options)) {}

    /// Takes the result of look_up(). Required before the first call.
    void set_addresses(std::vector<Endpoint> addresses) { gateway_.set_addresses(std::move(addresses)); }
    /// See Gateway::set_stop().
    void set_stop(std::stop_token stop) { gateway_.set_stop(std::move(stop)); }

    Result<TransactionResult> commit(const Transaction& transaction);
    Result<KeyValue> get(std::string key, Revision revision = 0);
    Status put(std::string key, std::string value);
    /// Reads all keys below `prefix`, which ends with '/', from one revision. Revision 0 is the current one.
    Result<std::vector<KeyValue>> range(const std::string& prefix, Revision revision = 0,
                                        std::optional<Nanos> page_timeout = {});
    /// Errc::not_found if the revision is compacted or in the future.
    Result<ScanResult> scan(const Scan& keys);
    /// Asks one member for its status. Some releases show that only to root. The user must then be allowed to write
    /// `own_key`, which tells whether etcd is full. No key changes.
    Result<Health> health(const std::string& own_key);

    Result<LeaseId> grant_lease(Seconds ttl);
    /// Errc::not_found if the lease has expired.
    Status renew_lease(LeaseId lease);
    Status revoke_lease(LeaseId lease);
    /// Zero for a lease that has expired.
    Result<Seconds> lease_ttl(LeaseId lease);

  private:
    Gateway gateway_;
    bool hides_status_ = false;
};

}  // namespace penumbra::etcd
