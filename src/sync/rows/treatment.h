#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "sync/rows/extent.h"

namespace penumbra::sync {

/// What background work may do with a partition that differs. Each value allows more than the one before.
enum class Treatment : std::uint8_t {
    protect,    ///< The primary may have lost writes, so the shadow is not changed and is not blamed.
    report,     ///< The shadow is not changed.
    add,        ///< Each cluster may lack writes. The shadow gets what it lacks, and keeps its values and tombstones.
    repair,     ///< The shadow is repaired, unless it has a newer value. See WorkOptions::newer_since.
    overwrite,  ///< The shadow is repaired, whatever it has.
};

using TreatmentOf = std::function<Treatment(const Extent::TableName&, cql::Token)>;

/// How far the clusters differ in a row. Each value includes the ones before.
enum class Drift : std::uint8_t {
    none,
    form,           ///< in timestamps, expiries or the order of a list
    shadow_lacks,   ///< as if the shadow lacked writes that remove nothing
    shadow_behind,  ///< as if it lacked any writes
    either_behind,  ///< The shadow may also have a later value.
    counter_ahead,  ///< The shadow has a higher counter. It gets an update only after the primary has confirmed it.
};

/// A bit for each column. Columns may share one.
using ColumnSet = std::uint64_t;
constexpr ColumnSet kAllColumns = ~ColumnSet{0};

/// The journal stores it, so it is the same in every release.
constexpr ColumnSet column_bit(std::string_view name) {
    std::uint32_t hash = 2166136261U;  // FNV-1a
    for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 16777619U;
    return ColumnSet{1} << (hash % 61);
}

}  // namespace penumbra::sync
