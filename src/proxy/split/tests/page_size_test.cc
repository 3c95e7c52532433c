#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

/// The source has one row, and refuses pages above `limit`.
class MergedPageSize : public ::testing::Test {
  protected:
    MergedPageSize() {
        world.set_phase(Phase::target_primary);
        for (auto* server : {world.source.get(), world.target.get()})
            server->on_request = [this](const auto& asked) { answer(asked); };
    }

    void answer(const LyingServer::Asked& asked) {
        const auto frame = cql::view_frame(asked.frame, cql::Direction::request).value();
        const auto size = cql::decode_query(frame).value().parameters.page_size.value_or(0);
        largest = std::max(largest, size);
        asked.server->respond(asked, [&](Bytes& out, const cql::ResponseHead& head) {
            if (asked.server == world.source.get() && size > limit)
                return cql::encode_error(out, head, {cql::ErrorCode::invalid, "Guardrail page_size violated", {}});
            cql::RowsBuilder rows("app", "rows");
            rows.add_column("tenant", cql::scalar(cql::TypeKind::text));
            rows.add_column("id", cql::scalar(cql::TypeKind::int_));
            rows.add_column("tenant", cql::scalar(cql::TypeKind::text));
            rows.add(cql::encode_text("birch"));
            rows.add(cql::encode_int(1));
            rows.add(cql::encode_text("birch"));
            cql::encode_rows(out, head, rows.view());
        });
    }

    void expect_count(std::optional<std::int32_t> page_size) {
        const auto client = world.client();
        cql::Parameters parameters;
        parameters.page_size = page_size;
        const auto response = client->wait(client->query("SELECT count(*) FROM app.rows", parameters));
        ASSERT_TRUE(Client::is_result(response));
        const auto rows = cql::Rows::from(cql::view_frame(response, cql::Direction::response).value()).value();
        EXPECT_EQ(copy_of(rows[0][0].bytes()), cql::encode_bigint(1));
    }

    World world{Seconds(5), Seconds(5)};
    std::int32_t limit = 1000;
    std::int32_t largest = 0;
};

TEST_F(MergedPageSize, ACountKeepsTheClientsPageSize) {
    expect_count(1000);
    EXPECT_EQ(largest, 1000);
}

TEST_F(MergedPageSize, AReadWithoutPagingFindsASizeThatTheGuardrailAllows) {
    limit = 20;
    expect_count(std::nullopt);
}

}  // namespace
}  // namespace penumbra::proxy::testing
