#include "sim/cluster/server/session.h"

#include <optional>

#include "cql/protocol/rows.h"
#include "sim/cluster/tests/fixture.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using cql::ErrorCode;

constexpr cql::RequestHead kHead{.version = cql::ProtocolVersion::v5};

/// A client of node 0 of its own cluster.
class Client {
  public:
    explicit Client(std::uint64_t seed) : cluster_(three_nodes(clock_, seed)) {
        restart();
        query(kCreateKeyspace);
        query(kCreateTable);
    }

    void restart() {
        cluster_.restart(0);
        session_.emplace(cluster_, 0, prepared_.emplace(cluster_), Endpoint::parse("10.0.0.9:1").value());
        cql::encode_startup(request_, kHead, {{"CQL_VERSION", "3.0.0"}});
        send();
    }
    /// Each answer is valid until the next request.
    cql::FrameView query(std::string_view text, const cql::Parameters& parameters = {}) {
        cql::encode_query(request_, kHead, text, parameters);
        return send();
    }
    void prepare(std::string_view text) {
        cql::encode_prepare(request_, kHead, text);
        const auto prepared = cql::decode_prepared(send()).value();
        id_ = copy_of(prepared.id);
        if (metadata_id_.empty()) metadata_id_ = copy_of(*prepared.result_metadata_id);
    }
    cql::FrameView execute() {
        cql::encode_execute(request_, kHead, id_, metadata_id_, {.skip_metadata = true});
        return send();
    }
    ClusterState& cluster() { return cluster_; }
    Nanos delay() const { return response_.delay; }

  private:
    cql::FrameView send() {
        const auto request = std::exchange(request_, {});
        response_ = session_->answer(cql::view_frame(request, cql::Direction::request).value());
        return cql::view_frame(response_.frame, cql::Direction::response).value();
    }

    ManualClock clock_;
    ClusterState cluster_;
    std::optional<PreparedStatements> prepared_;
    std::optional<Session> session_;
    Bytes request_;
    Session::Response response_;
    Bytes id_;
    Bytes metadata_id_;  ///< of the first PREPARE
};

std::optional<ErrorCode> code_of(const cql::FrameView& frame) {
    if (frame.header.opcode != cql::Opcode::error) return std::nullopt;
    return cql::decode_error(frame).value().code;
}

TEST(Session, ARestartForgetsPreparedStatementsAndRaisesTheGeneration) {
    Client client(1);
    const auto generation = client.cluster().nodes[0].gossip_generation;
    client.prepare("SELECT * FROM k.t");
    EXPECT_EQ(code_of(client.execute()), std::nullopt);
    client.restart();
    EXPECT_EQ(code_of(client.execute()), ErrorCode::unprepared);
    EXPECT_GT(client.cluster().nodes[0].gossip_generation, generation);
}

TEST(Session, ANewColumnEvictsTheStatementAndChangesItsMetadataId) {
    Client client(1);
    client.prepare("SELECT * FROM k.t");
    client.query("ALTER TABLE k.t WITH comment = 'kept'");
    EXPECT_TRUE(cql::decode_rows(client.execute()).value().metadata.columns.empty());
    client.query("ALTER TABLE k.t ADD w int");
    EXPECT_EQ(code_of(client.execute()), ErrorCode::unprepared);
    client.prepare("SELECT * FROM k.t");
    const auto rows = cql::decode_rows(client.execute()).value();
    EXPECT_TRUE(rows.metadata.new_metadata_id.has_value());
    EXPECT_EQ(rows.metadata.columns.size(), 4U);
}

TEST(Session, AnotherClusterRefusesAPagingState) {
    Client first(1);
    Client second(2);
    first.query("INSERT INTO k.t (p, c) VALUES (1, 1)");
    const auto state = *cql::Rows::from(first.query("SELECT * FROM k.t", {.page_size = 1})).value().paging_state();
    const cql::Parameters next{.page_size = 1, .paging_state = cql::CellView(state)};
    EXPECT_EQ(code_of(first.query("SELECT * FROM k.t", next)), std::nullopt);
    EXPECT_EQ(code_of(second.query("SELECT * FROM k.t", next)), ErrorCode::protocol_error);
}

TEST(Session, AnAnswerWaitsForTheReplicasThatItNeeds) {
    Client client(1);
    const auto* insert = "INSERT INTO k.t (p, c) VALUES (1, 1)";
    auto& faults = client.cluster().nodes[1].faults;
    faults.delays_writes = SteadyTime::max();
    faults.write_delay = 300ms;
    client.query(insert, {.consistency = cql::Consistency::quorum});
    EXPECT_EQ(client.delay(), 0ms);
    client.query(insert, {.consistency = cql::Consistency::all});
    EXPECT_EQ(client.delay(), 300ms);
    faults.write_delay = 3s;
    EXPECT_EQ(code_of(client.query(insert, {.consistency = cql::Consistency::all})), ErrorCode::write_timeout);
    EXPECT_EQ(client.delay(), 2s);
}

TEST(Session, AStatementThatIsNotModelledIsRecorded) {
    Client client(1);
    EXPECT_EQ(code_of(client.query("SELECT nothing FROM k.t")), ErrorCode::invalid);
    EXPECT_TRUE(client.cluster().unsupported.empty());
    EXPECT_EQ(code_of(client.query("DESCRIBE KEYSPACES")), ErrorCode::server_error);
    EXPECT_EQ(client.cluster().unsupported,
              std::vector<std::string>{"the simulation does not model DESCRIBE: DESCRIBE KEYSPACES"});
}

}  // namespace
}  // namespace penumbra::sim
