#pragma once

#include <cstdint>

namespace penumbra::proxy {

/// The counters of one shard, or their sums over all shards.
struct Traffic {
    std::uint64_t connections = 0;
    std::uint64_t connections_total = 0;
    std::uint64_t requests = 0;
    std::uint64_t errors = 0;  ///< ERROR answers given to clients
    std::uint64_t held = 0;    ///< requests that waited for a fence of any kind
    std::uint64_t longest_hold_nanos = 0;
    std::uint64_t held_for_places = 0;  ///< of those held: because of a repair, a list or a counter of their partition
    std::uint64_t longest_place_hold_nanos = 0;
    std::uint64_t shadow_writes = 0;
    std::uint64_t shadow_failures = 0;
    std::uint64_t reads_not_understood = 0;  ///< taken by the primary although our parser does not know what they say
    std::uint64_t writes_not_understood = 0;
    std::uint64_t overloaded = 0;           ///< requests and answers that there was no memory for
    std::uint64_t memory_used = 0;          ///< bytes of the memory budget
    std::uint64_t shadow_not_sent = 0;      ///< pending at once: the circuit was open
    std::uint64_t shadow_given_up = 0;      ///< pending before the shadow's time was over: memory was short
    std::uint64_t circuits_open = 0;        ///< shards that hold writes back from a shadow now
    std::uint64_t second_attempts = 0;      ///< requests that also went to another node
    std::uint64_t second_attempts_won = 0;  ///< of those: the later attempt succeeded
    std::uint64_t node_stalls = 0;          ///< see cluster::Pool::stalls()
    std::uint64_t relayed = 0;              ///< requests that the leader of the fleet has answered
    std::uint64_t relayed_errors = 0;
};

/// What the clients of one scope have got since the process began.
struct ScopeOutcomes {
    std::uint64_t answers = 0;
    std::uint64_t slow = 0;
    std::uint64_t failures = 0;  ///< timeouts and other errors that are not the client's fault
    std::uint64_t refusals = 0;  ///< invalid, unauthorized, or a syntax error

    bool operator==(const ScopeOutcomes&) const = default;
    ScopeOutcomes& operator+=(const ScopeOutcomes& more) {
        answers += more.answers;
        slow += more.slow;
        failures += more.failures;
        refusals += more.refusals;
        return *this;
    }
};

/// The errors of ScopeOutcomes.
struct ScopeErrors {
    std::uint64_t failures = 0;
    std::uint64_t refusals = 0;

    std::uint64_t total() const { return failures + refusals; }
};

}  // namespace penumbra::proxy
