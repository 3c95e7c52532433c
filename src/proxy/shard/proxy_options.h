#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "cluster/pool.h"
#include "proxy/shard/login_policy.h"
#include "proxy/shard/shadow_breaker.h"
#include "proxy/topology/proxy_ring.h"

namespace penumbra::proxy {

/// When a shadowed write is in the journal (docs/operating.md, "The journal").
enum class Durability : std::uint8_t {
    acked,   ///< before it is acknowledged, if the shadow lacks it
    intent,  ///< before any cluster is asked, as a resync request for its rows
};
/// What the client of a scope in shadow_sync gets when the shadow does not take a write that the primary took.
enum class OnShadowFailure : std::uint8_t {
    journal,  ///< success, once the journal has it
    strict,   ///< a write timeout; the journal has it all the same
};

struct ShadowReadOptions {
    std::size_t at_once = 32;                 ///< per shard
    std::size_t looks_at_once = 4;            ///< of these: answers that differed
    std::size_t largest_answer = 256 * 1024;  ///< bytes
    Nanos before_second_look = Seconds(5);    ///< clusters end expiring cells by clocks of their own
    Nanos patience = Seconds(60);             ///< for what is pending to reach the other cluster
    ShadowBreaker::Options breaker{.failures = 4};
};

struct ProxyOptions {
    cluster::PoolOptions leader;  ///< connections to the proxy that leads the fleet
    Endpoint listen;
    ProxyRingPtr ring;            ///< the proxies that clients are told of; null: only this one, at `listen`
    std::string datacenter;       ///< of all proxies; empty: the primary's local one
    std::string cluster_name;     ///< that drivers are told; empty: the primary's
    std::string rack;             ///< of proxies that have none of their own; empty: the primary's
    std::string record_keyspace;  ///< clients cannot drop it
    Nanos request_timeout = std::chrono::seconds(10);  ///< by then the client has an answer
    Nanos schema_timeout = std::chrono::seconds(60);   ///< of schema changes and TRUNCATE, on each cluster
    Nanos shadow_timeout = std::chrono::seconds(2);    ///< how long a write waits for the shadow before it is pending
    Nanos max_hold = std::chrono::milliseconds(100);   ///< how long a write waits for background work on its partition
    Nanos speculate_after = std::chrono::milliseconds(30);  ///< see Leg::on_slow(); zero: no request is sent twice
    bool hold_follows_distance = false;  ///< `max_hold` is at least the time of a repair on the farther cluster
    std::uint32_t max_frame_bytes = 16u << 20;
    std::size_t max_in_flight_per_client = 2048;
    std::size_t max_unsent_per_client = 4u << 20;  ///< bytes; past it nothing more is read from that client
    cql::ProtocolVersion newest_version = cql::ProtocolVersion::v5;  ///< clients are offered none above
    bool refuses_clients = false;                                    ///< a fleet's worker listens only for its leader
    LoginPolicy logins;
    Durability durability = Durability::acked;
    OnShadowFailure on_shadow_failure = OnShadowFailure::journal;
    std::optional<cql::Consistency> shadow_consistency;  ///< of writes to the shadow; none: as the client says
    ShadowBreaker::Options breaker;
    ShadowReadOptions reads;
    /// Past either limit, a pending write is stored as a resync request for its token ranges.
    std::uint64_t journal_quota = ~std::uint64_t{0};         ///< bytes on disk
    std::uint64_t journal_most_entries = ~std::uint64_t{0};  ///< that are in memory
    std::size_t replay_bytes = 64 << 20;                     ///< see sync::ReplayOptions::max_bytes
    std::size_t max_prepared = 65536;
    std::size_t max_cached_texts = 4096;  ///< per shard
};

}  // namespace penumbra::proxy
