#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "sim/store/database.h"

namespace penumbra::sim::rounds {

struct AppTable;

/// One statement's change of one partition.
struct Mutation {
    std::string text;            ///< has a `?` for each column of the partition key, and no condition
    std::string condition = {};  ///< such as " IF EXISTS"
    std::optional<int> row = {};
    std::optional<Seconds> ttl = {};
    bool deletes = false;       ///< the row, or without one the partition, with everything that it has
    bool blurs_marker = false;  ///< a copy of the row cannot know whether it has a marker, or until when
    bool is_backdated = false;  ///< has a timestamp from before the round
    bool is_postdated = false;  ///< has a timestamp from after the round
    bool is_invisible = false;  ///< leaves a tombstone or a row marker in the future, whose timestamp no read shows
    bool is_in_logged_batch = false;
    std::optional<std::int64_t> timestamp = {};  ///< of the request, if its client's clock is skewed
};

enum class Outcome : std::uint8_t { applied, not_applied, unknown };

/// The model of one partition: every state that one healthy cluster could show. A write of unknown outcome doubles the
/// states. A read never narrows them, because a failover may lose an unacknowledged write that was already seen.
/// A partition has one writer at a time, and any number of readers.
class Partition {
  public:
    /// `key` has a CQL literal for each column. `tenant` is empty in a table without tenants.
    Partition(AppTable& table, std::string tenant, std::vector<std::string> key);

    AppTable& table() const { return *table_; }
    const std::string& tenant() const { return tenant_; }
    const std::vector<std::string>& key() const { return key_; }
    std::string name() const;
    /// `text` with this partition's key in place of its markers.
    std::string bind(const std::string& text) const;
    /// Reads the whole partition.
    std::string select() const;
    /// Whether a key in Penumbra's reports, such as "tenant_id=acme, id=3", lies in this partition.
    bool has_key(std::string_view text) const;

    bool is_being_written() const { return write_.has_value(); }
    /// A write of unknown outcome may be applied at any time.
    bool may_have_changed_since(Nanos time) const { return write_ || last_write_ended_ >= time || states_.size() > 1; }
    bool was_deleted_since(Nanos time) const { return last_deletion_ended_ >= time; }
    /// Whether an earlier write has a later timestamp than the last one.
    bool was_last_write_overtaken() const { return was_last_write_overtaken_; }
    /// A copy had to guess whether this row has a marker, so only one cluster may keep it without its cells.
    bool was_blurred(int row) const { return ever_blurred_rows_.contains(row); }
    bool has_unknown_write() const { return states_.size() > 1; }
    /// More writes of unknown outcome would leave little to judge.
    bool is_vague() const { return states_.size() >= 8; }
    /// Readers may see the write from now on.
    void begin(Mutation mutation);
    /// Whether one healthy cluster could give this answer to the conditional write that has begun.
    bool may_answer(bool applied) const;
    void end(Outcome outcome);
    /// DDL or TRUNCATE.
    void change_schema(const std::string& statement);
    /// No read may be in flight.
    void forget_past() { past_.clear(); }

    /// What `query` may have returned at some time from `since` until now.
    std::vector<ResultSet> possible_results(const std::string& query, Nanos since) const;
    /// The rows in which a TTL may have ended since that time. They are not compared.
    std::set<int> expiring_rows(Nanos since) const;
    /// Penumbra could not delete rows from that time until now. A key-only row that was due meanwhile may end a moment
    /// later.
    void postpone_expiries(Nanos down_since);
    bool may_have_expired(int row) const;
    /// Whether it has had a write with a TTL, and `text` names its table.
    bool has_ttl_named_in(std::string_view text) const;
    /// Empty if `result` is a right answer to `query`. Otherwise it describes the difference.
    std::optional<std::string> mismatch(const std::string& query, const ResultSet& result, Nanos since) const;
    /// The rows that every state has and that cannot expire.
    std::set<int> certain_rows() const;
    /// The rows that some state may have.
    std::set<int> possible_rows() const;

    /// A fault that Penumbra does not promise to survive has hit this partition. It is not written or judged until it
    /// is right again.
    bool is_excused = false;
    /// The excused partition stays wrong, so the application deletes it and starts again.
    bool needs_reset = false;
    bool was_reset = false;  ///< since its latest excuse

  private:
    struct Write {
        Mutation mutation;
        Nanos began;
        std::vector<Database> states;  ///< if it is applied
        bool may_apply = true;
        bool may_fail = true;
        bool is_overtaken = false;  ///< an earlier write has a later timestamp
    };
    struct PastState {
        Nanos until;
        Database database;
    };
    struct Expiry {
        int row;
        Nanos earliest;
        Nanos latest;
    };

    std::vector<std::string> comparable_rows(const ResultSet& result, const std::set<int>& expiring) const;

    AppTable* table_;
    std::string tenant_;
    std::vector<std::string> key_;
    std::vector<Database> states_;
    std::optional<Write> write_;
    Nanos last_write_ended_{};
    Nanos last_deletion_ended_{};  ///< of the whole partition
    std::int64_t newest_timestamp_ = 0;
    bool was_last_write_overtaken_ = false;
    std::vector<PastState> past_;
    std::vector<Expiry> expiries_;
    std::set<int> blurred_rows_;  ///< may or may not exist while they have no cells
    std::set<int> ever_blurred_rows_;
    std::set<int> batched_lists_;    ///< The replay of a failed batch may add to the list of these rows.
    std::set<int> unordered_lists_;  ///< Another write to that list has followed, so either may get there first.
};

/// The value of an int column of a row. Empty if it is null.
std::optional<int> int_of(const ResultSet& result, const ResultRow& row, std::string_view column);
/// Runs a statement on the model at the present time. A refusal is a fault of the simulation, and throws.
ResultSet run_on_model(Database& database, const std::string& statement, std::optional<std::int64_t> timestamp = {});

}  // namespace penumbra::sim::rounds
