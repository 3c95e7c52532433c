#include "admin/routes/access.h"

#include <utility>

#include <openssl/crypto.h>
#include <openssl/sha.h>

namespace penumbra::admin {

std::string_view to_string(Role role) {
    return role == Role::viewer ? "viewer" : "operator";
}

Access::Digest Access::digest_of(std::string_view token) {
    Digest digest;
    SHA256(reinterpret_cast<const unsigned char*>(token.data()), token.size(), digest.data());
    return digest;
}

void Access::add(Identity identity, std::string_view token) {
    known_.push_back({std::move(identity), digest_of(token)});
}

void Access::add_certificate(Identity identity, std::string common_name) {
    certificates_.emplace(std::move(common_name), std::move(identity));
}

std::optional<Identity> Access::identify(std::string_view authorization, const std::string& certificate) const {
    if (is_open()) return Identity{"", Role::operator_};
    if (authorization.empty()) {
        const auto known = certificates_.find(certificate);
        return known == certificates_.end() ? std::nullopt : std::optional(known->second);
    }
    constexpr std::string_view kScheme = "Bearer ";
    if (!authorization.starts_with(kScheme)) return std::nullopt;
    const auto asked = digest_of(authorization.substr(kScheme.size()));
    std::optional<Identity> found;
    for (const auto& known : known_) {
        if (CRYPTO_memcmp(asked.data(), known.digest.data(), asked.size()) == 0) found = known.identity;
    }
    return found;
}

}  // namespace penumbra::admin
