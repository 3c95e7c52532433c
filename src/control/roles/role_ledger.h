#pragma once

#include <array>
#include <map>
#include <set>
#include <string>

#include "base/clock.h"
#include "base/log.h"
#include "base/result.h"
#include "runtime/task.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

class Book;

/// By Side: the fingerprints of two hashes.
using HashPair = std::array<std::string, 2>;

/// What Penumbra has learned about the roles of one name. Without a record it knows nothing.
struct RoleRecord {
    bool is_own = false;          ///< the target's role is ours
    HashPair same_password = {};  ///< the last hashes that were known to stand for one password
    /// By Side: the grant_key() of each grant that this cluster has had, while the other one has it. A cluster that
    /// lacks such a grant has revoked it.
    std::array<std::set<std::string>, 2> had = {};

    bool operator==(const RoleRecord&) const = default;
};
using RoleRecords = std::map<std::string, RoleRecord>;

/// Empty unless both hashes are known.
HashPair hash_pair(const std::string& on_source, const std::string& on_target);

/// Keeps the RoleRecords in the state store. Control shard.
class RoleLedger {
  public:
    /// Without this call, the records are only in memory.
    void keep_in(Book& book) { book_ = &book; }
    /// Required before the other members. It reads the store only until it has succeeded.
    Task<Status> load();
    /// Stores what has changed. A failure is logged, and the next call tries again.
    Task<void> save();

    const RoleRecords& all() const { return records_; }
    RoleRecord of(const std::string& role) const;
    /// For what a read of the clusters shows.
    void put(const std::string& role, RoleRecord record);
    /// For what Penumbra has just done. A read that began earlier does not show that.
    void note(const std::string& role, RoleRecord record);
    bool was_noted_since(const std::string& role, SteadyTime time) const;

  private:
    Book* book_ = nullptr;
    RoleRecords records_;
    std::map<std::string, SteadyTime> noted_at_;
    std::set<std::string> unsaved_;
    bool is_loaded_ = false;
    Turnstile turns_;
    Log log_{"control"};
};

}  // namespace penumbra::control
