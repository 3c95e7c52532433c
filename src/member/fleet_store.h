#pragma once

#include <map>
#include <optional>
#include <string>

#include "base/result.h"
#include "etcd/client.h"
#include "fleet/codec.h"
#include "fleet/member.h"
#include "runtime/endpoint.h"

namespace penumbra::member {

inline constexpr Seconds kPresenceTtl{5};
/// The remedy for proxies of two protocols.
inline constexpr std::string_view kUpgradeStep =
    "Stop all proxies of the fleet, then start each one with the newer version on its own --data";

/// What a proxy tells the others about itself.
struct Address {
    Endpoint cql;
    std::string admin;      ///< HOST:PORT
    std::string seat = {};  ///< its entry of --proxies, or else `cql`; one running proxy has it at a time
    std::string version = {};
    std::string datacenter = {};
    bool is_worker = false;   ///< it only takes leases, and is no member
    bool is_present = false;  ///< it has renewed its etcd lease lately
    std::string host = {};
    std::string commit = {};
    int protocol = fleet::kProtocol;
    fleet::Revision present_since{0};  ///< comparable with the revision of the record that was read last
};
using Addresses = std::map<fleet::MemberId, Address>;

/// What the proxies of a fleet run.
struct Release {
    std::string version;
    int protocol = fleet::kProtocol;
};

struct StoreAnswer {
    fleet::Stored stored;
    fleet::Room room = fleet::Room::free;
    std::optional<std::uint64_t> bytes = std::nullopt;
};

/// The fleet's own keys, as a proxy keeps them on its disk.
struct FleetCopy {
    std::string secret;
    fleet::Record record;
};
std::string encode(const FleetCopy& copy);
Result<FleetCopy> decode_fleet_copy(std::string_view bytes);

/// What a fleet has in etcd besides the rows of its state. Its keys, below /penumbra/NAME/fleet/:
///
///     record             fleet::Record (fleet/codec.h); each change compares its revision
///     proxies/ID         Address; that of a worker ends with its lease
///     proxies/0          Release
///     present/ID         exists while the proxy renews its lease
///     secret             what the proxies know each other by
///     copies/fleet/ID    FleetCopy, uploaded by a proxy that finds etcd older than its disk
///     copies/fleet/0 ... no copy: the key is a message for Penumbra 0.1.0
///     copies/state/ID/N  its control::RoutingState, in parts
///
/// Blocks; one thread at a time. After an error a write may have happened, or may still.
class FleetStore {
  public:
    explicit FleetStore(etcd::Options options);

    /// Finds etcd's members anew. Blocks on DNS.
    Status look_up();
    /// Revision 0 where there is no record yet.
    Result<fleet::Stored> read();
    /// Writes the record if its revision is still `compared`. Returns what etcd has afterwards.
    Result<fleet::Stored> write(fleet::Revision compared, const fleet::Record& record);
    /// One of the two above. A full etcd is no error.
    Result<StoreAnswer> ask(const fleet::Ask& ask);

    /// Call every second. Writes only if the lease is new.
    Status announce(fleet::MemberId self, const Address& address);
    Result<Addresses> addresses();
    /// The protocol is 0 if no proxy has stored one.
    Result<Release> release();
    /// Keeps the proxies of all earlier protocols from starting.
    Status set_release(const Release& release);
    /// The same for all; the first call creates it.
    Result<std::string> secret();

    Status upload(fleet::MemberId self, const FleetCopy& copy, std::string_view state);
    Result<std::map<fleet::MemberId, FleetCopy>> copies();
    Result<std::string> state_copy(fleet::MemberId of);
    /// Replaces the record and the secret, and deletes the uploaded copies.
    Status install(const FleetCopy& copy);
    Status remove_record();

  private:
    std::string key(std::string_view below) const;
    Result<fleet::Stored> see(etcd::KeyValue entry);

    etcd::Options options_;
    etcd::Client client_;
    etcd::KeyValue entry_;               ///< the record as last seen
    fleet::Stored stored_;               ///< the same, decoded
    std::uint64_t undecided_write_ = 0;  ///< an attempt of it got no answer
    etcd::LeaseId lease_ = 0;
};

}  // namespace penumbra::member
