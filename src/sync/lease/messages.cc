#include "sync/lease/messages.h"

#include "cql/protocol/md5.h"

namespace penumbra::sync {

Bytes digest_of(const TableShape& shape) {
    std::string types;
    for (const auto& column : shape.columns()) types += cql::to_cql(*column.type) + ",";
    const auto digest =
        cql::md5({cql::to_string(shape.table().id), shape.select_partition(ElementTimes::shown), types});
    return {digest.begin(), digest.end()};
}

}  // namespace penumbra::sync
