#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "base/result.h"
#include "sim/store/catalog.h"
#include "sim/store/options.h"
#include "sim/store/release.h"
#include "sim/store/result_set.h"

namespace penumbra::sim {

/// One healthy Cassandra node as a value: no sockets, no clock and no faults. A copy is independent and cheap, because
/// it shares the partitions that neither side has changed.
///
/// A statement that Cassandra refuses fails with Errc::server, and Error::detail is the CQL error code. A statement
/// that the store does not model fails with Errc::unsupported. Neither changes any data.
class Database {
  public:
    /// The seed determines table ids and the results of uuid() and now().
    explicit Database(Release release = Release::v5_0, std::uint64_t seed = 0);
    Database(const Database& other);
    Database& operator=(const Database& other);
    ~Database();

    /// Runs DDL, TRUNCATE, a write, a batch or a SELECT.
    Result<ResultSet> execute(std::string_view cql, const Options& options);
    /// Runs a SELECT.
    Result<ResultSet> read(std::string_view cql, const Options& options) const;
    /// Forgets the tombstones and expired cells that are older than gc_grace_seconds, as a major compaction does.
    void purge(std::int64_t now);

    const Catalog& catalog() const;

  private:
    class State;
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::sim
