#include "proxy/client/password_hash.h"

#include <memory>
#include <string_view>

#include <crypt.h>

namespace penumbra::proxy {

namespace {

/// A user can choose its own hash, and with it the cost.
bool is_affordable(std::string_view hash) {
    if (hash.starts_with("$1$") || hash.starts_with("$5$") || hash.starts_with("$6$")) return !hash.contains("rounds=");
    const bool is_bcrypt = hash.starts_with("$2a$") || hash.starts_with("$2b$") || hash.starts_with("$2y$");
    return is_bcrypt && hash.substr(4, 2) <= "14";
}

}  // namespace

std::optional<bool> has_password(const cluster::Login& login, const std::string& salted_hash) {
    if (!is_affordable(salted_hash)) return std::nullopt;
    // A token of SASL PLAIN ends with NUL and the password.
    const auto token = text_of(login.tokens.front());
    const std::string password(token.substr(token.rfind('\0') + 1));
    const auto scratch = std::make_unique<crypt_data>();
    const char* hash = crypt_rn(password.c_str(), salted_hash.c_str(), scratch.get(), sizeof(crypt_data));
    if (hash == nullptr) return std::nullopt;
    return salted_hash == hash;
}

}  // namespace penumbra::proxy
