#include "proxy/plan/shape_hash.h"

#include <functional>

namespace penumbra::proxy {

namespace {

class ShapeHasher {
  public:
    std::uint64_t value() const { return hash_; }

    template <class... Numbers>
    void numbers(Numbers... values) {
        ((hash_ = (hash_ ^ (hash_ >> 29) ^ static_cast<std::uint64_t>(values)) * 0x9E3779B97F4A7C15ULL + 1), ...);
    }
    void name(std::string_view text) { numbers(text.empty() ? 0 : std::hash<std::string_view>()(text)); }

    /// Values add nothing, so a list of them has one shape at any length.
    void term(const cql::Term& one) {
        if (!one || one.is_constant() || one.is_marker()) return;
        using Kind = cql::TermKind;
        const bool is_value = one.kind >= Kind::list && one.kind <= Kind::in_values;
        if (!is_value) {
            numbers(one.kind);
            if (!one.is(Kind::other)) name(one.text);
        }
        for (const auto& element : one.elements) term(element);
    }
    void restriction(const cql::Restriction& one) {
        numbers(one.subject, one.op, one.columns.size());
        name(one.column);
        term(one.value);
    }

  private:
    std::uint64_t hash_ = 0;
};

}  // namespace

std::uint64_t shape_hash(const cql::Statement& statement, std::string_view keyspace) {
    ShapeHasher hash;
    hash.name(keyspace);
    hash.name(statement.table.name);
    hash.numbers(statement.kind, statement.complete, statement.condition, statement.select_json, statement.distinct,
                 statement.allow_filtering, statement.bypass_cache, statement.mutation_fragments);
    for (const auto* clause : {&statement.with.timestamp, &statement.with.ttl, &statement.with.timeout, &statement.json,
                               &statement.limit, &statement.per_partition_limit})
        hash.numbers(static_cast<bool>(*clause));
    for (const auto& selector : statement.selectors) {
        hash.term(selector.expression);
        // The other server may reserve the word.
        if (!selector.alias.empty()) hash.name(selector.alias);
    }
    for (const auto& one : statement.where) hash.restriction(one);
    for (const auto& one : statement.conditions) hash.restriction(one);
    for (const auto& one : statement.assignments) {
        hash.numbers(one.kind);
        hash.name(one.column);
        hash.term(one.value);
    }
    for (const auto& one : statement.deletions) {
        hash.numbers(one.kind);
        hash.name(one.column);
    }
    for (const auto& one : statement.group_by) hash.term(one);
    for (const auto& one : statement.order_by) {
        hash.numbers(one.direction);
        hash.name(one.column);
    }
    return hash.value();
}

}  // namespace penumbra::proxy
