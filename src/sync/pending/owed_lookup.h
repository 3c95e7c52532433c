#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "journal/journal.h"
#include "routing/scope.h"
#include "sync/pending/owed_lists.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// Whether two orders may be about a common row. Those of one partition are: its rows have their statics in common.
bool have_common_rows(const OwedResync& one, const OwedResync& other);

/// What the journal owes one cluster, asked by what it is about. Reads the journal's files; on one shard.
class OwedLookup {
  public:
    OwedLookup(const journal::Journal& journal, std::uint8_t stream) : journal_(journal), stream_(stream) {}
    OwedLookup(const OwedLookup&) = delete;

    /// Of the elements of one partition, as far as anything that is owed tells. Under a hold that is everything: what
    /// was under way is owed by then, or was compared when it was paid.
    ListTimes list_times(routing::ScopeId scope, const OwedResync& partition, const cql::Schema* schema);

    /// Whether rows of the partition are owed a comparison with the primary's, by an order or a change of a list, or a
    /// write to both clusters.
    bool resync(routing::ScopeId scope, const OwedResync& partition) const;

    /// Whether the partition may have a pending write that the journal holds as an effect or a token range.
    bool has_effects(routing::ScopeId scope, const OwedResync& partition);

    /// Adds the scope's new entries to the index. Each entry is read once, and one call reads a few thousand at most.
    struct Indexed {
        journal::EntryId newest;   ///< in the journal
        journal::EntryId through;  ///< in the index
    };
    Indexed update(routing::ScopeId scope);
    enum class Which : std::uint8_t { any, unconfirmed };  ///< by the primary: OwedStatement::for_both
    /// Some of the indexed statements up to `newest` that touch rows of the order. Empty only if there is none.
    std::vector<journal::EntryId> statements(routing::ScopeId scope, const OwedResync& order, journal::EntryId newest,
                                             Which which = Which::any);
    /// Frees the memory of settled entries.
    void prune();

  private:
    enum class Kind : std::uint8_t { statement, unconfirmed, resync };
    /// One entry for one table. Entries for a range or an unknown partition have kMinToken, which no partition has.
    struct Key {
        std::uint32_t table = 0;  ///< 0: any table
        cql::Token token;
        journal::EntryId id;
        Kind kind = Kind::statement;
        bool has_list_times = false;
        auto operator<=>(const Key&) const = default;
    };
    struct ScopeIndex {
        std::optional<journal::EntryId> newest;
        journal::EntryId through;
        std::deque<journal::EntryId> unread;
        std::set<Key> keys;
        std::size_t pruned_size = 0;
    };

    std::uint32_t number_of(const OwedResync& rows);
    void add(ScopeIndex& index, journal::EntryId id);
    /// The released entries that `accepts` and that may touch these rows.
    std::vector<journal::EntryInfo> find(routing::ScopeId scope, const OwedResync& rows, std::size_t limit,
                                         const std::function<bool(const Key&)>& accepts);

    const journal::Journal& journal_;
    const std::uint8_t stream_;
    std::map<std::pair<std::string, std::string>, std::uint32_t> tables_;
    std::map<routing::ScopeId, ScopeIndex> scopes_;
};

}  // namespace penumbra::sync
