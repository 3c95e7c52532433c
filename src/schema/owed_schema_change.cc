#include "schema/owed_schema_change.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/enum_names.h"
#include "cql/ddl/effect.h"
#include "cql/language/parser.h"

namespace penumbra::schema {

using State = OwedSchemaChange::State;

bool OwedSchemaChange::is_unconfirmed_drop() const {
    if (state != State::asked || other_table.is_nil()) return false;
    const auto parsed = cql::parse(statement);
    return parsed.schema && parsed.schema->object == cql::SchemaStatement::Object::table &&
           cql::ddl::removes_data(parsed);
}

bool has_role_change(std::span<const OwedSchemaChange> changes, routing::Side to) {
    return std::ranges::any_of(changes, [to](const auto& one) { return one.to == to && one.is_role_change(); });
}

ENUM_NAMES(State, asked, owed, refused);
std::string_view to_string(State state) {
    return enum_name(state, "?");
}

Result<State> parse_owed_state(std::string_view text) {
    if (const auto state = parse_enum<State>(text)) return *state;
    return fail(Errc::corrupt, fmt::format("'{}' is not a valid state of a pending schema change", text));
}

}  // namespace penumbra::schema
