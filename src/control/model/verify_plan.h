#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "control/model/migration.h"
#include "sync/rows/treatment.h"

/// What the doubts of a migration mean for a verify. Pure.
namespace penumbra::control {

/// Who has asked for a repair, and for how much.
enum class RepairMandate : std::uint8_t {
    automatic,      ///< only where an event explains the difference
    keep_newer,     ///< `verify --repair`
    discard_newer,  ///< `verify --discard-newer`: the operator has chosen the primary's values
};

/// The most that any background work may do with a partition. See sync::LossGuard.
sync::Treatment limit_of(const Doubts& doubts, const sync::Extent::TableName& table, cql::Token token);

sync::Treatment treatment_of(const SyncRecord& record, RepairMandate mandate, const sync::Extent::TableName& table,
                             cql::Token token);

/// The most that a verify may do with any partition. It protects what a client has written directly to the shadow.
sync::Treatment limit_for_clients(const Migration& migration, RepairMandate mandate);

/// Whether an automatic repair may change any row.
bool has_repairable_rows(const Doubts& doubts);

/// How much a verify of the doubts reads.
struct DoubtSize {
    bool is_everything = false;
    std::size_t tables = 0;        ///< 0 if it is everything
    std::string first_table = {};  ///< keyspace.table
    std::uint64_t partitions = 0;  ///< that are in doubt singly, outside the ranges
    double ring_share = 0;         ///< the widest of any table
    /// Both go by the last full verify, and are empty without one.
    std::optional<double> rows = std::nullopt;
    std::optional<double> seconds = std::nullopt;
};
DoubtSize size_of_doubts(const SyncRecord& record);

/// "every row", "12 partitions of shop.orders", "1.5 % of the ring in 3 tables".
std::string to_text(const DoubtSize& size);

}  // namespace penumbra::control
