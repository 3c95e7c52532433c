#include "cluster/pool_session.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <tuple>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "cluster/cluster.h"
#include "cluster/tablet_finder.h"
#include "cql/protocol/requests.h"
#include "cql/protocol/response_peeks.h"

namespace penumbra::cluster {

namespace {

constexpr int kMostAttempts = 4;
/// The bounds of the time after which the read of a partition is sent again.
constexpr Nanos kShortestPatience = Millis(25);
constexpr Nanos kLongestPatience = Seconds(1);
/// Each read earns one credit. All reads of large values are slow, and must not be sent twice.
constexpr int kCreditsPerRepeat = 50;
constexpr int kMostCredits = 16 * kCreditsPerRepeat;

/// A statement that was prepared, and its text, in case that a node does not know it.
struct Prepared {
    SessionStatements::Ptr statement;
    std::string_view text;
};

/// A request that names statements by the ids of the node that it goes to. May be sent again once it was answered.
class StatementRequest final : public Request {
  public:
    /// `encode` appends the frame for a node. The request only refers to it, and so allocates nothing for it.
    template <class Encode>
    StatementRequest(cql::ProtocolVersion version, const Encode* encode)
        : version_(version), encode_(std::cref(*encode)) {}
    const OneShot<CallRequest::Outcome>& begin() {
        size_ = 0;
        return outcome_ = {};
    }
    /// Makes this a speculative execution of another request. Only its success counts.
    void speculate_for(const OneShot<CallRequest::Outcome>& outcome) {
        outcome_ = outcome;
        is_speculative_ = true;
    }
    /// Of the frame that was sent since begin(); 0 if none was.
    std::size_t size() const { return size_; }

    void write_to(Bytes& out, std::int16_t stream) override {
        const auto before = out.size();
        encode_(out, {.version = version_, .stream = stream}, node());
        size_ = out.size() - before;
    }
    void on_reply(const cql::FrameView& frame) override {
        if (is_speculative_ && frame.header.opcode != cql::Opcode::result) return;
        outcome_.set({Bytes(frame.whole.begin(), frame.whole.end()), Applied::yes});
    }
    void on_failed(const Error& error, Applied applied) override {
        if (!is_speculative_) outcome_.set({fail(error), applied});
    }

  private:
    cql::ProtocolVersion version_;
    std::function<void(Bytes&, const cql::RequestHead&, const Endpoint&)> encode_;
    OneShot<CallRequest::Outcome> outcome_;
    std::size_t size_ = 0;
    bool is_speculative_ = false;
};

/// Coroutine access through the pool of the shard that made it.
class PoolSession final : public Session {
  public:
    PoolSession(Cluster& cluster, Pool& pool, SessionStatements& statements, LoginPtr login, bool reads_record)
        : cluster_(cluster),
          pool_(pool),
          statements_(statements),
          login_(std::move(login)),
          reads_record_(reads_record) {}

    Task<Result<cql::Rows>> execute(std::string text, std::vector<cql::Cell> values, QueryOptions options) override {
        const auto by = bounded(options.by);
        std::vector<cql::CellView> views;
        views.reserve(values.size());
        for (const auto& value : values) views.push_back(cql::view_of(value));
        cql::Parameters parameters;
        parameters.consistency = options.consistency;
        parameters.values = views;
        parameters.timestamp = options.timestamp;
        if (options.page_size > 0) parameters.page_size = options.page_size;
        if (!options.paging_state.empty()) parameters.paging_state = cql::CellView(options.paging_state);
        const auto version = cluster_.newest_version();
        std::vector<Prepared> prepared;
        Pool::Placement placement;
        if (!values.empty()) {
            AWAIT_VALUE(auto statement, statement(version, text, {}, by));
            placement.table = statement->table.get();
            placement.token = token_of(*statement, views);
            prepared.push_back({std::move(statement), text});
        }
        const bool reads_partition = placement.token && placement.table != nullptr && text.starts_with("SELECT");
        if (reads_partition && is_scylla()) {
            CO_TRY(const auto wait, pace(*placement.table, *placement.token, options.is_urgent, by));
            // The server has no way to tell a client when a partition may be read again.
            if (wait > Nanos(0)) co_await sleep(wait);
        }
        const auto encode = [&](Bytes& out, const cql::RequestHead& head, const Endpoint& node) {
            if (prepared.empty()) return cql::encode_query(out, head, text, parameters);
            const auto& ids = prepared[0].statement->on(node);
            cql::encode_execute(out, head, ids.id, ids.result_metadata_id, parameters);
        };
        StatementRequest request(version, &encode);
        StatementRequest spare(version, &encode);
        // Two Paxos rounds would contend.
        const bool may_speculate = reads_partition && !cql::is_serial(options.consistency);
        AWAIT_VALUE(const auto reply,
                    ask(request, placement, version, options, prepared, by, may_speculate ? &spare : nullptr));
        co_return cql::Rows::from_response(reply);
    }

    Task<Status> batch(std::vector<BoundStatement> statements, QueryOptions options) override {
        ASSERT(!statements.empty());
        const auto by = bounded(options.by);
        const auto version = cluster_.newest_version();
        std::vector<Prepared> known;
        std::vector<std::size_t> prepared;  // of each statement, its place in `known`
        prepared.reserve(statements.size());
        for (const auto& one : statements) {
            const auto same = [&](const Prepared& other) {
                return other.text.data() == one.text.data() && other.text.size() == one.text.size();
            };
            const auto before = std::ranges::find_if(known, same);
            prepared.push_back(static_cast<std::size_t>(before - known.begin()));
            if (before != known.end()) continue;
            AWAIT_VALUE(auto statement, statement(version, std::string(one.text), {}, by));
            known.push_back({std::move(statement), one.text});
        }
        cql::Parameters parameters;
        parameters.consistency = options.consistency;
        parameters.timestamp = options.timestamp;
        Pool::Placement placement;
        placement.table = known[0].statement->table.get();
        placement.token = token_of(*known[0].statement, statements[0].values);
        const auto encode = [&](Bytes& out, const cql::RequestHead& head, const Endpoint& node) {
            std::vector<cql::BatchStatement> parts;
            parts.reserve(statements.size());
            for (std::size_t i = 0; i < statements.size(); ++i)
                parts.push_back({{}, known[prepared[i]].statement->on(node).id, statements[i].values});
            cql::encode_batch(out, head, cql::BatchType::unlogged, parts, parameters);
        };
        StatementRequest request(version, &encode);
        AWAIT_VALUE(const auto reply, ask(request, placement, version, options, known, by));
        CO_TRY(auto frame, cql::view_frame(reply, cql::Direction::response));
        if (frame.header.opcode != cql::Opcode::error) co_return ok();
        CO_TRY(const auto error, cql::decode_error(frame));
        co_return fail(cql::to_error(error));
    }

    Task<Result<Bytes>> send(Bytes frame, std::string keyspace, Deadline by) override {
        std::optional<Endpoint> any;
        co_return co_await send_to(&any, nullptr, std::move(frame), std::move(keyspace), by);
    }

    Task<Result<Bytes>> send_to(std::optional<Endpoint>* node, const PartitionName* partition, Bytes frame,
                                std::string keyspace, Deadline by) override {
        Endpoint used;
        auto reply = co_await exchange(std::move(frame), std::move(keyspace), *node, partition, bounded(by), &used);
        if (reply) *node = used;
        co_return reply;
    }

    Task<Result<Bytes>> prepare(std::string text, std::string keyspace, std::optional<Endpoint> node,
                                Deadline by) override {
        const auto version = cluster_.newest_version();
        AWAIT_VALUE(const auto known, statement(version, text, keyspace, bounded(by)));
        if (!node) co_return known->first.id;
        co_return co_await prepare_on(known, version, std::move(text), std::move(keyspace), node, bounded(by));
    }

    cql::SchemaPtr schema() const override { return cluster_.schema(); }
    Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime when, Deadline by) override {
        return cluster_.schema_as_of(when, by);
    }
    Task<Result<cql::SchemaPtr>> schema_anew() override { return cluster_.schema_anew(); }
    std::vector<cql::Token> ring() const override {
        const auto topology = cluster_.topology();
        return topology ? topology->ring() : std::vector<cql::Token>();
    }
    std::vector<Endpoint> all_nodes() const override {
        const auto topology = cluster_.topology();
        if (!topology) return {};
        return {std::from_range, std::views::transform(topology->nodes, &Node::endpoint)};
    }
    std::string release_version() const override {
        const auto topology = cluster_.topology();
        return topology ? topology->release_version() : std::string();
    }
    cql::ProtocolVersion protocol() const override { return cluster_.newest_version(); }
    bool is_scylla() const override {
        const auto topology = cluster_.topology();
        return topology && topology->is_scylla;
    }
    std::map<std::string, std::set<std::string>> racks() const override {
        std::map<std::string, std::set<std::string>> found;
        if (const auto topology = cluster_.topology()) {
            for (const auto& node : topology->nodes) found[node.datacenter].insert(node.rack);
        }
        return found;
    }
    LocalReplicas local_replicas(std::string_view keyspace, cql::Token token) const override {
        const auto& topology = pool_.topology();
        const auto replicas = topology && topology->token_map ? topology->token_map->keyspace(keyspace) : nullptr;
        const auto tables = cluster_.schema();
        LocalReplicas found;
        if (!replicas || !tables) return found;
        for (const auto index : replicas->of(token)) {
            const auto& node = topology->nodes[index];
            (node.datacenter == topology->local_datacenter ? found.nodes : found.remote).push_back(node.endpoint);
        }
        found.quorum = found.nodes.size() / 2 + 1;
        if (!tables->uses_tablets(keyspace)) return found;
        // The ring gives only the number of a tablet's replicas.
        found.nodes.clear();
        for (const auto& node : topology->nodes) {
            if (node.datacenter == topology->local_datacenter) found.nodes.push_back(node.endpoint);
        }
        return found;
    }
    Task<LocalReplicas> find_replicas(std::string keyspace, std::string table, cql::Token token) override {
        auto found = local_replicas(keyspace, token);
        const auto tables = cluster_.schema();
        const auto* known = tables && tables->uses_tablets(keyspace) ? tables->table(keyspace, table) : nullptr;
        if (known == nullptr || found.nodes.empty()) co_return found;
        const auto hosts = co_await tablets_.hosts_of(this, known->id, token);
        const auto topology = pool_.topology();
        std::vector<Endpoint> replicas;
        for (const auto& node : topology->nodes) {
            if (node.datacenter == topology->local_datacenter && std::ranges::count(hosts, node.host_id) > 0)
                replicas.push_back(node.endpoint);
        }
        if (replicas.size() >= found.quorum) found.nodes = std::move(replicas);
        co_return found;
    }
    bool has_remote_writers() const override {
        const auto& topology = pool_.topology();
        // A read that begins before the topology is known may be answered after it.
        return cluster_.options().expects_remote_writers &&
               (!topology || topology->local_node_count() < topology->nodes.size());
    }
    std::set<std::string> remote_datacenters(std::string_view keyspace, cql::Token token) const override {
        const auto& topology = pool_.topology();
        const auto replicas = topology && topology->token_map ? topology->token_map->keyspace(keyspace) : nullptr;
        std::set<std::string> names;
        if (!replicas) return names;
        for (const auto node : replicas->of(token)) names.insert(topology->nodes[node].datacenter);
        names.erase(topology->local_datacenter);
        return names;
    }

  private:
    static std::string key_of(cql::ProtocolVersion version, const std::string& text, const std::string& keyspace) {
        std::string key(1, static_cast<char>(version));
        key.reserve(keyspace.size() + text.size() + 2);
        return key.append(keyspace).append(1, '\0').append(text);
    }

    static std::optional<cql::Token> token_of(const SessionStatement& statement,
                                              std::span<const cql::CellView> values) {
        if (statement.key_columns.empty()) return std::nullopt;
        std::vector<BytesView> key;
        for (const auto column : statement.key_columns) {
            if (column >= values.size() || !values[column].has_value()) return std::nullopt;
            key.push_back(values[column].bytes());
        }
        Bytes serialized;
        if (!cql::append_partition_key(key, serialized)) return std::nullopt;  // the server says what is wrong with it
        return cql::murmur3_token(serialized);
    }

    /// How long a read of this partition waits. It keeps half of its time for the server.
    Result<Nanos> pace(const TableRoute& route, cql::Token token, bool is_urgent, Deadline by) {
        const auto tables = cluster_.schema();
        const auto* table = tables ? tables->table(route.keyspace(), route.table()) : nullptr;
        if (table == nullptr || table->max_reads_per_second <= 0) return Nanos(0);
        const auto now = Shard::here().clock().now();
        // Urgent reads leave a debt, but none that would keep the others out.
        constexpr Nanos kMaxDebt = Seconds(2);
        const auto wait = statements_.pace.reserve(*table, token, now, is_urgent ? kMaxDebt : (by.at - now) / 2);
        if (is_urgent) return Nanos(0);
        if (wait) return *wait;
        return fail(Errc::overloaded, fmt::format("Penumbra has used its share of the per_partition_rate_limit of {}",
                                                  table->cql_name()));
    }

    /// A deadline that the caller chose stands, also a late one: a schema change may take a minute.
    Deadline bounded(Deadline by) const {
        if (by.at != Deadline::never().at) return by;
        return Deadline::in(Shard::here().clock(), cluster_.options().request_timeout);
    }

    std::uint64_t link_bytes(std::size_t request, const Result<Bytes>& reply) const {
        const auto response = reply ? reply.value().size() : 0;
        const auto* meter = pool_.meter();
        return meter ? meter->sent.on_wire(request) + meter->received.on_wire(response) : request + response;
    }

    /// The answer, whatever it says but UNPREPARED. All arguments are of the caller's frame. `spare` is the same
    /// request, if it may be sent twice.
    Task<Result<Bytes>> ask(StatementRequest& request, Pool::Placement placement, cql::ProtocolVersion version,
                            const QueryOptions& options, const std::vector<Prepared>& statements, Deadline by,
                            StatementRequest* spare = nullptr) {
        const auto group = pool_.group({.version = version, .login = login_, .datacenter = options.datacenter});
        placement.group = group.get();
        std::optional<Endpoint> node;
        for (int attempt = 1;; ++attempt) {
            placement.node = node ? &*node : nullptr;
            const auto began = Shard::here().clock().now();
            auto sending = spare != nullptr && attempt == 1 ? sent_speculatively(request, *spare, placement, by)
                                                            : sent(request, placement, request.begin(), by);
            auto outcome = co_await std::move(sending);
            if (options.observe && request.size() > 0)
                options.observe(Shard::here().clock().now() - began, link_bytes(request.size(), outcome.frame));
            if (!outcome.frame) {
                // Surely not done: another node may do, where this one was only for its knowing the statement.
                if (outcome.applied == Applied::no && node && attempt < kMostAttempts) {
                    node.reset();
                    continue;
                }
                co_return fail(std::move(outcome.frame).error());
            }
            auto reply = std::move(outcome.frame).value();
            CO_TRY(auto frame, cql::view_frame(reply, cql::Direction::response));
            if (statements.empty() || !cql::is_unprepared(frame) || attempt == kMostAttempts) co_return reply;
            // That node forgot one (restart, schema change) or never knew: prepare there and ask again. Nothing was
            // done.
            node = request.node();
            for (const auto& one : statements) {
                AWAIT_VALUE(const auto id, prepare_on(one.statement, version, std::string(one.text), {}, node, by));
            }
        }
    }

    /// `request` belongs to the caller's frame, as does what `placement` points to.
    Task<CallRequest::Outcome> sent(Request& request, Pool::Placement placement, OneShot<CallRequest::Outcome> outcome,
                                    Deadline by) {
        const bool is_down = reads_record_ ? !cluster_.has_responding_node() : cluster_.is_down();
        auto submitted = is_down ? Status(fail(cluster_.why_down())) : pool_.submit(request, placement);
        if (!submitted) {
            CallRequest::Outcome refused{fail(std::move(submitted).error()), Applied::no};
            co_return refused;
        }
        const auto timer = Shard::here().call_at(by.at, [outcome, name = cluster_.name()] {
            outcome.set(
                {fail(Errc::timeout, fmt::format("the {} cluster did not respond in time", name)), Applied::unknown});
        });
        auto result = co_await outcome;
        Shard::here().cancel(timer);
        co_return result;
    }

    /// A switch waits for the resyncs of its migration. At a high rate one of their reads is always about to time out.
    Task<CallRequest::Outcome> sent_speculatively(StatementRequest& request, StatementRequest& spare,
                                                  Pool::Placement placement, Deadline by) {
        const auto began = Shard::here().clock().now();
        const auto outcome = request.begin();
        spare.speculate_for(outcome);
        credits_ = std::min(credits_ + 1, kMostCredits);
        const auto timer = Shard::here().call_at(began + read_patience_, [this, &spare, placement] {
            if (credits_ < kCreditsPerRepeat || INJECT("cluster.await_stalled_read")) return;
            credits_ -= kCreditsPerRepeat;
            // The first attempt goes on, and reports what is wrong with the cluster.
            std::ignore = pool_.submit(spare, placement);
        });
        auto result = co_await sent(request, placement, outcome, by);
        Shard::here().cancel(timer);
        // The two steps cancel out at about twice the 99th percentile.
        const bool is_slow = 2 * (Shard::here().clock().now() - began) > read_patience_;
        read_patience_ = std::clamp(read_patience_ + (is_slow ? read_patience_ / 4 : -read_patience_ / 512),
                                    kShortestPatience, kLongestPatience);
        co_return result;
    }

    Task<Result<Bytes>> exchange(Bytes frame, std::string keyspace, std::optional<Endpoint> node,
                                 const PartitionName* partition, Deadline by, Endpoint* used) {
        CO_TRY(auto view, cql::view_frame(frame, cql::Direction::request));
        const auto group = pool_.group({view.version(), std::move(keyspace), login_});
        CallRequest request(std::move(frame));
        Pool::Placement placement;
        placement.group = group.get();
        placement.node = node ? &*node : nullptr;
        const auto table = partition != nullptr ? pool_.table(partition->keyspace, partition->table) : nullptr;
        placement.table = table.get();
        if (partition != nullptr) placement.token = partition->token;
        auto outcome = co_await sent(request, placement, request.outcome(), by);
        if (used) *used = request.node();
        co_return std::move(outcome.frame);
    }

    Task<Result<SessionStatements::Ptr>> statement(cql::ProtocolVersion version, std::string text, std::string keyspace,
                                                   Deadline by) {
        const auto key = key_of(version, text, keyspace);
        if (const auto* known = statements_.by_key.find(key)) co_return *known;
        auto fresh = std::make_shared<SessionStatement>();
        AWAIT_VALUE(const auto id, prepare_on(fresh, version, std::move(text), std::move(keyspace), std::nullopt, by));
        statements_.by_key.put(key, fresh);
        co_return fresh;
    }

    /// Prepares on `node`, or on any, and notes in `into` what the node calls it.
    Task<Result<Bytes>> prepare_on(SessionStatements::Ptr into, cql::ProtocolVersion version, std::string text,
                                   std::string keyspace, std::optional<Endpoint> node, Deadline by) {
        cql::RequestHead head;
        head.version = version;
        Bytes request;
        cql::encode_prepare(request, head, text);
        Endpoint used;
        AWAIT_VALUE(auto reply, exchange(std::move(request), std::move(keyspace), node, nullptr, by, &used));
        CO_TRY(auto frame, cql::view_frame(reply, cql::Direction::response));
        CO_TRY(auto prepared, cql::decode_prepared(frame));
        SessionStatement::Ids ids;
        ids.id.assign(prepared.id.begin(), prepared.id.end());
        if (const auto& result_id = prepared.result_metadata_id)
            ids.result_metadata_id.assign(result_id->begin(), result_id->end());
        const auto id = ids.id;
        into->set(used, std::move(ids));
        into->key_columns = prepared.metadata.pk_indices;
        const auto table = prepared.metadata.global;
        if (!into->key_columns.empty() && !table.table.empty()) into->table = pool_.table(table.keyspace, table.table);
        co_return id;
    }

    Cluster& cluster_;
    Pool& pool_;
    SessionStatements& statements_;
    TabletFinder tablets_;
    const LoginPtr login_;
    const bool reads_record_;
    Nanos read_patience_ = kLongestPatience;
    int credits_ = kCreditsPerRepeat;
};

}  // namespace

const SessionStatement::Ids& SessionStatement::on(const Endpoint& node) const {
    const auto found = std::ranges::find(others, node, &std::pair<Endpoint, Ids>::first);
    return found == others.end() ? first : found->second;
}

void SessionStatement::set(const Endpoint& node, Ids ids) {
    if (first.id.empty()) {
        first = std::move(ids);
        return;
    }
    std::erase_if(others, [&](const auto& other) { return other.first == node; });
    if (ids.id != first.id || ids.result_metadata_id != first.result_metadata_id) others.emplace_back(node, ids);
}

std::unique_ptr<Session> make_pool_session(Cluster& cluster, Pool& pool, SessionStatements& statements, LoginPtr login,
                                           bool reads_record) {
    return std::make_unique<PoolSession>(cluster, pool, statements, std::move(login), reads_record);
}

}  // namespace penumbra::cluster
