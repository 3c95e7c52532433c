#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace penumbra::sync {

/// How a scan finds the rows of a small scope in a table that it shares.
enum class ReadMethod : std::uint8_t {
    keys,    ///< list all partition keys, then read the scope's partitions
    filter,  ///< read token ranges, and let the server drop the other tenants' partitions
    full,    ///< read token ranges with the rows of all tenants
};

/// Chooses the ReadMethod of one table by the time that its requests take for the same share of the ring. Pure.
///
/// A scan begins with keys. Each other method gets a small probe, and a larger one if it may win. The method in use is
/// measured again by every split, so the scan leaves it when it gets slower.
class MethodChooser {
  public:
    /// A page of keys. It takes no time if another scan has read it.
    void record_listing(double ring_share, Nanos took) { listing_.add(ring_share, took); }
    void record(ReadMethod method, double ring_share, Nanos took);
    void rule_out(ReadMethod method) { of(method).stage = Stage::ruled_out; }
    ReadMethod best() const;

    struct Probe {
        ReadMethod method = ReadMethod::keys;
        double partitions = 0;  ///< of all tenants
    };
    /// The caller must read it, and call record_probe().
    std::optional<Probe> start_probe();
    void record_probe(ReadMethod method, double ring_share, Nanos took);
    bool is_probing() const;

  private:
    /// A moving average of seconds for the whole ring.
    struct Cost {
        double seconds = 0;
        double share = 0;
        void add(double ring_share, Nanos took);
        double value() const { return share > 0 ? seconds / share : 0; }
    };
    enum class Stage : std::uint8_t { untried, promising, measured, ruled_out };
    struct Method {
        Cost cost = {};
        Stage stage = Stage::untried;
        bool is_probing = false;
    };

    Method& of(ReadMethod method) { return methods_[static_cast<std::size_t>(method)]; }
    const Method& of(ReadMethod method) const { return methods_[static_cast<std::size_t>(method)]; }
    double weighted_cost(ReadMethod method) const;

    Cost listing_;
    std::array<Method, 3> methods_{Method{.stage = Stage::measured}, Method{}, Method{}};
};

}  // namespace penumbra::sync
