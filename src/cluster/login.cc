#include "cluster/login.h"

#include <algorithm>
#include <array>

#include "cluster/pool.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

bool refuses_password(BytesView response) {
    const auto frame = cql::view_frame(response, cql::Direction::response);
    if (!frame || frame.value().header.opcode != cql::Opcode::error) return false;
    const auto error = cql::decode_error(frame.value());
    if (!error || error.value().code != cql::ErrorCode::bad_credentials) return false;
    constexpr std::array kFailures{"Unable to perform authentication", "Error during authentication",
                                   "consistency level", "timed out"};
    return std::ranges::none_of(
        kFailures, [&](const char* words) { return error.value().message.find(words) != std::string::npos; });
}

std::string plain_user(BytesView token) {
    // RFC 4616: [authzid] NUL authcid NUL passwd.
    const auto text = text_of(token);
    const auto first = text.find('\0');
    if (first == std::string_view::npos) return "";
    const auto second = text.find('\0', first + 1);
    if (second == std::string_view::npos) return "";
    return std::string(text.substr(first + 1, second - first - 1));
}

LoginAttempt::LoginAttempt(Pool& pool, std::unique_ptr<Connection> connection)
    : pool_(pool), connection_(std::move(connection)) {
    pool_.attempts().push_back(*this);
}

LoginAttempt::~LoginAttempt() {
    if (connection_) Shard::here().dispose(std::move(connection_));
}

Task<Result<Bytes>> LoginAttempt::answer(Bytes token, Deadline by) {
    if (!connection_) co_return fail(Errc::conflict, "this login has ended");
    CO_TRY(connection_->check_takes_passwords());
    if (login_.user.empty()) login_.user = plain_user(token);
    login_.tokens.push_back(token);
    AWAIT_VALUE(auto answer, connection_->authenticate(std::move(token), by));
    CO_TRY(const auto frame, cql::view_frame(answer, cql::Direction::response));
    if (frame.header.opcode == cql::Opcode::auth_success) {
        AWAIT_OK(connection_->check_membership(by));
        accepted_ = true;
    }
    co_return std::move(answer);
}

void LoginAttempt::disconnect(const Endpoint* from, const Error& why) {
    if (connection_ && (!from || connection_->node() == *from)) connection_->close(why);
}

LoginPtr LoginAttempt::finish() {
    if (!accepted_ || !connection_) return nullptr;
    auto login = std::make_shared<const Login>(std::move(login_));
    pool_.adopt(login, std::move(connection_));
    return login;
}

}  // namespace penumbra::cluster
