#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/result.h"

namespace penumbra::cli {

/// Address and login for the applications of a rehearsal.
struct RehearsalPlace {
    std::string cql;  ///< HOST:PORT of the proxy
    std::string user, password;
    std::string ca;                ///< a PEM file; with it the proxy is spoken to in TLS
    std::string certificate, key;  ///< PEM files, for a proxy that requires a client certificate
    std::string keyspace;
    std::string tenant_column;
    std::string tenant;  ///< a UUID
    std::uint64_t replication_factor = 1;
    std::uint64_t rate = 0;  ///< requests a second
};

/// Applications of a tenant that does not exist. They write and read through the proxy, as others do, and remember what
/// they were told. Blocking; one thread.
class RehearsedTenant {
  public:
    virtual ~RehearsedTenant() = default;

    /// Connects. Nothing else works before.
    virtual Status connect() = 0;
    /// Makes the keyspace and its tables.
    virtual Status create() = 0;
    /// Requests begin, and go on until rest().
    virtual void work() = 0;
    /// Returns when the last answer is there.
    virtual void rest() = 0;
    /// Drops the keyspace, if it is there.
    virtual Status remove() = 0;

    struct Waits {
        std::uint64_t requests = 0, errors = 0;
        Nanos longest{0};
    };
    /// Of the requests that were under way between these times.
    virtual Waits waits(SteadyTime from, SteadyTime to) const = 0;

    struct Losses {
        std::uint64_t acknowledged = 0;  ///< writes
        std::uint64_t missing = 0;
        std::uint64_t different = 0;  ///< with another value, or older than one that was acknowledged later
    };
    /// Reads every acknowledged write once more through the proxy. Also while the load goes on.
    virtual Result<Losses> compare() = 0;
};

using MakeRehearsedTenant = std::function<std::unique_ptr<RehearsedTenant>(RehearsalPlace)>;

}  // namespace penumbra::cli
