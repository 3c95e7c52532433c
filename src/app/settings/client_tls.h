#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "base/result.h"
#include "config/registry.h"
#include "config/setting.h"
#include "runtime/tls_context.h"

namespace penumbra::app {

/// TLS towards a cluster, or towards other servers; on as soon as one of its settings is given.
struct ClientTls {
    ClientTls(config::Registry& registry, const std::string& name, const std::string& cluster)
        : enabled(registry, name + ".enabled",
                  "Whether connections to the " + cluster +
                      " use TLS. Setting ca, verify, server-name, cert or key "
                      "also turns it on.",
                  false),
          ca(registry, name + ".ca", "PEM file of the CAs that sign the nodes' certificates. Empty: the system's CAs.",
             ""),
          verify(registry, name + ".verify",
                 "full: check the CA and the hostname. ca: check only the CA. none: accept any certificate.", "full",
                 {.choices = {"full", "ca", "none"}}),
          server_name(registry, name + ".server-name",
                      "Name to expect in every node's certificate. Empty: the contact point's name, or the node's "
                      "address.",
                      ""),
          certificate(registry, name + ".cert",
                      "PEM file of Penumbra's client certificate, for nodes that require "
                      "one.",
                      ""),
          key(registry, name + ".key", "PEM file of its key, without a passphrase.", ""),
          minimum(registry, name + ".minimum", "Minimum TLS version.", "1.2", {.choices = {"1.2", "1.3"}}) {}

    bool is_on() const {
        return enabled() || !ca().empty() || !certificate().empty() || !key().empty() || !server_name().empty() ||
               verify() != "full";
    }

    config::Setting<bool> enabled;
    config::Setting<std::filesystem::path> ca;
    config::Setting<std::string> verify, server_name;
    config::Setting<std::filesystem::path> certificate, key;
    config::Setting<std::string> minimum;
};

/// The oldest version that a setting allows.
TlsVersion tls_version(const std::string& text);

/// Null when none of its settings asks for TLS. `name`: theirs, without what follows the dot.
Result<TlsContextPtr> make_client_tls(const ClientTls& settings, const char* name,
                                      const std::optional<std::filesystem::path>& bundle = std::nullopt);

}  // namespace penumbra::app
