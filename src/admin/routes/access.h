#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace penumbra::admin {

/// A viewer may ask for everything and change nothing. Values of rows are masked for it.
enum class Role : std::uint8_t { viewer, operator_ };
std::string_view to_string(Role role);

struct Identity {
    std::string name;  ///< for logs
    Role role = Role::viewer;
};

/// Which bearer tokens and client certificates the admin API takes. Without any, each caller is an operator,
/// and the Guard admits only local users. Immutable.
class Access {
  public:
    Access() = default;

    void add(Identity identity, std::string_view token);
    /// `common_name`: of certificates that one of our CAs has signed.
    void add_certificate(Identity identity, std::string common_name);
    bool is_open() const { return known_.empty() && !knows_certificates(); }
    bool knows_certificates() const { return !certificates_.empty(); }
    /// Of an Authorization header; without one, of the common name of the certificate that the client has shown. Takes
    /// as long for a wrong token as for a right one.
    std::optional<Identity> identify(std::string_view authorization, const std::string& certificate) const;

  private:
    using Digest = std::array<unsigned char, 32>;
    static Digest digest_of(std::string_view token);
    struct Known {
        Identity identity;
        Digest digest;
    };
    std::vector<Known> known_;
    std::map<std::string, Identity> certificates_;  ///< by their common names
};

}  // namespace penumbra::admin
