#include "sync/pending/owed_ttl.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <vector>

#include "base/inject.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/types/scalars.h"
#include "cql/types/text.h"
#include "sync/pending/owed_edit.h"

namespace penumbra::sync {

namespace {

/// True if the tables of the statement are known, had no default TTL, and have none on the cluster.
bool has_no_default_ttl(const OwedStatement& statement, const cql::Schema* schema, SchemaState state) {
    if (schema == nullptr || state == SchemaState::changing || statement.rows.empty()) return false;
    return std::ranges::all_of(statement.rows, [&](const OwedResync& rows) {
        const auto* table = schema->table(rows.keyspace, rows.table);
        return table != nullptr && table->default_ttl == 0 &&
               statement.default_ttls.of(rows.keyspace, rows.table).value_or(0) == 0;
    });
}

bool may_name_ttl(std::string_view text) {
    const auto lowercase = [](char c) { return cql::lowercase_of(c); };
    return !std::ranges::search(text, std::string_view("ttl"), {}, lowercase).empty();
}

class TtlEdit : public OwedEdit {
  public:
    TtlEdit(const cql::FrameView& frame, Seconds elapsed, const OwedStatement& statement, const cql::Schema* schema,
            SchemaState state)
        : OwedEdit(frame),
          elapsed_(elapsed.count()),
          defaults_(statement.default_ttls),
          schema_(schema),
          state_(state),
          has_no_default_(has_no_default_ttl(statement, schema, state)) {}

    /// Bound TTLs are changed in the frame.
    std::optional<std::string> apply(std::string_view text, std::string_view keyspace, const cql::ValuesView& values,
                                     const cql::ParametersView&) override {
        if (has_no_default_ && !may_name_ttl(text)) return std::nullopt;  // spares most writes the parser
        const auto statement = cql::parse(text);
        if (!statement.complete) return std::nullopt;
        std::vector<std::string> with;  // keeps what `replacements` look at
        std::vector<cql::Replacement> replacements;
        with.reserve(statement.parts().size());
        for (const auto& part : statement.parts()) {
            if (part.kind != cql::StatementKind::insert && part.kind != cql::StatementKind::update) continue;
            const auto& ttl = part.with.ttl;
            if (ttl.is_marker()) {
                bound(ttl, values, part, keyspace);
            } else if (ttl.is(cql::TermKind::integer)) {
                std::int32_t given = 0;
                std::from_chars(ttl.text.data(), ttl.text.data() + ttl.text.size(), given);
                if (given <= 0) continue;  // 0 is "for ever", whatever the table says
                const auto rest = left(given);
                if (rest == given) continue;
                with.push_back(std::to_string(rest));
                replacements.push_back({ttl.range, with.back()});
            } else if (!ttl) {
                const auto replacement = in_place_of_default(part, keyspace);
                if (!replacement) continue;
                const auto& other = part.with.timestamp ? part.with.timestamp : part.with.timeout;
                const bool at_end = part.kind == cql::StatementKind::insert;
                const auto at = other ? other.range.end : (at_end ? part.range.end : part.table.range.end);
                with.push_back((other ? " AND TTL " : " USING TTL ") + std::to_string(*replacement));
                replacements.push_back({{at, at}, with.back()});
            }
        }
        if (replacements.empty()) return std::nullopt;
        return cql::replace(text, replacements);
    }

    TtlState ttls() const { return ttls_; }

  private:
    std::int32_t left(std::int64_t given) {
        ttls_ = std::max(ttls_, given <= elapsed_ ? TtlState::ended : TtlState::running);
        return static_cast<std::int32_t>(std::max<std::int64_t>(1, given - elapsed_));
    }

    /// Nothing if the cluster's own default is sure to give the right result.
    std::optional<std::int32_t> in_place_of_default(const cql::Statement& part, std::string_view keyspace) {
        if (part.table.qualified()) keyspace = part.table.keyspace;
        const auto* table = schema_ ? schema_->table(keyspace, part.table.name) : nullptr;
        const auto present = table ? table->default_ttl : 0;
        const auto stored = defaults_.of(keyspace, part.table.name);
        if (const auto given = stored.value_or(present); given > 0) return left(given);
        const bool may_have_default = present > 0 || table == nullptr || state_ == SchemaState::changing;
        return stored && may_have_default ? std::optional(0) : std::nullopt;
    }

    void bound(const cql::Term& ttl, const cql::ValuesView& values, const cql::Statement& part,
               std::string_view keyspace) {
        if (const auto unset = unset_value(ttl, values)) {
            if (const auto replacement = in_place_of_default(part, keyspace))
                replace_unset(*unset, cql::encode_int(*replacement));
            return;
        }
        const auto bytes = bound_value(ttl, values);
        if (!bytes) return;
        const auto given = cql::decode_int(*bytes);
        if (!given || given.value() <= 0) return;
        replace_bound(*bytes, cql::encode_int(left(given.value())));
    }

    std::int64_t elapsed_;
    const DefaultTtls& defaults_;
    const cql::Schema* schema_;
    SchemaState state_;
    bool has_no_default_;
    TtlState ttls_ = TtlState::none;
};

}  // namespace

Result<OwedStatement> with_ttl_left(OwedStatement statement, Seconds elapsed, const cql::Schema* schema, TtlState* ttls,
                                    SchemaState state) {
    if (INJECT("sync.take_present_default_ttl")) statement.default_ttls = {};
    TRY(const auto frame, cql::view_frame(statement.frame, cql::Direction::request));
    TtlEdit change(frame, elapsed, statement, schema, state);
    TRY(edit_owed(frame, change, statement));
    if (ttls) *ttls = change.ttls();
    return statement;
}

}  // namespace penumbra::sync
