#include "control/checks/others_rows.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "control/tests/fakes.h"
#include "sync/tests/fake_session.h"

namespace penumbra::control {
namespace {

using sync::testing::FakeSession;
using sync::testing::server_says;

/// The target has a tenant in shop.orders that the source lacks.
class OthersRowsTest : public ::testing::Test {
  protected:
    OthersRowsTest() {
        auto wider = std::make_shared<cql::Schema>();
        wider->add_keyspace("shop", "{'class': 'SimpleStrategy', 'replication_factor': '1'}");
        for (const auto* name : {"orders", "payroll"}) {
            auto table = *schema->table("shop", "orders");
            table.name = name;
            wider->add_table(table);
        }
        wider->add_table(*schema->table("shop", "settings"));
        source.schema_now = [wider] { return wider; };
        target.schema_now = [this] { return schema; };
        target.answer = [this](const FakeSession::Asked& asked) -> Result<cql::Rows> {
            if (asked.text.find("orders") == std::string::npos) return cql::Rows();
            if (asked.page_size > largest_page) return fail(server_says(refusal));
            cql::RowsBuilder rows("shop", "orders");
            rows.add_column("system_domain_id", cql::scalar(cql::TypeKind::text));
            rows.add(bytes_of("zinc"));
            return sync::testing::answered(rows);
        };
    }

    /// The names of the shared tables, or the error.
    std::string shared_tables() {
        auto store = StateStore::open(directory.path()).value();
        auto book = loop.on([&] { return std::make_unique<Book>(store); });
        const auto found = loop.run<Result<std::vector<const cql::Table*>>>([&] {
            return others_tables({&source, &target}, book.get(), "system_domain_id", schema, Deadline::never());
        });
        loop.on([&] { book.reset(); });
        if (!found) return found.error().what;
        std::string names;
        for (const auto* table : found.value()) names += table->name;
        return names;
    }

    testing::TempDirectory directory;
    cluster::testing::Loop loop;
    cql::SchemaPtr schema = testing::shop_schema();
    FakeSession source, target;
    std::int32_t largest_page = INT32_MAX;
    cql::ErrorCode refusal = cql::ErrorCode::read_failure;
};

TEST_F(OthersRowsTest, TombstonesMakeThePagesSmaller) {
    largest_page = 100;
    EXPECT_EQ(shared_tables(), "orders");
}

TEST_F(OthersRowsTest, AGuardrailMakesThePagesSmaller) {
    largest_page = 1000;
    refusal = cql::ErrorCode::invalid;
    EXPECT_EQ(shared_tables(), "orders");
}

TEST_F(OthersRowsTest, ATableThatCannotBeListedIsNotTakenAsUnshared) {
    largest_page = 0;
    EXPECT_EQ(shared_tables(), "as the test said");
}

TEST_F(OthersRowsTest, TheSourceMayHaveATableThatPenumbraMayNotRead) {
    source.answer = [](const FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.text.find("payroll") == std::string::npos) return cql::Rows();
        return fail(server_says(cql::ErrorCode::unauthorized));
    };
    EXPECT_EQ(shared_tables(), "orders");
}

}  // namespace
}  // namespace penumbra::control
