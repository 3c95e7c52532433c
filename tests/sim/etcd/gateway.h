#pragma once

#include <string>
#include <string_view>

#include "sim/etcd/store.h"

namespace penumbra::sim {

struct EtcdAnswer {
    unsigned status = 200;  ///< of HTTP
    std::string body;
};

/// Applies one request of the JSON gateway of etcd 3.4, such as "/v3/kv/txn". Throws std::invalid_argument for a path
/// or a member that the simulation does not support, so that a new use of etcd cannot pass untested.
EtcdAnswer answer_etcd_request(EtcdStore& store, std::string_view path, std::string_view body, SteadyTime now);

/// The answer of an etcd that cannot serve requests now.
EtcdAnswer etcd_unavailable(std::string_view reason);

}  // namespace penumbra::sim
