#include "sim/cluster/server/session.h"

#include <optional>

#include "cql/protocol/rows.h"
#include "sim/cluster/state/topology.h"
#include "sim/cluster/tests/fixture.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using cql::ErrorCode;

constexpr cql::RequestHead kHead{.version = cql::ProtocolVersion::v5};

/// A client of node 0 of its own cluster.
class Client {
  public:
    enum class Passwords : std::uint8_t { no, yes };

    explicit Client(std::uint64_t seed, Passwords passwords = Passwords::no) : cluster_(options_of(seed, passwords)) {
        restart();
        if (passwords == Passwords::yes) log_in("cassandra", "cassandra");
        query(kCreateKeyspace);
        query(kCreateTable);
    }

    cql::FrameView restart() {
        cluster_.restart(0);
        session_.emplace(cluster_, 0, prepared_.emplace(cluster_), Endpoint::parse("10.0.0.9:1").value());
        cql::encode_startup(request_, kHead, {{"CQL_VERSION", "3.0.0"}});
        return send();
    }
    cql::FrameView log_in(const std::string& user, const std::string& password) {
        const auto token = '\0' + user + '\0' + password;
        cql::encode_auth_response(request_, kHead, bytes_of(token));
        return send();
    }
    /// A BATCH message of the prepared statement and a plain one.
    cql::FrameView batch(std::string_view plain, const cql::Parameters& parameters = {}) {
        const std::vector<cql::BatchStatement> children{{{}, id_, {}}, {plain, {}, {}}};
        cql::encode_batch(request_, kHead, cql::BatchType::logged, children, parameters);
        return send();
    }
    cql::FrameView try_prepare(std::string_view text) {
        cql::encode_prepare(request_, kHead, text);
        return send();
    }
    void register_for(std::string_view type) {
        cql::encode_register(request_, kHead, std::span(&type, 1));
        send();
    }
    bool wants(const Event& event) const { return session_->wants(event); }
    /// Each answer is valid until the next request.
    cql::FrameView query(std::string_view text, const cql::Parameters& parameters = {}) {
        cql::encode_query(request_, kHead, text, parameters);
        return send();
    }
    void prepare(std::string_view text) {
        const auto prepared = cql::decode_prepared(try_prepare(text)).value();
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
    ClusterOptions options_of(std::uint64_t seed, Passwords passwords) const {
        auto options = three_nodes(clock_, seed);
        options.has_passwords = passwords == Passwords::yes;
        return options;
    }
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

TEST(Session, OnlyALoginOpensTheConnection) {
    Client client(1, Client::Passwords::yes);
    EXPECT_EQ(client.restart().header.opcode, cql::Opcode::authenticate);
    EXPECT_EQ(code_of(client.log_in("cassandra", "wrong")), ErrorCode::bad_credentials);
    EXPECT_EQ(code_of(client.query("SELECT * FROM k.t")), ErrorCode::protocol_error);
    EXPECT_EQ(client.log_in("cassandra", "cassandra").header.opcode, cql::Opcode::auth_success);
    const auto clients = cql::Rows::from(client.query("SELECT username FROM system_views.clients")).value();
    EXPECT_EQ(clients[0].text("username").value(), "cassandra");
}

TEST(Session, AConnectionOutlivesItsPasswordButNotItsRights) {
    Client client(1, Client::Passwords::yes);
    client.query("CREATE USER app WITH PASSWORD 'one'");
    client.query("GRANT MODIFY ON k.t TO app");
    client.restart();
    client.log_in("app", "one");
    client.prepare("DELETE FROM k.t WHERE p = 1");
    EXPECT_EQ(code_of(client.query("ALTER USER app WITH PASSWORD 'two'")), std::nullopt);
    EXPECT_EQ(code_of(client.batch("DELETE FROM k.t WHERE p = 2")), std::nullopt);
    client.cluster().roles.drop("app");
    EXPECT_EQ(code_of(client.execute()), ErrorCode::unauthorized);
    EXPECT_EQ(code_of(client.batch("DELETE FROM k.t WHERE p = 2")), ErrorCode::unauthorized);
}

TEST(Session, TheChildrenOfABatchTakeItsDefaultTimestamp) {
    Client client(1);
    client.prepare("INSERT INTO k.t (p, c, v) VALUES (1, 1, 1)");
    client.batch("INSERT INTO k.t (p, c, v) VALUES (1, 2, 2)", {.timestamp = 77});
    const auto rows = cql::Rows::from(client.query("SELECT writetime(v) AS w FROM k.t")).value();
    ASSERT_EQ(rows.size(), 2U);
    for (const auto row : rows) EXPECT_EQ(row.bigint("w").value(), 77);
}

TEST(Session, AGuardrailRefusesEachFormOfAStatement) {
    Client client(1);
    const auto* text = "DELETE FROM k.t WHERE p = 1";
    client.prepare(text);
    client.cluster().guardrails.set("p = 1", {});
    EXPECT_EQ(code_of(client.try_prepare(text)), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.query(text)), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.execute()), ErrorCode::invalid);
    EXPECT_EQ(code_of(client.batch("DELETE FROM k.t WHERE p = 2")), ErrorCode::invalid);
    client.cluster().guardrails.set("", {});
    EXPECT_EQ(code_of(client.execute()), std::nullopt);
}

TEST(Session, OnlyAReadWithTheWordsIsSlow) {
    Client client(1);
    client.cluster().slow_reads.set("p = 1", 3s);
    client.query("SELECT * FROM k.t WHERE p = 1");
    EXPECT_EQ(client.delay(), 3s);
    client.query("SELECT * FROM k.t WHERE p = 2");
    EXPECT_EQ(client.delay(), 0s);
    client.query("DELETE FROM k.t WHERE p = 1");
    EXPECT_EQ(client.delay(), 0s);
}

TEST(Session, ARegisteredClientHearsOfChangesOfTheRing) {
    Client client(1);
    client.register_for("TOPOLOGY_CHANGE");
    decommission_node(client.cluster(), 2);
    join_ring(client.cluster(), 2, Streaming::yes);
    std::vector<std::string> heard;
    for (const auto& event : client.cluster().events) {
        if (!client.wants(event)) continue;
        Bytes frame;
        write_event(frame, kHead.version, event, client.cluster().options);
        const auto message = cql::decode_event(cql::view_frame(frame, cql::Direction::response).value()).value();
        heard.emplace_back(std::get<cql::NodeEvent>(message).change);
    }
    EXPECT_EQ(heard, (std::vector<std::string>{"REMOVED_NODE", "NEW_NODE"}));
}

}  // namespace
}  // namespace penumbra::sim
