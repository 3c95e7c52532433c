#include <boost/json/serialize.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/store/sqlite_backend.h"
#include "control/store/state_store.h"
#include "control/tests/fakes.h"
#include "etcd/gateway.h"
#include "etcd/tests/etcd_server.h"

namespace penumbra::control {
namespace {

using etcd::testing::EtcdServer;
using ::testing::HasSubstr;
using testing::TempDirectory;

/// Everything that a file holds, in an order of its own.
Rows rows_in(const std::filesystem::path& directory) {
    return SqliteBackend::snapshot(directory).value()->scan("").value();
}

TEST(StateMove, RefusesADestinationWithAState) {
    const TempDirectory directory, other;
    const StatePlace file{directory.path()};
    const StatePlace etcd{directory.path(), EtcdServer::shared().state("taken-already")};
    ASSERT_TRUE(StateStore::open({other.path(), etcd.etcd}).value().create({.name = "theirs"}));
    ASSERT_TRUE(StateStore::open(file).value().create({.name = "ours"}));
    const auto refused = StateStore::move(file, etcd);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::conflict);
    EXPECT_THAT(refused.error().what, HasSubstr("is not empty"));
    EXPECT_EQ(StateStore::open(file).value().migrations().value().at(0).name, "ours");
    EXPECT_THAT(StateStore::move(file, file).error().what, HasSubstr("one of --from and --to must be etcd://"));
    const TempDirectory empty;
    EXPECT_EQ(StateStore::move({empty.path()}, {empty.path(), etcd.etcd}).error().code, Errc::not_found);
}

TEST(StateMove, ADirectoryWithAStateIsNotPassedOver) {
    const TempDirectory directory;
    ASSERT_TRUE(StateStore::open(directory.path()).value().begin(routing::Phase::source_only, "tenant", 1));
    const auto refused = StateStore::open({directory.path(), EtcdServer::shared().state("beside")});
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, HasSubstr("has its own state"));
}

TEST(StateMove, OneThatWasCutOffIsTakenUp) {
    const TempDirectory directory;
    ASSERT_TRUE(StateStore::open(directory.path()).value().create({.name = "ours"}));
    const auto before = rows_in(directory.path());
    const StatePlace file{directory.path()};
    const StatePlace etcd{directory.path(), EtcdServer::shared().state("cut-off")};
    // As a process left both that died right before the end.
    ASSERT_TRUE(StateStore::move(file, etcd));
    {
        etcd::Gateway client(*etcd.etcd);
        client.set_addresses(etcd::look_up(*etcd.etcd).value());
        const auto note =
            boost::json::serialize(boost::json::object{{"key", "moving_from"}, {"value", to_string(file)}});
        ASSERT_TRUE(client.call("/v3/kv/put", {{"key", etcd::to_base64("/penumbra/cut-off/rows/notes/moving_from")},
                                               {"value", etcd::to_base64(note)}}));
    }
    EXPECT_THAT(StateStore::open(etcd).error().what, HasSubstr("was interrupted: run `penumbra state move --from"));
    EXPECT_FALSE(StateStore::open(file));
    EXPECT_EQ(StateStore::move(file, etcd).value(), before.size() + 1) << "the note of where it went is a row";
    EXPECT_TRUE(StateStore::open(etcd));
}

}  // namespace
}  // namespace penumbra::control
