#pragma once

#include <string>

#include "cluster/schema_reader.h"
#include "proxy/request/client_request.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {

inline constexpr auto* kAcmeRead = "SELECT v FROM app.rows WHERE tenant = 'acme' AND id = 1";
inline constexpr auto* kAcmeWrite = "UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = 1";
inline constexpr auto* kAcmeCondition = "UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = 1 IF v = 'y'";
inline constexpr auto* kAcmeAppend = "UPDATE app.rows SET tags = tags + ['t'] WHERE tenant = 'acme' AND id = 1";
inline constexpr auto* kAcmeCount = "UPDATE app.hits SET n = n + 1 WHERE tenant = 'acme'";

/// Decodes, plans and routes the frame, as an Exchange does. Returns the phases of its rows.
inline Phases load_request(ClientRequest& request, const cql::FrameView& frame, const routing::RouterPtr& router,
                           Statements& statements, TextCache& texts) {
    request.assign(frame);
    EXPECT_FALSE(request.decode(statements));
    request.plan(router, texts);
    Phases phases;
    request.scopes.clear();
    for (const auto& piece : request.pieces) collect_routes(*piece.plan, piece.values, phases, request.scopes);
    request.phase = phases.empty() ? router->default_phase() : routing::meet(phases);
    Bytes scratch;
    request.find_token(scratch);
    return phases;
}

/// A request without a client, a shard or a cluster. Tenant "acme" is in shadow_sync.
class PlannedRequest : public ::testing::Test {
  protected:
    static routing::RouterPtr router_in(Phase phase) {
        using cluster::testing::as_rows;
        auto rows = cluster::testing::sample_schema();
        rows.columns.push_back({"app", "rows", "at", "regular", "timeuuid", -1, "none"});
        auto schema =
            cluster::build_schema(as_rows(rows.keyspace_rows()), as_rows(rows.table_rows()),
                                  as_rows(rows.column_rows()), as_rows(rows.type_rows()), as_rows(rows.view_rows()));
        return World::router(phase, Phase::source_only, std::move(schema).value());
    }

    ClientRequest& plan(const std::string& text, const cql::Parameters& parameters = Client::usual()) {
        Bytes frame;
        cql::encode_query(frame, {}, text, parameters);
        request.reset();
        phases =
            load_request(request, cql::view_frame(frame, cql::Direction::request).value(), router, statements, texts);
        return request;
    }

    routing::RouterPtr router = router_in(Phase::shadow_sync);
    PreparedRegistry registry{16};
    Statements statements{registry, 16};
    TextCache texts{16};
    ClientRequest request;
    Phases phases;
    ManualClock clock;
    Timestamps timestamps{clock};
    Bytes scratch;
};

}  // namespace penumbra::proxy::testing
