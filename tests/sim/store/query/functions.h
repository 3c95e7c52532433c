#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "cql/select/expression.h"
#include "sim/store/query/context.h"

/// The scalar functions of the server. Names are in lower case and have no underscores.
namespace penumbra::sim {

struct Signature {
    cql::TypeKind result = cql::TypeKind::custom;
    /// The types that its only argument may have. A literal or a marker gets the first. Empty: it has no argument.
    std::vector<cql::TypeKind> argument = {};
};

/// Nothing for a function that is not modelled, and for token(), toJson() and fromJson(), whose types vary.
std::optional<Signature> signature_of(std::string_view function);

Result<cql::Cell> call_function(std::string_view function, const cql::DataType& result,
                                const std::vector<cql::TypedCell>& arguments, const Context& context);

}  // namespace penumbra::sim
