#include "control/readiness/usage_codec.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <tuple>
#include <utility>

#include <boost/json.hpp>

#include "base/capacities.h"
#include "control/store/row_json.h"

namespace penumbra::control {

namespace {

constexpr std::int64_t kHour = 3600;

/// Converts between steady time and seconds since 1970. The wall clock counts as `behind` by that much.
class WallSeconds {
  public:
    WallSeconds(const Clock& clock, std::int64_t resolution, Seconds behind = Seconds(0))
        : steady_now_(clock.now()),
          wall_now_(clock.wall_micros() / 1'000'000 - behind.count()),
          resolution_(resolution) {}

    std::int64_t of(SteadyTime at) const {
        const auto seconds = wall_now_ - std::chrono::duration_cast<Seconds>(steady_now_ - at).count();
        return (seconds + resolution_ - 1) / resolution_ * resolution_;
    }
    SteadyTime steady(const boost::json::value& seconds) const {
        return steady_now_ - Seconds(wall_now_ - std::clamp<std::int64_t>(seconds.as_int64(), 0, wall_now_));
    }

  private:
    SteadyTime steady_now_;
    std::int64_t wall_now_;
    std::int64_t resolution_;
};

using GapKind = proxy::UsageGap::Kind;

struct UsageEntry {
    std::uint64_t key = 0;
    std::int64_t seen_at = 0;
    std::string json;
    GapKind kind = GapKind::statements;  ///< of the gaps that its tables get if it is left out
    std::vector<const proxy::UsedTable*> tables;
};

std::string encode_gap(GapKind kind, const proxy::UsedTable& table, std::int64_t seen_at) {
    return boost::json::serialize(boost::json::object{
        {"gap", static_cast<int>(kind)}, {"keyspace", table.first}, {"table", table.second}, {"at", seen_at}});
}

void encode_user(const proxy::UsageRecord::User& user, const WallSeconds& wall, std::vector<UsageEntry>& out) {
    constexpr std::size_t kPermissionsPerEntry = 32;
    for (std::size_t first = 0; first < user.permissions.size(); first += kPermissionsPerEntry) {
        UsageEntry entry;
        entry.key = std::hash<std::string>()(user.name) + first / kPermissionsPerEntry;
        entry.kind = GapKind::permissions;
        boost::json::array permissions;
        for (auto i = first; i < std::min(first + kPermissionsPerEntry, user.permissions.size()); ++i) {
            const auto& [used, seen_at] = user.permissions[i];
            entry.seen_at = std::max(entry.seen_at, wall.of(seen_at));
            entry.tables.push_back(&used.table);
            permissions.emplace_back(boost::json::array{static_cast<int>(used.permission), wall.of(seen_at),
                                                        used.table.first, used.table.second, used.function.first,
                                                        used.function.second});
        }
        entry.json = boost::json::serialize(boost::json::object{{"user", user.name}, {"permissions", permissions}});
        out.push_back(std::move(entry));
    }
}

std::vector<UsageEntry> public_entries(const proxy::UsageRecord& record, const WallSeconds& wall) {
    std::vector<UsageEntry> entries;
    for (const auto& [shape, statement, seen_at] : record.statements) {
        const boost::json::object out{{"shape", shape},
                                      {"keyspace", statement->table.first},
                                      {"table", statement->table.second},
                                      {"text", statement->text},
                                      {"json_condition", statement->has_json_condition},
                                      {"at", wall.of(seen_at)}};
        entries.push_back(
            {shape, wall.of(seen_at), boost::json::serialize(out), GapKind::statements, {&statement->table}});
    }
    for (const auto& one : record.incidents) {
        const boost::json::object out{{"incident", static_cast<int>(one.kind)},
                                      {"side", routing::to_string(one.side)},
                                      {"of_shape", one.shape},
                                      {"keyspace", one.table.first},
                                      {"table", one.table.second},
                                      {"statement", one.statement},
                                      {"detail", one.detail},
                                      {"at", wall.of(one.seen_at)}};
        entries.push_back(
            {one.shape, wall.of(one.seen_at), boost::json::serialize(out), GapKind::statements, {&one.table}});
        if (one.kind == proxy::Incident::Kind::clock) entries.back().tables.clear();
    }
    for (const auto& one : record.demands) {
        const boost::json::object out{{"demand", static_cast<int>(one.measure)},
                                      {"amount", one.amount},
                                      {"user", one.user},
                                      {"keyspace", one.table.first},
                                      {"table", one.table.second},
                                      {"at", wall.of(one.seen_at)}};
        const auto key = std::hash<std::string>()(one.table.second + one.user);
        entries.push_back({key, wall.of(one.seen_at), boost::json::serialize(out), GapKind::statements, {&one.table}});
    }
    for (const auto& user : record.users) encode_user(user, wall, entries);
    return entries;
}

boost::json::value encode_login(const cluster::LoginPtr& login) {
    if (!login) return nullptr;
    boost::json::array tokens;
    for (const auto& token : login->tokens) tokens.emplace_back(to_hex(token));
    return boost::json::object{{"user", login->user}, {"tokens", tokens}};
}

Result<cluster::LoginPtr> decode_login(const boost::json::value& in) {
    if (in.is_null()) return cluster::LoginPtr();
    auto login = std::make_shared<cluster::Login>();
    login->user = text_column(in.as_object(), "user");
    for (const auto& hex : in.at("tokens").as_array()) {
        TRY(auto token, from_hex(std::string(hex.as_string())));
        login->tokens.push_back(std::move(token));
    }
    return cluster::LoginPtr(std::move(login));
}

proxy::UsageRecord::User decode_user(const boost::json::object& in, const WallSeconds& wall) {
    proxy::UsageRecord::User user;
    user.name = text_column(in, "user");
    for (const auto& one : in.at("permissions").as_array()) {
        const auto text = [&](std::size_t at) { return std::string(one.at(at).as_string()); };
        const auto number = one.at(0).to_number<std::uint8_t>();
        // A later release may know more permissions.
        if (number > static_cast<std::uint8_t>(proxy::Permission::execute)) continue;
        proxy::UsedPermission used{{text(2), text(3)}, static_cast<proxy::Permission>(number), {text(4), text(5)}};
        user.permissions.emplace_back(std::move(used), wall.steady(one.at(1)));
    }
    return user;
}

Result<proxy::UsageRecord> decode_entries(const boost::json::array& entries, const WallSeconds& wall) {
    proxy::UsageRecord record;
    for (const auto& entry : entries) {
        const auto& in = entry.as_object();
        if (in.contains("shape")) {
            auto statement = std::make_shared<proxy::UsedStatement>();
            statement->table = {text_column(in, "keyspace"), text_column(in, "table")};
            statement->text = text_column(in, "text");
            statement->has_json_condition = in.at("json_condition").as_bool();
            record.statements.push_back({count_column(in, "shape"), std::move(statement), wall.steady(in.at("at"))});
        } else if (in.contains("incident")) {
            const auto kind = in.at("incident").to_number<std::uint8_t>();
            // A later release may know more kinds.
            if (kind > static_cast<std::uint8_t>(proxy::Incident::Kind::clock)) continue;
            record.incidents.push_back(
                {static_cast<proxy::Incident::Kind>(kind),
                 text_column(in, "side") == "source" ? routing::Side::source : routing::Side::target,
                 count_column(in, "of_shape"),
                 {text_column(in, "keyspace"), text_column(in, "table")},
                 text_column(in, "statement"),
                 text_column(in, "detail"),
                 wall.steady(in.at("at"))});
        } else if (in.contains("demand")) {
            const auto measure = in.at("demand").to_number<std::uint8_t>();
            if (measure > static_cast<std::uint8_t>(proxy::kLastMeasure)) continue;
            record.demands.push_back({{text_column(in, "keyspace"), text_column(in, "table")},
                                      text_column(in, "user"),
                                      static_cast<proxy::Measure>(measure),
                                      count_column(in, "amount"),
                                      wall.steady(in.at("at"))});
        } else if (in.contains("gap")) {
            const auto kind = in.at("gap").to_number<std::uint8_t>();
            if (kind > static_cast<std::uint8_t>(GapKind::passwords)) continue;
            record.gaps.push_back({static_cast<GapKind>(kind),
                                   {text_column(in, "keyspace"), text_column(in, "table")},
                                   wall.steady(in.at("at"))});
        } else if (in.contains("permissions")) {
            record.users.push_back(decode_user(in, wall));
        } else if (in.contains("login")) {
            TRY(const auto source, decode_login(in.at("source")));
            TRY(const auto target, decode_login(in.at("target")));
            record.logins.push_back(
                {count_column(in, "login"), text_column(in, "user"), {source, target}, wall.steady(in.at("at"))});
        }
    }
    return record;
}

/// Returns false if `text` would exceed `limit`. An empty text takes any entry.
bool append_entry(const std::string& entry, std::size_t limit, std::string& text) {
    constexpr std::string_view kStart = "{\"entries\":[", kEnd = "]}";
    if (!text.empty() && text.size() + entry.size() >= limit) return false;
    if (text.empty()) {
        text = kStart;
    } else {
        text.replace(text.size() - kEnd.size(), kEnd.size(), ",");
    }
    text.append(entry).append(kEnd);
    return true;
}

using GapTimes = std::map<std::pair<GapKind, proxy::UsedTable>, std::int64_t>;

/// A gap for all tables stands for those that do not fit.
std::string gaps_note(const GapTimes& gaps) {
    std::string text;
    std::map<GapKind, std::int64_t> rest;
    for (const auto& [gap, seen_at] : gaps) {
        if (!append_entry(encode_gap(gap.first, gap.second, seen_at), capacities().stored_usage_bytes, text))
            rest[gap.first] = std::max(rest[gap.first], seen_at);
    }
    for (const auto& [kind, seen_at] : rest) append_entry(encode_gap(kind, {}, seen_at), Capacities::kUnbounded, text);
    return text;
}

}  // namespace

std::map<std::string, std::string> usage_notes(const proxy::UsageRecord& record, const Clock& clock) {
    const WallSeconds wall(clock, kHour);
    auto entries = public_entries(record, wall);
    std::ranges::sort(entries, std::greater(), [](const UsageEntry& one) { return std::tie(one.seen_at, one.json); });
    std::map<std::string, std::string> notes;
    GapTimes gaps;
    for (const auto& gap : record.gaps) gaps[{gap.kind, gap.table}] = wall.of(gap.seen_at);
    for (const auto& entry : entries) {
        auto& note = notes[std::to_string(entry.key % kUsageNotes)];
        if (append_entry(entry.json, capacities().stored_usage_bytes, note)) continue;
        count_exceeded(Capacity::stored_usage_bytes);
        for (const auto* table : entry.tables) {
            auto& seen_at = gaps[{entry.kind, *table}];
            seen_at = std::max(seen_at, entry.seen_at);
        }
    }
    // Notes are written in the order of their names, so a gap is stored before its entries are removed.
    if (!gaps.empty()) notes["-gaps"] = gaps_note(gaps);
    return notes;
}

std::vector<std::string> usage_messages(const proxy::UsageRecord& record, const Clock& clock) {
    const WallSeconds wall(clock, 1);
    std::vector<std::string> messages;
    const auto add = [&](const std::string& entry) {
        constexpr std::size_t kMaxMessage = 56 << 10;
        if (messages.empty() || !append_entry(entry, kMaxMessage, messages.back()))
            append_entry(entry, kMaxMessage, messages.emplace_back());
    };
    for (const auto& gap : record.gaps) add(encode_gap(gap.kind, gap.table, wall.of(gap.seen_at)));
    // Logins come before permissions, so that the leader does not judge a user without its password.
    for (const auto& login : record.logins) {
        add(boost::json::serialize(boost::json::object{{"login", login.id},
                                                       {"user", login.user},
                                                       {"source", encode_login(login.logins[0])},
                                                       {"target", encode_login(login.logins[1])},
                                                       {"at", wall.of(login.seen_at)}}));
    }
    for (const auto& entry : public_entries(record, wall)) add(entry.json);
    return messages;
}

Result<proxy::UsageRecord> decode_usage(std::string_view name, std::string_view text, const Clock& clock,
                                        Seconds pause) {
    const WallSeconds wall(clock, 1, pause);
    return decode_row<proxy::UsageRecord>(
        name, text, [&](const boost::json::object& in) { return decode_entries(in.at("entries").as_array(), wall); });
}

std::string usage_time_note(const Clock& clock) {
    return boost::json::serialize(
        boost::json::object{{"entries", boost::json::array()}, {"at", WallSeconds(clock, kHour).of(clock.now())}});
}

Result<Seconds> pause_since(std::string_view name, std::string_view time_note, const Clock& clock) {
    const auto now = clock.now();
    const WallSeconds wall(clock, 1);
    return decode_row<Seconds>(name, time_note, [&](const boost::json::object& in) -> Result<Seconds> {
        return Seconds(std::chrono::duration_cast<std::chrono::hours>(now - wall.steady(in.at("at"))));
    });
}

}  // namespace penumbra::control
