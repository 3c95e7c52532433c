#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>

#include "routing/scope.h"
#include "storage/write_ring.h"

namespace penumbra::sync {

using storage::Moment;

/// A hash of a table's name that is the same in every release. Tables that share one are doubted together.
using TableKey = Strong<std::uint32_t, struct TableKeyTag>;
/// Stands for every table.
constexpr TableKey kAnyTable{0};
TableKey table_key(std::string_view keyspace, std::string_view table);
using TableKeys = std::set<TableKey>;

/// The tables that a successor has to doubt if this process and its memory are lost.
///
/// They are announced as numbers that no scope has, beside the scopes that a leader writes.
struct AnnouncedTables {
    TableKeys open;      ///< A client's write may be in flight or pending.
    TableKeys unsynced;  ///< A cluster may still lose a write.

    static routing::ScopeId id_of_open(TableKey table) { return routing::ScopeId(kOpen | table.value()); }
    static bool is_id(routing::ScopeId id) { return id.value() >= kOpen; }
    std::set<routing::ScopeId> encode() const;
    /// Ignores the scopes. Returns nothing if the writer did not announce tables.
    static std::optional<AnnouncedTables> decode(const std::set<routing::ScopeId>& ids);

  private:
    static constexpr std::uint32_t kOpen = 0x8000'0000;
    static constexpr std::uint32_t kUnsynced = 0x9000'0000;
    static constexpr std::uint32_t kHasTables = 0xA000'0000;
};

/// When each table was written last. Any thread.
class WrittenTables {
  public:
    /// A client is about to write the table of this number. Ignores a scope.
    void note_client(routing::ScopeId id, Moment now);
    /// These are all numbers that clients have written since the last sweep.
    void note_sweep(const std::set<routing::ScopeId>& ids, Moment now);
    void note(const AnnouncedTables& tables, Moment at);
    void note_unsynced(TableKey table, Moment at);
    /// A table stays open for `linger` after the last sweep that found it, and unsynced until `synced_until` has
    /// passed its last write. Without `linger` no table is closed.
    void expire(std::optional<Moment> linger, Moment synced_until);
    /// Drops the tables whose last write is older, whether or not the clusters have synced it.
    void forget_before(Moment moment);
    AnnouncedTables all() const;

  private:
    mutable std::mutex mutex_;
    std::map<TableKey, Moment> open_, unsynced_;
    Moment swept_at_ = 0;
};

}  // namespace penumbra::sync
