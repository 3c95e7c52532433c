#include "schema/default_ttl_changes.h"

#include <algorithm>

#include <boost/algorithm/string/predicate.hpp>

#include "cql/language/parser.h"

namespace penumbra::schema {

bool changes_default_ttl(const OwedSchemaChange& change) {
    return boost::algorithm::icontains(change.statement, "default_time_to_live");
}

DefaultTtlChanges::State DefaultTtlChanges::of(routing::Side to, std::string_view keyspace, std::string_view table) {
    if (owed_.version() != version_) [[unlikely]]
        reload();
    auto found = State::none;
    for (const auto& change : changes_) {
        // The cluster that gets the statement first may be the shadow.
        const bool matters = change.to == to || change.state == State::in_flight;
        if (matters && change.table.name == table && change.table.keyspace == keyspace)
            found = std::max(found, change.state);
    }
    return found;
}

void DefaultTtlChanges::reload() {
    version_ = owed_.version();
    changes_.clear();
    for (const auto side : routing::kSides) {
        for (const auto& change : owed_.list(side)) {
            if (change.state == OwedSchemaChange::State::refused || !changes_default_ttl(change)) continue;
            changes_.push_back({side, object_of(cql::parse(change.statement), change.keyspace),
                                change.in_flight ? State::in_flight : State::pending});
        }
    }
}

}  // namespace penumbra::schema
