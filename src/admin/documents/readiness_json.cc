#include "admin/documents/readiness_json.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/documents/json.h"
#include "base/plural.h"
#include "control/model/data_gates.h"
#include "control/model/ownership.h"

namespace penumbra::admin {

namespace {

/// Counts the migrations that each text applies to.
class TextTally {
  public:
    void add(std::string text, const control::Migration& migration) {
        auto& [count, first] = texts_[std::move(text)];
        if (count++ == 0) first = migration.name;
    }

    /// The most frequent texts, each after its migrations.
    std::vector<std::string> lines(std::size_t most) const {
        std::vector<const Texts::value_type*> sorted;
        sorted.reserve(texts_.size());
        for (const auto& entry : texts_) sorted.push_back(&entry);
        std::ranges::stable_sort(sorted, std::greater(), [](const auto* entry) { return entry->second.first; });
        std::vector<std::string> out;
        for (std::size_t i = 0; i < std::min(most, sorted.size()); ++i) {
            const auto& [count, first] = sorted[i]->second;
            out.push_back(fmt::format("{}{}: {}", first, count > 1 ? fmt::format(" and {} more", count - 1) : "",
                                      sorted[i]->first));
        }
        if (sorted.size() > most) out.push_back(fmt::format("and {} more", sorted.size() - most));
        return out;
    }

  private:
    using Texts = std::map<std::string, std::pair<std::size_t, std::string>>;  ///< the count and the first name
    Texts texts_;
};

/// What `penumbra failover --all` would do with the migrations that each cluster shadows: the worst verdict counts.
boost::json::array shadows_json(const std::vector<RatedMigration>& all) {
    boost::json::array out;
    for (const auto to : routing::kSides) {
        const RatedMigration* worst = nullptr;
        std::size_t migrations = 0, standbys = 0, failed_over = 0, unready = 0;
        control::WallMicros last_ready = 0, first_unready = std::numeric_limits<control::WallMicros>::max();
        for (const auto& one : all) {
            const auto& outlook = one.health.failover;
            if (!outlook || routing::primary_of(one.migration->phase) == to) continue;
            if (!worst || outlook->verdict > worst->health.failover->verdict) worst = &one;
            ++migrations;
            standbys += one.migration->purpose == control::Purpose::standby ? 1 : 0;
            failed_over += one.migration->sync.failed_over_at ? 1 : 0;
            unready += outlook->is_ready() ? 0 : 1;
            if (outlook->is_ready()) last_ready = std::max(last_ready, outlook->since);
            if (!outlook->is_ready()) first_unready = std::min(first_unready, outlook->since);
        }
        if (!worst) continue;
        auto outlook = *worst->health.failover;
        outlook.since = unready > 0 ? first_unready : last_ready;
        const auto& takeover = worst->health.takeover;
        out.push_back(boost::json::object{{"failover", to_json(outlook, to)},
                                          {"obstacles", takeover ? to_json(takeover->obstacles) : boost::json::array()},
                                          {"migration", worst->migration->name},
                                          {"migrations", migrations},
                                          {"not_ready", unready},
                                          {"standbys", standbys},
                                          {"failed_over", failed_over}});
    }
    return out;
}

/// An administrator may take the target for the only cluster while it stands in. In a move, such tables are usually
/// another team's. An assessment cannot have this note, because it requires the source.
std::string unserved_note(const control::Migration& migration) {
    const bool stands_in = migration.phase == routing::Phase::target_primary &&
                           (migration.purpose == control::Purpose::standby || migration.sync.failed_over_at);
    const auto tables = stands_in ? control::foreign_tables_of(migration) : std::vector<std::string>();
    if (tables.empty()) return {};
    return fmt::format(
        "Penumbra does not serve tables that were created directly on the target: {}. If one is yours, run "
        "`penumbra schema copy --table KEYSPACE.TABLE`",
        control::first_items(tables));
}

}  // namespace

void add_readiness(const std::vector<RatedMigration>& all, const control::FailoverPolicy& policy,
                   boost::json::object& serving) {
    constexpr std::size_t kShown = 5, kShownReasons = 2;
    TextTally obstacles, notes, reasons;
    std::size_t shadowed = 0, armed = 0;
    bool has_standby = false;
    for (const auto& [migration, health] : all) {
        if (!health.takeover) continue;
        ++shadowed;
        has_standby |= migration->purpose == control::Purpose::standby;
        if (health.why_not_armed.empty()) {
            ++armed;
        } else {
            reasons.add(health.why_not_armed, *migration);
        }
        if (health.sync == control::SyncState::not_copied) continue;
        for (const auto& one : health.takeover->obstacles) obstacles.add(one.gate + ": " + one.detail, *migration);
        for (const auto& note : health.takeover->notes) notes.add(note, *migration);
        if (auto note = unserved_note(*migration); !note.empty()) notes.add(std::move(note), *migration);
    }
    serving["shadows"] = shadows_json(all);
    serving["would_break"] = boost::json::value_from(obstacles.lines(kShown));
    serving["notes"] = boost::json::value_from(notes.lines(kShown));
    auto& automatic = serving["automatic_failover"];
    if (policy.after == Nanos(0)) {
        if (has_standby) automatic = "off; the setting failover.after turns it on";
    } else if (armed == shadowed) {
        automatic = fmt::format("armed for {}", plural(armed, "migration"));
    } else {
        automatic = fmt::format("not armed for {} of {}; {}", shadowed - armed, plural(shadowed, "migration"),
                                fmt::join(reasons.lines(kShownReasons), "; "));
    }
}

}  // namespace penumbra::admin
