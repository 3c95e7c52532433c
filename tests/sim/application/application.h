#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/application/client.h"
#include "sim/application/tables.h"
#include "sim/world/history.h"

namespace penumbra::sim::rounds {

/// The users of a round with logins.
inline const std::string kAdmin = "deploy";  ///< a superuser
inline const std::string kWriter = "app";
inline const std::string kReader = "reader";  ///< may not write
/// The operator accepts that this one gains rights by a change of the primary. A step creates it.
inline const std::string kAcceptedUser = "service2";

/// A wrong answer. It becomes a violation unless a fault that is not known yet excuses one of its partitions.
struct Suspicion {
    Violation violation;
    std::vector<const Partition*> partitions;
};

/// What the application's sessions share.
struct Application {
    /// The state of a page, which the application keeps for later.
    struct Cursor {
        Partition* partition;
        Request request;
        int last_row;
    };

    Features features;
    Tables tables;
    History& history;
    /// Whether a request that began at this time must succeed, because no fault can have affected it.
    std::function<bool(Nanos began)> was_calm = {};
    /// How long a request that began at this time may take.
    std::function<Nanos(Nanos began)> longest_wait = {};

    /// Whether a direct client of the partition's authority would have had an answer to this request.
    std::function<bool(const Partition&, const Request&, const Login*, Nanos began)> succeeds_directly = {};
    /// Whether a proven shadow gets the partition's writes, and so their tombstones.
    std::function<bool(const Partition&)> is_mirrored = {};

    std::map<std::string, Login> logins = {};  ///< by user, with the present password; empty without Feature::logins
    std::array<Nanos, 4> clock_offsets = {};   ///< by host; the first one is the operator's, and is right
    int replication_factor = 1;
    bool has_stale_replica = false;  ///< it has missed writes without hints, so only a quorum has them all

    /// Null without Feature::logins.
    const Login* login_of(const std::string& user) const {
        const auto found = logins.find(user);
        return found == logins.end() ? nullptr : &found->second;
    }

    std::vector<Suspicion> suspicions = {};
    std::deque<Cursor> cursors = {};
    /// The last request for these partitions failed. They are only read until that works, which keeps the model exact.
    std::set<const Partition*> failing = {};
    /// A cleanup has covered these partitions, so Penumbra refuses old timestamps there.
    std::set<const Partition*> cleaned = {};
    /// These have got a backdated write since the last check.
    std::vector<Partition*> backdated = {};
    /// The latest timestamp that a skewed client gave a write that was not mirrored.
    std::map<const Partition*, std::int64_t> unmirrored_until = {};
    /// These have got a write below that timestamp since the last check.
    std::vector<Partition*> overtaken = {};
    /// The latest timestamp of the writes since the last check. `is_mirrored` knows only that check's phases.
    std::map<const Partition*, std::int64_t> unchecked_until = {};
    /// A server has dated a write of these, so the clusters may store different timestamps.
    std::set<const Partition*> with_conditions = {};
    /// These have a Mutation::is_invisible.
    std::vector<Partition*> with_future_tombstones = {};
    std::set<const Partition*> with_future_cells = {};
    std::set<const Partition*> with_truncated_future_cells = {};
    /// A write of these was refused. A shadow may have applied it, so the undo log may have its values.
    /// Each has the rows that such writes name.
    std::map<const Partition*, std::set<int>> with_refused_writes = {};
    bool has_unanswered_rename = false;
};

/// One client of the application. It judges every answer by the model, and blocks its thread.
class Session {
  public:
    /// `host` indexes Application::clock_offsets.
    Session(Application& application, std::vector<Endpoint> contact_points, const std::string& user, std::size_t host)
        : application_(application),
          login_(application.login_of(user)),
          host_(host),
          client_(std::move(contact_points), login_) {}

    void use(std::size_t contact_point) { client_.use(contact_point); }
    /// From now on, no error of this session is a violation. Its answers are still judged.
    void tolerate_errors() { tolerates_errors_ = true; }

    /// Sends any request that the features allow.
    void send_random(Dice& dice);
    /// Deletes the partitions that stay wrong, so that they are judged again.
    void reset_excused(Dice& dice);
    /// These return false after an error.
    bool read(Partition& partition, Dice& dice);
    bool read_view(Partition& partition, Dice& dice);
    bool write(Partition& partition, Mutation mutation, Dice& dice);
    /// Sends DDL or TRUNCATE, and applies it to the model. After an unknown outcome the table is no longer used.
    bool change_schema(AppTable& table, const std::string& statement);
    /// Sends a statement that the model does not follow.
    Outcome send_ddl(const std::string& statement);

  private:
    enum class MayFail : std::uint8_t { no, yes };

    /// Checks the time that the request takes, and whether it may fail.
    Result<ResultSet> execute(const Request& request, const std::vector<const Partition*>& partitions,
                              MayFail may_fail);
    /// Follows the pages to the end.
    Result<ResultSet> execute_paged(Request request, const std::vector<const Partition*>& partitions, MayFail may_fail);
    Request request_of(std::string text, std::vector<std::string> values, Dice& dice) const;
    void judge_error(const Request& request, const Error& error, const std::vector<const Partition*>& partitions,
                     Nanos began);
    void judge(const Partition& partition, const std::string& query, const ResultSet& result, Nanos began,
               const std::string& kind);

    void send_random_write(Partition& partition, Dice& dice);
    /// Applies the write to the model, which readers may see from now on.
    void begin_write(Partition& partition, Mutation mutation, const Request& request);
    void write_without_right(Partition& partition, Dice& dice);
    void write_batch(Partition& first, Dice& dice);
    void send_random_read(Partition& partition, Dice& dice);
    bool read_with(Partition& partition, const std::string& text, const std::string& kind, Dice& dice);
    void scan(AppTable& table, Dice& dice);
    void sum(AppTable& table, Dice& dice);
    void open_cursor(Partition& partition, Dice& dice);
    void resume_cursor(Dice& dice);

    Application& application_;
    const Login* login_;
    std::size_t host_;
    Client client_;
    bool tolerates_errors_ = false;
};

}  // namespace penumbra::sim::rounds
