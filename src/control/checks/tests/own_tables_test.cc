#include <gmock/gmock.h>

#include "control/checks/left_behind.h"
#include "control/checks/preflight.h"

namespace penumbra::control {
namespace {

TEST(OwnTables, AreNeitherLeftBehindNorUnclaimed) {
    cql::Schema source;
    const auto text = cql::scalar(cql::TypeKind::text);
    source.add_table({"system_schema", "scylla_tables"});
    source.add_table({"audit", "audit_log", {{"event_time", text}, {"category", text}}});
    source.add_table({"system_accord", "journal"});
    source.add_table({"dse_security", "role_options"});
    for (const auto* name : {"orders", "orders$paxos", "orders_scylla_cdc_log"}) source.add_table({"shop", name});
    const cql::Schema target;
    const auto survey = survey_source(source, &target, {}, {});
    ASSERT_EQ(survey.certain.size(), 1U);
    EXPECT_EQ(survey.certain[0].table, "shop.orders");
    EXPECT_THAT(unclaimed_tables(source, {}, {}), ::testing::ElementsAre("shop.orders"));
}

}  // namespace
}  // namespace penumbra::control
