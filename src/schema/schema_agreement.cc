#include "schema/schema_agreement.h"

#include <array>
#include <set>
#include <string>

#include "cluster/clients.h"
#include "runtime/async.h"
#include "runtime/shard.h"

namespace penumbra::schema {

namespace {

Task<bool> nodes_agree(cluster::Session* session, Endpoint node, Deadline by) {
    static constexpr std::array kTables{"local WHERE key='local'", "peers"};
    std::set<cql::Uuid> versions;
    for (const auto* table : kTables) {
        const auto select = std::string("SELECT schema_version FROM system.") + table;
        const auto rows = co_await cluster::read_on_node(session, node, select, by);
        if (!rows) co_return false;
        for (const auto row : rows.value()) {
            if (const auto version = row.uuid("schema_version")) versions.insert(version.value());
        }
    }
    co_return versions.size() <= 1;
}

}  // namespace

Task<bool> await_agreement(cluster::Session* session, Endpoint node, Deadline by) {
    constexpr Nanos kPollInterval = Millis(50);
    for (;;) {
        const bool agree = co_await nodes_agree(session, node, by);
        if (agree || by.passed(Shard::here().clock().now())) co_return agree;
        co_await sleep(kPollInterval);
    }
}

}  // namespace penumbra::schema
