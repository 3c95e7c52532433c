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

/// The typed etcd API. Blocks; one thread at a time. After Errc::timeout, closed or unavailable, a write may have been
/// applied or may still be applied. After any other error it was not applied.
class Client {
  public:
    explicit Client(Options options) : gateway_(std::move(options)) {}

    /// Takes the result of look_up(). Required before the first call.
    void set_addresses(std::vector<Endpoint> addresses) { gateway_.set_addresses(std::move(addresses)); }

    Result<TransactionResult> commit(const Transaction& transaction);
    Result<KeyValue> get(std::string key);
    Status put(std::string key, std::string value);
    /// Reads all keys below `prefix`, which ends with '/', from one revision. Revision 0 is the current one.
    Result<std::vector<KeyValue>> range(const std::string& prefix, Revision revision = 0,
                                        std::optional<Nanos> page_timeout = {});

    Result<LeaseId> grant_lease(Seconds ttl);
    Status renew_lease(LeaseId lease);
    Status revoke_lease(LeaseId lease);
    /// Zero for a lease that has expired.
    Result<Seconds> lease_ttl(LeaseId lease);

  private:
    Gateway gateway_;
};

}  // namespace penumbra::etcd
