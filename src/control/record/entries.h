#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "control/model/ownership.h"

/// What the record holds, and its rows as JSON. Pure.
namespace penumbra::control {

/// The rows of one partition: values by item.
using RecordRows = std::map<std::string, std::string>;

/// Which source cluster the writer of a row has.
struct SourceMark {
    bool is_here = false;                 ///< it is the cluster that has the row
    std::vector<std::string> hosts = {};  ///< some of its host ids

    bool operator==(const SourceMark&) const = default;
};

/// The head of a state's entry. Each generation has a row of its own, so a replaced site cannot overwrite its
/// successor.
struct RecordHead {
    std::string state = {};
    std::int64_t generation = 0;
    std::uint64_t serial = 0;
    SourceMark source = {};
    bool is_complete = false;  ///< RecordBody::scopes has every phase, and no change is under way
    bool has_default_on_target = false;
    std::string successor = {};  ///< the id of the state that has taken this one's tables over

    std::string item() const;
    /// The partition of its RecordBody.
    std::string part() const;
    std::pair<std::int64_t, std::uint64_t> version() const { return {generation, serial}; }
    bool operator==(const RecordHead&) const = default;
};

/// The row of a running proxy, which expires unless it is renewed.
struct Heartbeat {
    std::string process = {};
    std::string group = {};  ///< the same for the proxies of a fleet; otherwise `process`
    std::string place = {};  ///< its host and listener
    std::string state = {};
    std::int64_t generation = 0;
    bool is_restored = false;
    std::uint64_t count = 0;  ///< of its renewals on both clusters. It reads a cluster's record between two there.
    bool has_clients = false;
    std::string user = {}, host = {};
    std::vector<std::string> addresses = {};  ///< of all proxies that it tells drivers of
    SourceMark source = {};

    std::string item() const;
};

/// The partition that every proxy polls.
struct RecordIndex {
    static constexpr std::string_view kPart = "index";

    std::vector<RecordHead> heads = {};
    std::vector<Heartbeat> heartbeats = {};
    std::map<std::string, std::string> bypasses =
        {};  ///< by state: a mark that changes while another one serves for it

    static std::string bypass_item(std::string_view state);
    static Result<RecordIndex> decode(const RecordRows& rows);
};

/// The tables that a state routes, by their ids on the source. A table that is dropped and created again is free.
struct TableClaims {
    static constexpr std::string_view kItem = "tables";

    std::set<std::string> moved = {};     ///< the target is the primary of some rows
    std::set<std::string> shadowed = {};  ///< the source is the primary of some shadowed rows
    std::set<std::string> moved_keyspaces = {}, shadowed_keyspaces = {};

    /// Claims the tables that the scope has in this phase.
    void add(const routing::Scope& scope, routing::Phase phase, const TableRecords& tables);
    void merge(TableClaims other);
    bool empty() const { return moved.empty() && shadowed.empty(); }
    bool operator==(const TableClaims&) const = default;
};

/// A migration that has left source_only.
struct RecordedScope {
    routing::Phase phase = routing::Phase::source_only;
    std::string text = {};  ///< for the operator

    bool operator==(const RecordedScope&) const = default;
};

struct RecordBody {
    TableClaims claims = {};
    std::map<std::string, RecordedScope> scopes = {};  ///< by scope_key()

    static Result<RecordBody> decode(const RecordRows& rows);
    bool operator==(const RecordBody&) const = default;
};

std::string to_record_value(const RecordHead& head);
std::string to_record_value(const Heartbeat& heartbeat);
std::string to_record_value(const TableClaims& claims);
std::string to_record_value(const RecordedScope& scope);

/// Equal in two states if their migrations have the same rows, whatever their names.
std::string scope_key(const routing::Scope& scope);
/// The scopes of the migrations that have left source_only, and their tables.
RecordBody body_of(const std::vector<const Migration*>& migrations, const TableRecords& tables);

/// 128 random bits as text.
std::string random_token();
/// Adds a version of the state's entry that is not below `at_least`.
void advance_serial(StateIdentity& own, std::uint64_t at_least);
/// Why `own` must stop, given the newest head with its id. Empty if it may go on.
std::string why_superseded(const StateIdentity& own, const RecordHead& head);

}  // namespace penumbra::control
