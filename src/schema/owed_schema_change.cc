#include "schema/owed_schema_change.h"

#include <fmt/format.h>

namespace penumbra::schema {

using State = OwedSchemaChange::State;

std::string_view to_string(State state) {
    switch (state) {
        case State::asked:
            return "asked";
        case State::owed:
            return "owed";
        case State::refused:
            return "refused";
    }
    return "?";
}

Result<State> parse_owed_state(std::string_view text) {
    for (const auto state : {State::asked, State::owed, State::refused}) {
        if (to_string(state) == text) return state;
    }
    return fail(Errc::corrupt, fmt::format("'{}' is not a valid state of a pending schema change", text));
}

}  // namespace penumbra::schema
