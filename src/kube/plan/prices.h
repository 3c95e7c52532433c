#pragma once

#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "kube/model/cloud.h"
#include "kube/plan/range.h"

namespace penumbra::kube {

/// A kind of machine and what it costs.
struct InstanceType {
    std::string name;
    std::int64_t vcpu = 0;
    double cores = 0;  ///< physical; 0: not said, and two vCPUs each are assumed
    double memory_gib = 0;
    double disk_gb = 0;              ///< local NVMe, decimal gigabytes as they are sold; 0: network disks only
    double on_demand = 0;            ///< per hour, in the file's currency
    std::optional<double> reserved;  ///< per hour, for a year's commitment
    std::string reserved_confidence;
    bool recommended = false;  ///< in ScyllaDB's list of instance types

    double cores_per_vcpu() const { return cores > 0 && vcpu > 0 ? cores / static_cast<double>(vcpu) : 0.5; }
    /// What its name starts with: sizes of a family differ by a factor alone.
    std::string family() const;

    // What a ScyllaDB pod gets of it on Kubernetes.
    std::int64_t scylla_vcpu() const;  ///< two stay with the worker
    double scylla_memory_gib() const;  ///< a fifth, at most 16 GiB, stays with the worker
    double scylla_disk_gib() const;    ///< what XFS on the array leaves
};

/// One price file: dated, with its sources. The user can replace it whole.
struct Prices {
    std::string file;
    std::string date;
    std::string region;
    std::string currency;
    std::vector<std::string> sources;
    std::vector<InstanceType> instances;
    double hours_per_year = 8760;
    double volume_gb_month = 0;           ///< network volume
    std::optional<double> cross_zone_gb;  ///< traffic between zones, both directions together
    double licence_free_vcpu = 0;
    double licence_free_disk_tb = 0;
    std::string licence_source;

    const InstanceType* find(std::string_view name) const;
    std::string names() const;
    /// Whole months from the file's date to `today` (both YYYY-MM-DD, the day may be missing); nothing when the date
    /// cannot be read.
    std::optional<int> age_in_months(std::string_view today) const;
};

/// Reads `path`, or the file for `cloud` that was built in when it is empty.
Result<Prices> load_prices(const std::string& path, Cloud cloud, std::istream& in);
Result<Prices> parse_prices(const std::string& name, const std::string& text);

/// A file of deploy/prices/ as it was at build time.
struct BuiltinPrices {
    std::string_view name;
    std::string_view text;
};
const BuiltinPrices& builtin_prices(Cloud cloud = Cloud::aws);

}  // namespace penumbra::kube
