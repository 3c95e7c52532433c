#include "cluster/refused_services.h"

#include <array>

#include <fnmatch.h>

namespace penumbra::cluster {

Status check_service(const std::string& sign) {
    struct Service {
        std::array<const char*, 3> signs;
        const char* refusal;
    };
    static constexpr std::array kServices{
        Service{{"cassandra.*-*-[0-9].amazonaws.com*", "Amazon Keyspaces", "system_schema_mcs"},
                "it is Amazon Keyspaces, which Penumbra does not support. A copy must read and keep the timestamp of "
                "each cell. Keyspaces shows timestamps only with an option on each table, and refuses those that are "
                "older than two days"},
        Service{{"*.cassandra.cosmos*.azure.*", "system_cosmos", "system_cosmos_internal"},
                "it is Azure Cosmos DB, which Penumbra does not support. A copy and a repair require the timestamp and "
                "TTL of each cell, and tombstones that last. Cosmos DB has them only for whole rows, and requires "
                "gc_grace_seconds = 0"},
    };
    for (const auto& service : kServices) {
        for (const auto* pattern : service.signs) {
            if (::fnmatch(pattern, sign.c_str(), 0) == 0) return fail(Errc::conflict, service.refusal);
        }
    }
    return ok();
}

}  // namespace penumbra::cluster
