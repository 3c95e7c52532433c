#include "control/store/etcd_keys.h"

#include <fmt/format.h>

namespace penumbra::control {

std::string EtcdKeys::key(std::string_view below) const {
    return fmt::format("/penumbra/{}/{}", options_.name, below);
}

Status EtcdKeys::connect() {
    TRY(auto addresses, etcd::look_up(options_));
    client_.set_addresses(std::move(addresses));
    return ok();
}

Result<EtcdKeys::Ownership> EtcdKeys::ownership() {
    // One range covers both keys. A full etcd would refuse a transaction of two reads.
    TRY(const auto found, client_.scan({key("head"), key("owner") + '\0'}));
    Ownership seen{{key("owner"), {}}, {key("head"), {}}, found.revision};
    for (const auto& entry : found.entries) {
        if (entry.key == seen.owner.key) seen.owner = entry;
        if (entry.key == seen.head.key) seen.head = entry;
    }
    return seen;
}

Result<etcd::ScanResult> EtcdKeys::scan(KeyRange range, etcd::Revision revision, etcd::Revision modified_since,
                                        bool keys_only) {
    const auto root = key("rows/");
    const auto page_timeout = 10 * options_.timeout;  // a page can have many megabytes
    TRY(auto found, client_.scan({root + std::string(range.from), root + std::string(range.to), revision,
                                  modified_since, keys_only, page_timeout}));
    for (auto& entry : found.entries) entry.key.erase(0, root.size());
    return found;
}

Result<Rows> EtcdKeys::rows(KeyRange range, etcd::Revision revision) {
    TRY(auto found, scan(range, revision));
    Rows all;
    for (auto& entry : found.entries) all.emplace_hint(all.end(), std::move(entry.key), std::move(entry.value));
    return all;
}

Result<Rows> EtcdKeys::rows_below(std::string_view prefix, etcd::Revision revision) {
    const std::string end = prefix.empty() ? "\xff" : etcd::prefix_end(std::string(prefix));
    return rows({prefix, end}, revision);
}

Result<Rows> EtcdKeys::routing_rows(etcd::Revision revision) {
    Rows all;
    for (const auto& range : kRoutingRanges) {
        TRY(auto part, rows(range, revision));
        all.merge(part);
    }
    return all;
}

}  // namespace penumbra::control
