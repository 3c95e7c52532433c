#include "cluster/rights.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cluster/tests/support/lying_server.h"
#include "cql/types/scalars.h"

namespace penumbra::cluster {
namespace {

using testing::as_rows;
using Answer = Result<cql::Rows>;

/// A cluster that knows the three questions about rights.
class Asked final : public Session {
    static auto unasked() { return fail(Errc::internal, "nobody asks for this"); }

  public:
    Answer roles = role(false), rights = cql::Rows(), users = fail(Errc::server, "no SELECT permission");

    static Answer role(bool super) {
        cql::RowsBuilder rows("system_auth", "roles");
        rows.add_column("role", cql::scalar(cql::TypeKind::text));
        rows.add_column("super", cql::scalar(cql::TypeKind::boolean));
        rows.add(cql::encode_text("svc"));
        rows.add(cql::encode_boolean(super));
        return as_rows(rows);
    }

    Task<Answer> execute(std::string text, std::vector<cql::Cell>, QueryOptions) override {
        co_return text == "LIST ROLES OF svc" ? roles : text == "LIST ALL PERMISSIONS OF svc" ? rights : users;
    }
    Task<Status> batch(std::vector<BoundStatement>, QueryOptions) override { co_return unasked(); }
    Task<Result<Bytes>> send(Bytes, std::string, Deadline) override { co_return unasked(); }
    Task<Result<Bytes>> send_to(std::optional<Endpoint>*, const PartitionName*, Bytes, std::string, Deadline) override {
        co_return unasked();
    }
    Task<Result<Bytes>> prepare(std::string, std::string, std::optional<Endpoint>, Deadline) override {
        co_return unasked();
    }
    cql::SchemaPtr schema() const override { return nullptr; }
    Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime, Deadline) override { co_return unasked(); }
    Task<Result<cql::SchemaPtr>> schema_anew() override { co_return unasked(); }
    std::vector<cql::Token> ring() const override { return {}; }
    std::string release_version() const override { return {}; }
    bool is_scylla() const override { return false; }
};

Result<OwnRights> read(Asked& cluster) {
    testing::Loop loop;
    return loop.run<Result<OwnRights>>([&] { return read_own_rights(&cluster, "svc", Deadline::never()); });
}

TEST(Rights, ASuperuserAndAClusterWithoutPermissionsSetNoLimit) {
    Asked cluster;
    EXPECT_FALSE(read(cluster).value().unlimited) << "no right at all";
    cluster.users = fail(Errc::timeout, "no answer");
    EXPECT_EQ(read(cluster).error().code, Errc::timeout) << "not known is not missing";
    cluster.users = cql::Rows();
    EXPECT_TRUE(read(cluster).value().unlimited) << "a Cassandra with AllowAllAuthorizer lists nothing";
    cluster.users = fail(Errc::server, "no SELECT permission");
    cluster.rights = fail(Errc::server, "LIST PERMISSIONS operation is not supported by AllowAllAuthorizer");
    EXPECT_TRUE(read(cluster).value().unlimited) << "a ScyllaDB";
    cluster.rights = fail(Errc::timeout, "the cluster did not answer in time");
    EXPECT_EQ(read(cluster).error().code, Errc::timeout);
    cluster.roles = Asked::role(true);
    EXPECT_TRUE(read(cluster).value().unlimited);
}

TEST(Rights, ARestrictionOfDseIsNoGrant) {
    cql::RowsBuilder rows("system_auth", "permissions");
    for (const auto* name : {"resource", "permission"}) rows.add_column(name, cql::scalar(cql::TypeKind::text));
    for (const auto* name : {"granted", "restricted"}) rows.add_column(name, cql::scalar(cql::TypeKind::boolean));
    const auto list = [&](const char* right, bool granted, bool restricted) {
        rows.add(cql::encode_text("<keyspace shop>"));
        rows.add(cql::encode_text(right));
        rows.add(cql::encode_boolean(granted));
        rows.add(cql::encode_boolean(restricted));
    };
    list("SELECT", true, false);
    list("MODIFY", true, true);
    list("DROP", false, false);
    const auto rights = Rights::from(as_rows(rows)).value();
    EXPECT_TRUE(rights.cover("SELECT", "shop"));
    EXPECT_FALSE(rights.cover("MODIFY", "shop"));
    EXPECT_FALSE(rights.cover("DROP", "shop"));
    EXPECT_EQ(rights.restrictions(), std::set<std::string>{"MODIFY on <keyspace shop>"});
}

}  // namespace
}  // namespace penumbra::cluster
