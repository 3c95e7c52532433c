#pragma once

#include "control/store/rows.h"
#include "etcd/client.h"

namespace penumbra::control {

/// The fleet owns this key. The store treats it as opaque bytes.
inline constexpr std::string_view kFleetRecordKey = "fleet/record";

/// Reads the keys of one state, which are below /penumbra/NAME/:
///
///     owner     the process that may write, on a lease
///     head      the last writer and the directory of its journal; every transaction rewrites it
///     rows/...  the Rows
class EtcdKeys {
  public:
    explicit EtcdKeys(etcd::Options options) : options_(std::move(options)), client_(options_) {}

    struct Ownership {
        etcd::KeyValue owner, head;
        etcd::Revision revision = 0;  ///< of etcd at this read
    };

    /// Resolves the members' names. Required before the first read.
    Status connect();
    Result<Ownership> ownership();
    /// Takes and returns row keys.
    Result<etcd::ScanResult> scan(KeyRange range, etcd::Revision revision, etcd::Revision modified_since = 0,
                                  bool keys_only = false);
    Result<Rows> rows(KeyRange range, etcd::Revision revision);
    Result<Rows> rows_below(std::string_view prefix, etcd::Revision revision);
    Result<Rows> routing_rows(etcd::Revision revision);

    std::string key(std::string_view below) const;
    std::string name() const { return to_string(options_); }
    const etcd::Options& options() const { return options_; }
    etcd::Client& client() { return client_; }

  private:
    etcd::Options options_;
    etcd::Client client_;
};

}  // namespace penumbra::control
