#pragma once

#include <filesystem>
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
                  "Whether connections to the " + cluster + " use TLS; by itself once one of the next is set.", false),
          ca(registry, name + ".ca",
             "PEM file of the CAs that sign the nodes' certificates; without one, those that the system trusts.", ""),
          verify(registry, name + ".verify",
                 "full: the CA and the name; ca: the CA alone; none: anybody may pretend to be a node.", "full",
                 {.choices = {"full", "ca", "none"}}),
          server_name(registry, name + ".server-name",
                      "Name that every node's certificate has; else the contact point's, or the node's address.", ""),
          certificate(registry, name + ".cert", "PEM file of our own certificate, for nodes that ask for one.", ""),
          key(registry, name + ".key", "PEM file of its key, without a passphrase.", ""),
          minimum(registry, name + ".minimum", "Oldest version of TLS that is spoken.", "1.2",
                  {.choices = {"1.2", "1.3"}}) {}
    config::Setting<bool> enabled;
    config::Setting<std::filesystem::path> ca;
    config::Setting<std::string> verify, server_name;
    config::Setting<std::filesystem::path> certificate, key;
    config::Setting<std::string> minimum;
};

/// The oldest version that a setting allows.
TlsVersion tls_version(const std::string& text);

/// Null when none of its settings asks for TLS. `name`: theirs, without what follows the dot.
Result<TlsContextPtr> make_client_tls(const ClientTls& settings, const char* name);

}  // namespace penumbra::app
