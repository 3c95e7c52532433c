#include "proxy/client/login_checks.h"

#include <fmt/format.h>

#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

std::string anonymous_refusal(const ShardServices& shard, const ClientIdentity& client, routing::Side side) {
    if (client.login(side, Role::primary) || !shard.context().cluster(side).authenticator()) return {};
    return fmt::format("this statement requires a login on the {} cluster, and this client has none. Run it there",
                       routing::to_string(side));
}

}  // namespace penumbra::proxy
