#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "cql/language/statement.h"
#include "cql/protocol/frame.h"
#include "cql/protocol/wire_types.h"
#include "cql/schema/schema.h"
#include "proxy/stats/not_compared.h"

// Which reads two clusters can answer equally, and whether they did. Pure.
namespace penumbra::proxy {

/// What is known of a read before it has run.
struct ReadAsked {
    const cql::Statement& statement;
    const cql::Table* table = nullptr;  ///< null where it is not known
    bool is_system = false;             ///< its table is a system keyspace's
    bool one_partition = false;         ///< it names the whole partition key
    cql::Consistency consistency = cql::Consistency::local_quorum;
    bool traced = false;
    bool later_page = false;
};
/// Nothing: two clusters with the same rows give the same answer.
std::optional<NotCompared> why_not_compared(const ReadAsked& asked);

/// Whether the rows of an answer have an order that both clusters keep.
enum class RowOrder : std::uint8_t {
    shared,  ///< of one partition: clustering order
    none,    ///< of several: each cluster has its own
};

enum class Likeness : std::uint8_t {
    equal,
    different,
    unknown,  ///< no answer with rows, or of two pages of rows without a common order
};
/// Compares values as servers mean them. Pages may end anywhere: what both have is compared then. One of the two has to
/// come with its metadata.
Likeness compare_answers(const cql::FrameView& one, const cql::FrameView& other, RowOrder order);

/// Partition keys of rows that one of two whole answers has and the other has not, at most so many. None where the
/// answers do not show the whole key by the names of its columns.
std::vector<Bytes> partitions_that_differ(const cql::FrameView& one, const cql::FrameView& other,
                                          const cql::Table& table, std::size_t most);

}  // namespace penumbra::proxy
