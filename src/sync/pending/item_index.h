#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "sync/pending/item.h"

namespace penumbra::sync {

/// The released entries of one stream that are in the journal's memory, by partition. It reads each entry once.
/// One thread at a time.
class ItemIndex {
  public:
    enum class Group : std::uint8_t {
        statements,      ///< Item::is_statement(), in the order of their ids
        resyncs,         ///< all other items
        effects,         ///< Item::has_unsent_effect(), in the order of their sequences
        unacknowledged,  ///< Item::is_unacknowledged
        retries,         ///< Item::is_retried_mutation(), by the time of the write: a failover gives some a new id
    };
    /// A place in the order of a group.
    struct Position {
        std::int64_t sequence = 0;
        journal::EntryId id;
        auto operator<=>(const Position&) const = default;
    };
    static constexpr Position kEnd{std::numeric_limits<std::int64_t>::max(), {}};
    using Filter = std::function<bool(const Item&)>;

    struct Changes {
        std::vector<ItemPtr> removed;  ///< by somebody else, such as a cancel
        std::vector<ItemPtr> added;
        std::vector<std::pair<journal::EntryInfo, Error>> unreadable;
    };
    /// An owner that does not remove() the entries that end passes `late`, and asks the journal about what it finds.
    enum class Sweep : std::uint8_t { at_once, late };

    ItemIndex(const journal::Journal& journal, std::uint8_t stream) : journal_(journal), stream_(stream) {}
    ItemIndex(const ItemIndex&) = delete;

    /// Follows the journal. Blocks on the disk.
    Changes refresh(Sweep sweep);
    void remove(journal::EntryId id);

    /// An item of the group that lies before `before`, may have rows in common with `rows`, and passes the filter. The
    /// search begins at the youngest. Null if there is none.
    const Item* find(Group group, routing::ScopeId scope, const Rows& rows, const Filter& accepts = {},
                     Position before = kEnd) const;
    /// The oldest item of Group::retries that is younger than `item`, has the token of `rows`, and passes the filter.
    /// Null if there is none.
    const Item* next_retry(const Item& item, const Rows& rows, const Filter& accepts) const;
    /// Whether a statement of the scope passes the filter.
    bool has_statement(routing::ScopeId scope, const Filter& accepts) const;
    /// The items of Group::resyncs that have the same rows as `item`.
    std::vector<const Item*> with_same_rows(const Item& item) const;
    /// The items of Group::resyncs of a scope. One that has several rows is listed for each.
    std::vector<const Item*> resyncs_of(routing::ScopeId scope) const;
    const std::unordered_map<journal::EntryId, ItemPtr>& items() const { return items_; }

  private:
    /// A range, and a statement whose partition is not known, has kMinToken. No partition has that token.
    struct Key {
        Group group = Group::statements;
        routing::ScopeId scope;
        std::size_t table = 0;  ///< a hash; 0 stands for any table
        cql::Token token = cql::kMinToken;
        std::size_t row = 0;  ///< a hash, only in Group::resyncs
        Position position = {};
        auto operator<=>(const Key&) const = default;
    };

    using Keys = std::map<Key, const Item*>;

    /// Of all items.
    const Keys& keys() const;
    static Key key_of(Group group, const Item& item, const Rows* rows);
    static std::vector<Key> keys_of(const Item& item);
    const Item* find_between(const Key& first, const Key& end, const Filter& accepts) const;

    const journal::Journal& journal_;
    const std::uint8_t stream_;
    std::uint64_t position_ = 0;  ///< see journal::Offered
    std::unordered_map<journal::EntryId, ItemPtr> items_;
    // An item gets its keys at the next search. A backlog of plain writes is replayed without one.
    mutable Keys keys_;
    mutable std::unordered_set<const Item*> unkeyed_;
};

}  // namespace penumbra::sync
