#include "sim/application/client.h"

#include <array>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cql/protocol/rows.h"
#include "cql/types/value.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

constexpr Seconds kHeartbeat{25};

Result<ResultSet> result_of(const cql::FrameView& frame) {
    TRY(const auto rows, cql::Rows::from(frame));
    ResultSet result;
    for (const auto& column : rows.columns()) result.columns.push_back({column.name, column.type});
    for (const auto row : rows) {
        auto& cells = result.rows.emplace_back(result.columns.size());
        for (std::size_t column = 0; column < cells.size(); ++column) {
            if (const auto cell = row[column]; cell.has_value())
                cells[column].emplace(cell.bytes().begin(), cell.bytes().end());
        }
    }
    result.paging_state = rows.paging_state();
    return result;
}

}  // namespace

std::string Request::inlined() const {
    std::string out = text;
    std::size_t at = 0;
    for (const auto& value : values) {
        at = out.find('?', at);
        out.replace(at, 1, value);
    }
    return out;
}

bool is_refusal(const Error& error) {
    return has_code(error, cql::ErrorCode::bad_credentials) ||
           (error.code == Errc::server && error.detail >= static_cast<std::int32_t>(cql::ErrorCode::syntax_error));
}

bool had_no_effect(const Error& error) {
    const bool is_closed =
        has_code(error, cql::ErrorCode::overloaded) && error.what.contains("another state of Penumbra");
    return error.code == Errc::unavailable || is_refusal(error) || is_closed ||
           has_code(error, cql::ErrorCode::is_bootstrapping);
}

void Client::use(std::size_t contact_point) {
    if (std::exchange(current_, contact_point) != contact_point) disconnect();
}

Result<ResultSet> Client::execute(const Request& request) {
    auto first = attempt(request);
    if (first || !request.is_retried || had_no_effect(first.error())) return first;
    use((current_ + 1) % contact_points_.size());
    auto second = attempt(request);
    // The first attempt may have been applied, whatever the second one says.
    return second ? std::move(second) : std::move(first);
}

Result<ResultSet> Client::attempt(const Request& request) {
    // A driver notices a closed connection before it uses it, and a silent one by its heartbeats.
    const auto idle_for = elapsed() - std::exchange(last_used_, elapsed());
    pollfd closed{socket_, POLLIN, 0};
    if (socket_ >= 0 && (idle_for > kHeartbeat || ::poll(&closed, 1, 0) > 0)) disconnect();
    if (socket_ < 0) {
        TRY(connect());
    }
    auto result = send(request);
    if (!result && has_code(result.error(), cql::ErrorCode::unprepared)) {
        prepared_.erase(request.text);
        for (const auto& child : request.children) prepared_.erase(child.text);
        result = send(request);
    }
    if (result || !has_code(result.error(), cql::ErrorCode::is_bootstrapping)) return result;
    use((current_ + 1) % contact_points_.size());
    if (!has_old_password()) return result;
    // A proxy ends a connection whose password has changed, and the driver logs in again.
    disconnect();
    return attempt(request);
}

Status Client::connect() {
    Status connected = ok();
    for (std::size_t tried = 0; tried < contact_points_.size(); ++tried) {
        connected = connect_to(contact_points_[current_]);
        if (connected) return ok();
        disconnect();
        current_ = (current_ + 1) % contact_points_.size();
    }
    if (has_code(connected.error(), cql::ErrorCode::bad_credentials)) return connected;
    return fail(Errc::unavailable, "no connection: " + connected.error().what);
}

Status Client::connect_to(const Endpoint& endpoint) {
    socket_ = ::socket(AF_INET, SOCK_STREAM, 0);
    if (::connect(socket_, endpoint.raw(), endpoint.raw_size()) != 0) return fail(Errc::closed, "refused");
    if (login_) password_ = login_->password;
    Bytes startup;
    cql::StringPairs options{{"CQL_VERSION", "3.0.0"}};
    if (!driver_.empty()) options.emplace_back("DRIVER_NAME", driver_);
    cql::encode_startup(startup, {}, options);
    TRY(const auto answer, exchange(startup));
    if (!login_ || answer.header.opcode != cql::Opcode::authenticate) return cql::decode_ready(answer);
    const auto token = '\0' + login_->user + '\0' + login_->password;
    Bytes response;
    cql::encode_auth_response(response, {}, cql::CellView(bytes_of(token)));
    TRY(const auto verdict, exchange(response));
    if (verdict.header.opcode == cql::Opcode::error) return fail(result_of(verdict).error());
    TRY(cql::decode_auth_success(verdict));
    return ok();
}

void Client::disconnect() {
    if (socket_ >= 0) ::close(std::exchange(socket_, -1));
}

Result<const Client::Prepared*> Client::prepare(const std::string& text) {
    if (const auto known = prepared_.find(text); known != prepared_.end()) return &known->second;
    Bytes frame;
    cql::encode_prepare(frame, {}, text);
    const auto answer = exchange(frame);
    if (!answer) return fail(Errc::unavailable, "PREPARE: " + answer.error().what);
    const auto result = cql::decode_prepared(answer.value());
    const bool is_ended = !result && has_old_password() && has_code(result.error(), cql::ErrorCode::is_bootstrapping);
    if (!result && (is_ended || is_refusal(result.error()))) return fail(result.error());
    if (!result) return fail(Errc::unavailable, "PREPARE: " + result.error().what);
    auto& prepared = prepared_[text];
    prepared.id.assign(result.value().id.begin(), result.value().id.end());
    for (const auto& marker : result.value().metadata.columns) prepared.types.push_back(marker.type);
    return &prepared;
}

Result<const Client::Prepared*> Client::bind(const Request& request, std::vector<Bytes>& values) {
    if (!request.is_prepared) return static_cast<const Prepared*>(nullptr);
    TRY(const auto* const prepared, prepare(request.text));
    for (const auto& literal : request.values) {
        TRY(auto value, cql::from_literal(*prepared->types.at(values.size()), literal));
        values.push_back(std::move(value));
    }
    return prepared;
}

Status Client::encode_statement(Bytes& frame, const Request& request, cql::Parameters parameters) {
    std::vector<Bytes> values;
    TRY(const auto* const prepared, bind(request, values));
    if (!prepared) {
        cql::encode_query(frame, {}, request.inlined(), parameters);
        return ok();
    }
    const std::vector<cql::CellView> cells(values.begin(), values.end());
    parameters.values = cells;
    cql::encode_execute(frame, {}, prepared->id, {}, parameters);
    return ok();
}

Status Client::encode_batch(Bytes& frame, const Request& request, const cql::Parameters& parameters) {
    struct Child {
        std::string text;
        std::vector<Bytes> values;
        std::vector<cql::CellView> cells;
    };
    std::vector<Child> children(request.children.size());
    std::vector<cql::BatchStatement> statements;
    for (const auto& statement : request.children) {
        auto& child = children[statements.size()];
        TRY(const auto* const prepared, bind(statement, child.values));
        child.cells = {child.values.begin(), child.values.end()};
        if (!prepared) child.text = statement.inlined();
        statements.push_back({child.text, prepared ? BytesView(prepared->id) : BytesView(), child.cells});
    }
    const auto type = request.text.starts_with("BEGIN UNLOGGED") ? cql::BatchType::unlogged : cql::BatchType::logged;
    cql::encode_batch(frame, {}, type, statements, parameters);
    return ok();
}

Result<ResultSet> Client::send(const Request& request) {
    cql::Parameters parameters;
    parameters.consistency = request.consistency;
    parameters.page_size = request.page_size;
    parameters.timestamp = request.timestamp;
    if (request.paging_state) parameters.paging_state = *request.paging_state;
    Bytes frame;
    TRY(request.children.empty() ? encode_statement(frame, request, parameters)
                                 : encode_batch(frame, request, parameters));
    TRY(const auto answer, exchange(frame));
    return result_of(answer);
}

Result<cql::FrameView> Client::exchange(const Bytes& frame) {
    const auto lost = [this](Errc code, const char* what) {
        disconnect();
        return fail(code, what);
    };
    for (BytesView left = frame; !left.empty();) {
        const auto sent = ::send(socket_, left.data(), left.size(), MSG_NOSIGNAL);
        if (sent < 0) return lost(Errc::closed, "the connection was closed");
        left = left.subspan(static_cast<std::size_t>(sent));
    }
    received_.clear();
    while (cql::next_frame(received_, cql::Direction::response).verdict == cql::FrameVerdict::incomplete) {
        pollfd readable{socket_, POLLIN, 0};
        if (::poll(&readable, 1, static_cast<int>(Millis(kTimeout).count())) == 0)
            return lost(Errc::timeout, "no answer");
        std::array<Byte, 16384> buffer;
        const auto got = ::recv(socket_, buffer.data(), buffer.size(), 0);
        if (got <= 0) return lost(Errc::closed, "the connection was closed");
        received_.insert(received_.end(), buffer.begin(), buffer.begin() + got);
    }
    return cql::view_frame(received_, cql::Direction::response);
}

}  // namespace penumbra::sim::rounds
