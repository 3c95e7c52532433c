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

bool has_code(const Error& error, cql::ErrorCode code) {
    return error.code == Errc::server && error.detail == static_cast<std::int32_t>(code);
}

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
    return error.code == Errc::server && error.detail >= static_cast<std::int32_t>(cql::ErrorCode::syntax_error);
}

bool had_no_effect(const Error& error) {
    return error.code == Errc::unavailable || is_refusal(error) || has_code(error, cql::ErrorCode::is_bootstrapping);
}

void Client::use(std::size_t contact_point) {
    if (std::exchange(current_, contact_point) != contact_point) disconnect();
}

Result<ResultSet> Client::execute(const Request& request) {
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
        result = send(request);
    }
    if (!result && has_code(result.error(), cql::ErrorCode::is_bootstrapping))
        use((current_ + 1) % contact_points_.size());
    return result;
}

Status Client::connect() {
    Status connected = ok();
    for (std::size_t tried = 0; tried < contact_points_.size(); ++tried) {
        connected = connect_to(contact_points_[current_]);
        if (connected) return ok();
        disconnect();
        current_ = (current_ + 1) % contact_points_.size();
    }
    return fail(Errc::unavailable, "no connection: " + connected.error().what);
}

Status Client::connect_to(const Endpoint& endpoint) {
    socket_ = ::socket(AF_INET, SOCK_STREAM, 0);
    if (::connect(socket_, endpoint.raw(), endpoint.raw_size()) != 0) return fail(Errc::closed, "refused");
    Bytes startup;
    cql::encode_startup(startup, {}, {{"CQL_VERSION", "3.0.0"}});
    TRY(const auto answer, exchange(startup));
    return cql::decode_ready(answer);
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
    if (!result && is_refusal(result.error())) return fail(result.error());
    if (!result) return fail(Errc::unavailable, "PREPARE: " + result.error().what);
    auto& prepared = prepared_[text];
    prepared.id.assign(result.value().id.begin(), result.value().id.end());
    for (const auto& marker : result.value().metadata.columns) prepared.types.push_back(marker.type);
    return &prepared;
}

Result<ResultSet> Client::send(const Request& request) {
    cql::Parameters parameters;
    parameters.consistency = cql::Consistency::local_quorum;
    parameters.page_size = request.page_size;
    parameters.timestamp = request.timestamp;
    if (request.paging_state) parameters.paging_state = *request.paging_state;
    Bytes frame;
    if (request.is_prepared) {
        TRY(const auto* const prepared, prepare(request.text));
        std::vector<Bytes> values;
        for (const auto& literal : request.values) {
            TRY(auto value, cql::from_literal(*prepared->types.at(values.size()), literal));
            values.push_back(std::move(value));
        }
        const std::vector<cql::CellView> cells(values.begin(), values.end());
        parameters.values = cells;
        cql::encode_execute(frame, {}, prepared->id, {}, parameters);
    } else {
        cql::encode_query(frame, {}, request.inlined(), parameters);
    }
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
