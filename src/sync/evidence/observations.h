#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"

namespace penumbra::sync {

/// A fact about a table that the schema does not show and that a gate requires.
struct Observation {
    /// The numbers are stored.
    enum class Kind : std::uint8_t {
        unmergeable_read = 0,  ///< an application sent a read over tenants that two clusters cannot answer together
        collection_ttl = 1,    ///< an application wrote a collection with a TTL
        unknown_ttl_on_source = 2,  ///< elements that may expire were written to the source without a TTL
        unknown_ttl_on_target = 3,
        guessed_markers_on_target = 4,  ///< key-only rows are alive there whose markers Penumbra wrote without a TTL
        /// A job read cells with a future timestamp there. The value in Observations::Seen is the latest timestamp.
        future_cells_on_source = 5,
        future_cells_on_target = 6,
        key_only_rows = 7,  ///< the table has rows that may have a hidden TTL: see KeyOnlyRows
        cell_removal = 8,   ///< an application's write may have left a row without cells
        /// The two kinds above are recorded since this time, so they say nothing about an older copy.
        records_key_only_rows = 9,
        guessed_markers_on_source = 10,
        marker_ttl = 11,   ///< something shows that key-only rows of the table expire
        default_ttl = 12,  ///< the table has had a default TTL
        /// Elements were written there without a TTL, while nothing suggested that they expire.
        assumed_no_ttl_on_source = 13,
        assumed_no_ttl_on_target = 14,
        guessed_timestamps_on_source = 15,  ///< of elements
        guessed_timestamps_on_target = 16,
        /// An application changed elements with an old timestamp. The shape is an upper bound of its age, in seconds.
        late_write = 17,
        /// The scope's shadow got its rows from files. The value in Observations::Seen is Migration::shadow_since.
        preloaded = 18,
        copied_to_source = 19,  ///< the scope's source got its rows from the target; the value is the same
        /// The table had a shorter gc_grace_seconds. The value is the time up to which it may have lost tombstones.
        purged_until = 20,
        /// The scope's shadow got key-only rows without their TTL. The value is their last expiry, in seconds.
        lost_ttls = 21,
        /// The value is a stray timestamp there, and the shape is its slot: see TimestampFloors.
        stray_on_source = 22,
        stray_on_target = 23,
        clock_lead = 24,  ///< A client's clock was ahead. The shape is an upper bound, in seconds.
        /// Only KeyOnlyEnds has some TTLs of the scope. The value is an upper bound of their last expiry, in seconds.
        unsent_ttls = 25,
        /// Key-only rows may lack their TTL on both clusters, so the end of no original ends them.
        guessed_markers_on_both = 26,
        /// The values are the last begin and the last end of a period in which a Cassandra hid the times of elements.
        element_times_hidden = 27,
        element_times_shown = 28,
        old_write = 29,  ///< as late_write, for any write but a DELETE
    };
    Kind kind = Kind::unmergeable_read;
    std::string keyspace;
    std::string table;
    std::string shape = {};  ///< of a statement, without its values
    routing::ScopeId scope = routing::kDefaultScope;

    static constexpr Kind unknown_ttl_on(routing::Side side) {
        return side == routing::Side::source ? Kind::unknown_ttl_on_source : Kind::unknown_ttl_on_target;
    }
    static constexpr Kind future_cells_on(routing::Side side) {
        return side == routing::Side::source ? Kind::future_cells_on_source : Kind::future_cells_on_target;
    }
    static constexpr Kind guessed_markers_on(routing::Side side) {
        return side == routing::Side::source ? Kind::guessed_markers_on_source : Kind::guessed_markers_on_target;
    }
    static constexpr Kind assumed_no_ttl_on(routing::Side side) {
        return side == routing::Side::source ? Kind::assumed_no_ttl_on_source : Kind::assumed_no_ttl_on_target;
    }
    static constexpr Kind guessed_timestamps_on(routing::Side side) {
        return side == routing::Side::source ? Kind::guessed_timestamps_on_source : Kind::guessed_timestamps_on_target;
    }
    static constexpr Kind stray_on(routing::Side side) {
        return side == routing::Side::source ? Kind::stray_on_source : Kind::stray_on_target;
    }
    /// Whether it says that elements on that cluster lack their TTL. A new copy ends that.
    bool lacks_ttl_on(routing::Side side) const {
        return kind == unknown_ttl_on(side) || kind == assumed_no_ttl_on(side);
    }
    /// Says that the unknown TTLs of `scope` are among those of the default scope.
    static Observation overflow_of(Kind kind, routing::ScopeId scope) { return {kind, {}, {}, {}, scope}; }
    static Observation lost_ttls_of(routing::ScopeId scope) { return {Kind::lost_ttls, {}, {}, {}, scope}; }
    static Observation unsent_ttls_of(routing::ScopeId scope) { return {Kind::unsent_ttls, {}, {}, {}, scope}; }
    auto operator<=>(const Observation&) const = default;
};

/// A bounded set of observations. The coordinator stores it. Any thread.
class Observations {
  public:
    /// The value is the last time seen, in microseconds of the wall clock, with a resolution of an hour. Some
    /// kinds are more exact.
    using Seen = std::map<Observation, std::int64_t>;
    static constexpr std::int64_t kResolution = 3'600'000'000;
    static constexpr std::int64_t kLateWriteResolution = 20'000'000;

    /// Past Capacities::observations_per_kind nothing is lost but detail. A new observation names only its table,
    /// and an unknown TTL also leaves an Observation::overflow_of().
    void add(Observation observation, std::int64_t now);
    bool contains(const Observation& observation) const;
    /// Whether it holds for `scope`, or may hold since it was added past the capacity.
    bool holds_for(Observation::Kind kind, const std::string& keyspace, const std::string& table,
                   routing::ScopeId scope) const;
    /// For Kind::preloaded and Kind::copied_to_source: whether it is about the scope's present shadowing.
    bool holds_since(Observation::Kind kind, routing::ScopeId scope, std::int64_t shadow_since) const;
    /// The cluster that got the scope's rows from the other one.
    routing::Side copied_side(routing::ScopeId scope, std::int64_t shadow_since) const;
    /// Whether the table may have lost the tombstone of a deletion since that time: see Kind::purged_until.
    bool may_have_purged(const std::string& keyspace, const std::string& table, std::int64_t since) const;
    /// Records whether a cluster hides the timestamps and TTLs of elements. Only a change is a new observation.
    void see_element_times(bool are_hidden, std::int64_t now);
    /// When a cluster last hid them: INT64_MAX while one does, and nothing if none ever has.
    std::optional<std::int64_t> element_times_hidden_until() const;
    /// Those of that kind and table, with any shape and scope.
    Seen of_table(Observation::Kind kind, const std::string& keyspace, const std::string& table) const;
    /// Turns the scope's Kind::unsent_ttls into Kind::lost_ttls, because no resync will send them.
    void lose_unsent_ttls(routing::ScopeId scope);
    void erase(const Observation& observation);
    void erase_if(const std::function<bool(const Observation&)>& matches);
    /// A job is about to add again each of these that still holds. They count until it has ended, and have their
    /// value negated meanwhile, so that a restart keeps the mark. Returns whether there were any.
    bool begin_recheck(const std::function<bool(const Observation&)>& matches);
    /// Erases those that nothing has added since. Only a job that has read every row may call it.
    void end_recheck(const std::function<bool(const Observation&)>& matches);
    Seen all() const;
    /// As all(), for a write to the state. Pass the result to end_store() if that write has succeeded.
    Seen begin_store();
    void end_store(Seen stored);
    /// Whether the next process or leader would find the observation with at least that value.
    bool is_stored(const Observation& observation, std::int64_t value) const;
    /// Grows with every change.
    std::uint64_t version() const { return changed_.version(); }
    const Notifier& changed() const { return changed_; }

  private:
    void put(Observation observation, std::int64_t now);

    mutable std::mutex mutex_;
    Seen seen_;
    Seen stored_;  ///< The state has at least these, also while a write to it is in flight.
    std::map<Observation::Kind, std::size_t> detailed_;  ///< how many name a statement, or a table and a migration
    Notifier changed_;
};

}  // namespace penumbra::sync
