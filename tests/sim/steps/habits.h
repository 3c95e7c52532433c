#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "routing/phase.h"
#include "sim/application/client.h"
#include "sim/application/partition.h"

namespace penumbra::sim::rounds {

class World;

/// Requests that the application sends seldom, such as those of a nightly job. Each keeps the answer that its authority
/// gave: through Penumbra, and after every change of the primary. Each uses a new connection, and so logs in.
class Habits {
  public:
    enum class Kind : std::uint8_t { read, write, nightly_read };

    /// Adds a request. learn() must follow.
    void add(const std::string& user, const Partition& partition, Kind kind);
    /// The user may not log in any more, whenever its authority gets that change. learn() must follow.
    void lock_out(const std::string& user) { locked_out_.insert(user); }
    /// The user's rights have changed on one cluster alone.
    void change_on_one_side(const std::string& user) { one_sided_.insert(user); }
    /// Runs `roles copy`. It may undo a one-sided REVOKE of a grant that Penumbra has not seen on both clusters.
    void copy_roles(World& world, const std::function<void()>& command);
    /// Asks the authorities which of the user's requests they accept, and then judges Penumbra.
    void learn(World& world, const std::string& user);
    /// Sends every request through Penumbra. An error that is no refusal decides nothing.
    void check(World& world) const;

  private:
    struct Habit {
        std::string user;
        const Partition* partition;
        Kind kind;
        bool is_accepted = false;
        /// The authority, if Penumbra could not reach it at learn(). It gets the pending role changes later.
        std::optional<routing::Side> away = std::nullopt;
        /// The other cluster's answer then, if both get all of the user's changes. A failover shows it at once.
        std::optional<bool> pending_answer = std::nullopt;

        Request request() const;
        bool is_allowed_on(World& world, routing::Side side) const;
        /// Whether the target has refused the login in place of the source, which is down or rebuilt.
        bool is_unknown_to_stand_in(World& world, const Error& error) const;
    };

    static void check(World& world, const Habit& habit);

    std::vector<Habit> habits_;
    std::set<std::string> locked_out_;
    std::set<std::string> one_sided_;
};

/// Only the nightly read has this word, so that a guardrail can refuse it alone.
inline const std::string kNightlyWord = "nightly";

}  // namespace penumbra::sim::rounds
