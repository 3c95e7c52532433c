#include "proxy/ddl/schema_events.h"

#include <variant>

#include "cql/protocol/responses.h"

namespace penumbra::proxy {

bool shows_schema_event(const routing::Router& router, routing::Side from, BytesView frame) {
    const auto viewed = cql::view_frame(frame, cql::Direction::response);
    if (!viewed) return false;
    const auto event = cql::decode_event(viewed.value());
    const auto* change = event ? std::get_if<cql::SchemaChange>(&event.value()) : nullptr;
    if (!change) return false;
    // A new keyspace has no owner yet.
    const auto& ownership = router.ownership();
    if (ownership && ownership->side == from && (change->target != "KEYSPACE" || change->change != "CREATED") &&
        ownership->of(routing::Ownership::Kind::keyspace, change->keyspace) == routing::Ownership::Owner::others)
        return false;
    const auto table = change->target == "TABLE" ? std::string_view(change->name) : std::string_view();
    const bool is_metadata_side = from == router.metadata_side();
    if (router.is_complete(change->keyspace, table)) {
        const bool changes_replication = change->target == "KEYSPACE" && change->change == "UPDATED";
        return from == routing::Side::target || (is_metadata_side && changes_replication);
    }
    if (is_metadata_side) return true;
    const auto& borrowed = router.borrowed_schema();
    if (table.empty()) return borrowed && borrowed->keyspaces.contains(change->keyspace);
    // The event may end a difference, so the table is not borrowed any more.
    const auto& whole = router.table(change->keyspace, table).others();
    return (borrowed && borrowed->has_table(change->keyspace, table)) ||
           (whole.scope != routing::kDefaultScope && routing::primary_of(whole.phase) == from);
}

}  // namespace penumbra::proxy
