#include "cluster/tablet_finder.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"

namespace penumbra::cluster {
namespace {

/// Counts the reads of system.tablets, and refuses each a moment later.
class RefusingSession final : public Session {
    static auto unasked() { return fail(Errc::internal, "the test has no answer"); }

  public:
    std::size_t reads = 0;

    Task<Result<cql::Rows>> execute(std::string, std::vector<cql::Cell>, QueryOptions) override {
        ++reads;
        co_await yield();
        co_return unasked();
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
    bool is_scylla() const override { return true; }
};

TEST(TabletFinder, TheTokensOfOneSampleShareAFewReads) {
    using Hosts = std::vector<cql::Uuid>;
    testing::Loop loop;
    RefusingSession session;
    TabletFinder finder;
    const auto found = loop.run<std::vector<Hosts>>([&] {
        std::vector<Task<Hosts>> lookups;
        lookups.reserve(1024);
        for (int token = 0; token < 1024; ++token) lookups.push_back(finder.hosts_of(&session, {}, cql::Token(token)));
        return when_all(std::move(lookups));
    });
    EXPECT_EQ(found.size(), 1024U);
    EXPECT_LE(session.reads, 4U);
}

}  // namespace
}  // namespace penumbra::cluster
