#pragma once

#include <optional>
#include <span>
#include <vector>

#include "cql/select/memory_table.h"
#include "sim/store/query/term_compiler.h"

/// The relations of WHERE: what reads and writes have in common.
namespace penumbra::sim {

struct Relation {
    cql::Restriction::Subject subject = cql::Restriction::Subject::column;
    cql::Operator op = cql::Operator::eq;
    std::vector<std::size_t> columns = {};  ///< places in Table::columns
    /// A tuple if the subject is one. For IN, a list of such values.
    Expression value = {};
    std::optional<Expression> key = {};  ///< of `map[key] = value`

    bool is_exact() const { return op == cql::Operator::eq || op == cql::Operator::in; }
    /// Cassandra reads `IN (x)` as `= x`.
    bool is_real_in() const { return op == cql::Operator::in && value.operands.size() != 1; }
    bool is_lower_bound() const { return op == cql::Operator::gt || op == cql::Operator::ge; }
    bool is_upper_bound() const { return op == cql::Operator::lt || op == cql::Operator::le; }
    bool is_slice() const { return is_lower_bound() || is_upper_bound(); }
};

/// WHERE, by the kind of column. The first two are sorted by column.
struct Where {
    std::vector<Relation> partition;
    std::vector<Relation> clustering;
    std::vector<Relation> token;
    std::vector<Relation> others;

    /// Every column of the partition key has = or IN.
    bool names_partitions(const Table& table) const;
    /// The number of leading clustering columns that have = or IN.
    std::size_t exact_clustering(const Table& table) const;
    /// The clustering relations are = and IN on a prefix, and at most a slice of what follows it.
    bool is_clustering_range(const Table& table) const;
};

Result<Where> compile_where(std::span<const cql::Restriction> restrictions, TermCompiler& compiler);
/// The values after IN, as one list.
Result<Expression> compile_in_list(const cql::Term& term, const cql::TypePtr& element, std::string_view receiver,
                                   TermCompiler& compiler);

Result<std::vector<cql::Predicate>> bind_relations(std::span<const Relation> relations, const Scope& scope);

/// Every combination of the values of the leading predicates with = or IN, in the order of the values.
std::vector<std::vector<Bytes>> combinations(const Table& table, std::span<const cql::Predicate> predicates);
/// The partitions of a WHERE that names_partitions().
Result<std::vector<PartitionKey>> partition_keys(const Table& table, const Where& where, const Scope& scope);

}  // namespace penumbra::sim
