#include "admin/documents/masking.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/documents/json.h"
#include "http/problem.h"

namespace penumbra::admin {
namespace {

TEST(Masking, ADifferenceShowsNoElementOfACollection) {
    auto response = http::json_response({{"column", "tags[secret]"}, {"kind", "missing"}});
    mask_values({"v1", "jobs", "1"}, response);
    EXPECT_THAT(response.body, ::testing::HasSubstr(R"("tags[***]")"));
}

TEST(Masking, NoAnswerShowsTheErrorOfAJob) {
    const std::string error = "the source cannot read shop.orders id=4711: too many tombstones after 4711";
    control::Migration migration;
    migration.phase = routing::Phase::shadow_async;
    migration.copy.state = control::CopyState::failed;
    migration.copy.error = migration.verify.error = error;
    control::JobView job;
    job.record.error = error;
    job.progress.waits = "the source does not respond: 4711";
    control::AuditEntry entry;
    entry.command = "copy";
    entry.error = error;
    control::Health health;
    health.summary = "copy failed: " + error;
    auto response = http::json_response({{"migration", to_json(migration, {}, 0)},
                                         {"health", to_json(health, migration)},
                                         {"failure", failure_of(migration)},
                                         {"job", to_json(job)},
                                         {"entry", to_json(entry)},
                                         {"etcd", {{"error", "no leader"}, {"source", "up"}}}});
    response.body.pop_back();
    mask_values({"v1", "events"}, response);
    EXPECT_THAT(response.body, ::testing::Not(::testing::HasSubstr("4711")));
    EXPECT_THAT(response.body, ::testing::HasSubstr("copy failed: ***"));
    EXPECT_THAT(response.body, ::testing::EndsWith(R"({"error":"no leader","source":"up"}})"));
}

TEST(Masking, NoGateShowsTheKeyOfAnAuditedRow) {
    auto response =
        http::json_response({{"detail", "different rows for `UPDATE shop.orders SET n = ?` (column n, id=4711)"}});
    mask_values({"v1", "migrations", "acme"}, response);
    EXPECT_THAT(response.body, ::testing::HasSubstr("SET n = ?` (column ***"));
    EXPECT_THAT(response.body, ::testing::Not(::testing::HasSubstr("4711")));
}

}  // namespace
}  // namespace penumbra::admin
