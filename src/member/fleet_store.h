#pragma once

#include <map>
#include <string>

#include "base/result.h"
#include "etcd/client.h"
#include "fleet/record.h"
#include "runtime/endpoint.h"

namespace penumbra::member {

/// Where a proxy of the fleet is reached by the others.
struct Address {
    Endpoint cql;
    std::string admin;  ///< HOST:PORT
};
using Addresses = std::map<fleet::MemberId, Address>;

/// What a fleet has in etcd besides the rows of its state. Its keys, below /penumbra/NAME/fleet/:
///
///     record        fleet::Record (fleet/codec.h); each change compares its revision
///     proxies/ID    where each proxy is reached
///     secret        what the proxies know each other by
///
/// Blocks; one thread at a time. Errc::timeout, closed and unavailable: a write may have happened, or may still.
class FleetStore {
  public:
    explicit FleetStore(etcd::Options options);

    /// Finds etcd's members anew. Blocks on DNS.
    Status look_up();
    /// Revision 0 where there is no record yet.
    Result<fleet::Stored> read();
    /// Writes the record if its revision is still `compared`. What is there afterwards, whoever wrote it.
    Result<fleet::Stored> write(fleet::Revision compared, const fleet::Record& record);

    Status announce(fleet::MemberId self, const Address& address);
    Result<Addresses> addresses();
    /// The same for all; the first who asks makes it.
    Result<std::string> secret();

  private:
    std::string key(std::string_view below) const;

    etcd::Options options_;
    etcd::Client client_;
};

}  // namespace penumbra::member
