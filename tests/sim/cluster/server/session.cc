#include "sim/cluster/server/session.h"

#include <utility>

#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::ErrorCode;
using cql::Opcode;

Result<std::vector<cql::CellView>> values_for(const Plan& plan, const cql::ValuesView& given) {
    std::vector<cql::CellView> values;
    if (!given.named()) {
        for (const auto value : given) values.push_back(value.value);
    } else {
        for (const auto& marker : plan.markers) {
            if (const auto value = given.by_name(marker.name)) values.push_back(value->value);
        }
    }
    TRY(plan.check_values(values));
    return values;
}

cql::BatchKind kind_of(cql::BatchType type) {
    if (type == cql::BatchType::counter) return cql::BatchKind::counter;
    return type == cql::BatchType::logged ? cql::BatchKind::logged : cql::BatchKind::unlogged;
}

}  // namespace

Session::Session(ClusterState& cluster, std::size_t node, PreparedStatements& prepared, const Endpoint& client)
    : cluster_(cluster), node_(node), prepared_(prepared), client_(client) {}

Session::Response Session::answer(const cql::FrameView& frame) {
    current_ = {.head = {.version = frame.version(), .stream = frame.header.stream}};
    const auto queue_time = agreement_ ? cluster_.queue_times[node_] : Nanos(0);
    const bool is_shed = queue_time > Seconds(12);
    if (is_shed) current_.head.stream = 0;
    const auto status =
        is_shed ? Status(refuse(ErrorCode::overloaded, "Query timed out before it could start")) : dispatch(frame);
    current_.response.delay += queue_time;
    if (!status) {
        const auto& error = status.error();
        if (error.code == Errc::unsupported) cluster_.unsupported.push_back(error.what + ": " + current_.text);
        write_error(current_.response.frame, current_.head, error, current_.detail);
    }
    return std::move(current_.response);
}

bool Session::wants(const Event& event) const {
    if (const auto* status = std::get_if<StatusEvent>(&event)) return wants_status_ && status->node != node_;
    if (const auto* moved = std::get_if<TopologyEvent>(&event))
        return wants_topology_ && (moved->node != node_ || moved->change == "MOVED_NODE");
    return wants_schema_;
}

Status Session::dispatch(const cql::FrameView& frame) {
    const auto opcode = frame.header.opcode;
    auto& listed = cluster_.nodes[node_].clients;
    if (const auto own = listed.find(client_); own != listed.end()) ++own->second.requests;
    if (agreement_ && agreement_->version != frame.version())
        return refuse(ErrorCode::protocol_error, "Invalid message version");
    if (opcode != Opcode::options && (opcode == Opcode::startup) == agreement_.has_value())
        return refuse(ErrorCode::protocol_error, "Unexpected message {}", cql::to_string(opcode));
    if (agreement_ && cluster_.options.has_passwords) {
        if (opcode == Opcode::auth_response) return log_in(frame);
        if (user_.empty())
            return refuse(ErrorCode::protocol_error, "Unexpected message {}, expecting SASL_RESPONSE",
                          cql::to_string(opcode));
    }
    if (frame.header.has(cql::header_flag::kTracing)) return unsupported("tracing");
    switch (opcode) {
        case Opcode::options:
            cql::encode_supported(current_.response.frame, current_.head,
                                  {{"PROTOCOL_VERSIONS", {"3/v3", "4/v4", "5/v5", "6/v6-beta"}},
                                   {"COMPRESSION", {"snappy", "lz4"}},
                                   {"CQL_VERSION", {cql_version(cluster_.options.release)}}});
            return ok();
        case Opcode::startup:
            return startup(frame);
        case Opcode::register_:
            return register_events(frame);
        case Opcode::query:
            return query(frame);
        case Opcode::prepare:
            return prepare(frame);
        case Opcode::execute:
            return execute(frame);
        case Opcode::batch:
            return batch(frame);
        default:
            return refuse(ErrorCode::protocol_error, "Unexpected message {}", cql::to_string(opcode));
    }
}

Status Session::startup(const cql::FrameView& frame) {
    TRY(const auto request, cql::decode_startup(frame));
    if (!request.option("CQL_VERSION")) return refuse(ErrorCode::protocol_error, "Missing value CQL_VERSION");
    const auto name = request.option("COMPRESSION");
    const auto compression = name ? cql::compression_named(*name) : cql::Compression::none;
    if (!compression || !cql::may_agree(frame.version(), *compression))
        return refuse(ErrorCode::protocol_error, "Unknown compression algorithm");
    agreement_ = {frame.version(), *compression};
    const bool has_passwords = cluster_.options.has_passwords;
    cluster_.nodes[node_].clients[client_] = {
        has_passwords ? "authenticating" : "ready", std::string(request.option("DRIVER_NAME").value_or("")),
        std::string(request.option("DRIVER_VERSION").value_or("")), static_cast<std::int32_t>(frame.version())};
    if (has_passwords) {
        cql::encode_authenticate(current_.response.frame, current_.head,
                                 "org.apache.cassandra.auth.PasswordAuthenticator");
    } else {
        cql::encode_ready(current_.response.frame, current_.head);
    }
    return ok();
}

Status Session::log_in(const cql::FrameView& frame) {
    TRY(const auto response, cql::decode_auth_response(frame));
    // SASL PLAIN: an authorization id, which Cassandra ignores, NUL, the user, NUL, the password.
    const auto token = text_of(response.token.bytes());
    const auto first = token.find('\0');
    const auto last = token.rfind('\0');
    if (first == last) return refuse(ErrorCode::bad_credentials, "Authentication ID must not be null");
    const auto user = token.substr(first + 1, last - first - 1);
    ++cluster_.logins;
    current_.response.delay = cluster_.login_time;
    TRY((cluster_.cached_logins ? *cluster_.cached_logins : cluster_.roles).log_in(user, token.substr(last + 1)));
    user_ = user;
    auto& shown = cluster_.nodes[node_].clients[client_];
    shown.stage = "ready";
    shown.user = user_;
    cql::encode_auth_success(current_.response.frame, current_.head, cql::view_of(cql::Cell()));
    return ok();
}

Status Session::register_events(const cql::FrameView& frame) {
    TRY(const auto request, cql::decode_register(frame));
    for (const auto type : request.events) {
        if (type != "SCHEMA_CHANGE" && type != "STATUS_CHANGE" && type != "TOPOLOGY_CHANGE")
            return refuse(ErrorCode::protocol_error, "Invalid value '{}' for Type", type);
        wants_schema_ = wants_schema_ || type == "SCHEMA_CHANGE";
        wants_status_ = wants_status_ || type == "STATUS_CHANGE";
        wants_topology_ = wants_topology_ || type == "TOPOLOGY_CHANGE";
    }
    cql::encode_ready(current_.response.frame, current_.head);
    return ok();
}

Status Session::query(const cql::FrameView& frame) {
    TRY(const auto request, cql::decode_query(frame));
    TRY(const auto planned, plan(request.query, request.parameters.keyspace));
    return run(planned, request.parameters, std::nullopt);
}

Status Session::prepare(const cql::FrameView& frame) {
    TRY(const auto request, cql::decode_prepare(frame));
    TRY(const auto planned, plan(request.query, request.keyspace));
    write_prepared(current_.response.frame, current_.head, prepared_.add(planned), *planned);
    return ok();
}

Status Session::execute(const cql::FrameView& frame) {
    TRY(const auto request, cql::decode_execute(frame));
    TRY(const auto planned, find_prepared(request.id));
    return run(planned, request.parameters, request.result_metadata_id);
}

Status Session::batch(const cql::FrameView& frame) {
    TRY(const auto message, cql::decode_batch(frame));
    std::vector<std::pair<PlanPtr, std::vector<cql::CellView>>> children;
    std::string text;
    for (const auto child : message.children) {
        TRY(auto planned, child.prepared ? find_prepared(child.id) : plan(child.query, message.parameters.keyspace));
        if (planned->writes.size() != 1 || planned->statement->kind == cql::StatementKind::batch)
            return invalid("Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed");
        TRY(auto values, values_for(*planned, child.values));
        text += (text.empty() ? "" : "; ") + planned->statement.text();
        children.emplace_back(std::move(planned), std::move(values));
    }
    current_.text = std::move(text);
    WriteRequest writes{.batch = kind_of(message.type)};
    for (const auto& [planned, values] : children) writes.writes.push_back({&planned->writes.front(), values});
    TRY(auto request, request_of(message.parameters));
    return respond(coordinate(cluster_, writes, current_.text, std::move(request)), {});
}

Result<PlanPtr> Session::plan(std::string_view text, std::optional<std::string_view> keyspace) {
    current_.text = text;
    TRY(cluster_.check_guardrails(text));
    return cluster_.plan_on(node_, text, keyspace.value_or(keyspace_));
}

Result<PlanPtr> Session::find_prepared(BytesView id) {
    if (auto found = prepared_.find(id)) {
        current_.text = found->statement.text();
        TRY(cluster_.check_guardrails(current_.text));
        return found;
    }
    current_.detail = cql::Unprepared{id};
    return refuse(ErrorCode::unprepared, "Prepared query with ID {} not found", to_hex(id));
}

Result<Request> Session::request_of(const cql::ParametersView& parameters) const {
    if (parameters.page_size == 0) return refuse(ErrorCode::protocol_error, "The page size cannot be 0");
    if (parameters.timestamp == Tombstone::kNone) return refuse(ErrorCode::protocol_error, "Out of bound timestamp");
    Request request{node_, client_, parameters.consistency,
                    parameters.serial_consistency.value_or(cql::Consistency::serial)};
    request.user = user_;
    request.options.timestamp = parameters.timestamp;
    request.options.now_in_seconds = parameters.now_in_seconds;
    request.options.page_size = parameters.page_size.value_or(0);
    if (parameters.paging_state) request.options.paging_state = cql::owned(*parameters.paging_state);
    return request;
}

Status Session::run(const PlanPtr& plan, const cql::ParametersView& parameters, std::optional<BytesView> metadata_id) {
    current_.plan = plan;
    TRY(auto request, request_of(parameters));
    TRY(request.options.values, values_for(*plan, parameters.values));
    return respond(coordinate(cluster_, *plan, std::move(request)),
                   {parameters.has(cql::query_flag::kSkipMetadata), metadata_id});
}

Status Session::respond(Reply reply, const KnownColumns& known) {
    current_.response.delay = reply.delay;
    current_.detail = std::move(reply.detail);
    TRY(const auto answer, std::move(reply.answer));
    if (const auto* used = std::get_if<UsedKeyspace>(&answer)) keyspace_ = used->name;
    write_answer(current_.response.frame, current_.head, answer, known);
    return ok();
}

}  // namespace penumbra::sim
