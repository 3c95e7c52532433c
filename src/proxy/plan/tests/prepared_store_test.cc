#include "proxy/plan/prepared_store.h"

#include <fstream>

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "storage/whole_file.h"

namespace penumbra::proxy {
namespace {

class PreparedStoreTest : public ::testing::Test {
  protected:
    PreparedStoreTest() {
        std::filesystem::remove_all(directory);
        std::filesystem::create_directories(directory);
    }
    ~PreparedStoreTest() override { std::filesystem::remove_all(directory); }

    static PreparedTextPtr text(const std::string& cql, const std::string& keyspace, std::uint8_t columns = 1) {
        cql::Md5 told{};
        told.fill(columns);
        return std::make_shared<const PreparedText>(cql, keyspace, told);
    }

    std::filesystem::path directory = std::filesystem::path(::testing::TempDir()) / "prepared_store_test";
};

TEST_F(PreparedStoreTest, ARestartKnowsWhatWasPrepared) {
    const auto in_one = text("SELECT v FROM t WHERE k = ?", "one");
    const auto in_two = text("SELECT v FROM t WHERE k = ?", "two", 2);
    const auto qualified = text("SELECT v FROM one.t WHERE k = ?", "two");
    {
        PreparedRegistry registry(100);
        const PreparedStore store(directory, registry);
        EXPECT_EQ(store.loaded(), 0U);
        for (const auto& one : {in_one, in_two, qualified, in_one}) registry.add(one);
    }
    PreparedRegistry registry(100);
    const PreparedStore store(directory, registry);
    EXPECT_EQ(store.loaded(), 3U);
    for (const auto& one : {in_one, in_two, qualified}) {
        const auto found = registry.find(one->id);
        ASSERT_NE(found, nullptr) << one->text();
        EXPECT_EQ(found->text(), one->text());
        EXPECT_EQ(found->keyspace, one->keyspace);
        EXPECT_EQ(found->told, one->told);
    }
}

TEST_F(PreparedStoreTest, ARoleStatementIsNotStored) {
    {
        PreparedRegistry registry(100);
        const PreparedStore store(directory, registry);
        registry.add(text("ALTER ROLE app WITH PASSWORD = 'hunter2'", "one"));
        registry.add(text("SELECT w FROM t WHERE k = ?", "one"));
    }
    for (const auto& file : std::filesystem::directory_iterator(directory))
        EXPECT_FALSE(storage::read_whole(file.path()).value().contains("hunter2")) << file.path();
    PreparedRegistry registry(100);
    EXPECT_EQ(PreparedStore(directory, registry).loaded(), 1U);
}

TEST_F(PreparedStoreTest, OfTooManyTheNewestAreKept) {
    const Excess excess;
    const PreparedStore::Limits limits{.bytes = 4000, .waiting = 1000};
    {
        PreparedRegistry registry(1000);
        const PreparedStore store(directory, registry, limits);
        for (int i = 0; i < 500; ++i) registry.add(text("SELECT v FROM app.t WHERE k = " + std::to_string(i), ""));
        registry.add(text("SELECT '" + std::string(3000, 'x') + "' FROM app.t", ""));
        EXPECT_EQ(store.not_kept(), 1U) << "one alone would take the room of all others";
    }
    PreparedRegistry registry(1000);
    const PreparedStore store(directory, registry, limits);
    EXPECT_GT(store.loaded(), 10U);
    EXPECT_LT(store.loaded(), 200U);
    EXPECT_NE(registry.find(text("SELECT v FROM app.t WHERE k = 499", "")->id), nullptr);
    EXPECT_EQ(registry.find(text("SELECT v FROM app.t WHERE k = 0", "")->id), nullptr);
    EXPECT_GT(excess.of(Capacity::prepared_statements), 0U);
}

TEST_F(PreparedStoreTest, AStatementThatLosesItsPlaceInMemoryIsCounted) {
    const Excess excess;
    PreparedRegistry registry(1);
    for (const auto* statement : {"SELECT a FROM app.t", "SELECT b FROM app.t"}) registry.add(text(statement, ""));
    EXPECT_EQ(excess.of(Capacity::prepared_statements), 1U);
}

TEST_F(PreparedStoreTest, ADamagedFileIsBegunAnew) {
    std::ofstream(directory / "prepared.db") << std::string(10'000, 'x');
    const auto one = text("SELECT v FROM app.t WHERE k = ?", "");
    {
        PreparedRegistry registry(100);
        const PreparedStore store(directory, registry);
        EXPECT_EQ(store.loaded(), 0U);
        registry.add(one);
    }
    PreparedRegistry registry(100);
    EXPECT_EQ(PreparedStore(directory, registry).loaded(), 1U);
}

TEST_F(PreparedStoreTest, WithoutADiskStatementsArePreparedAllTheSame) {
    PreparedRegistry registry(100);
    const PreparedStore store(directory / "missing", registry);
    const auto one = text("SELECT v FROM app.t WHERE k = ?", "");
    registry.add(one);
    EXPECT_EQ(registry.find(one->id), one);
}

}  // namespace
}  // namespace penumbra::proxy
