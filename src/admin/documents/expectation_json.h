#pragma once

#include <boost/json/object.hpp>

#include "admin/documents/json.h"
#include "control/model/expectation.h"

/// The member "expect". A dry run has it, and the command that an operator then confirms sends it back.
namespace penumbra::admin {

boost::json::object expectation_json(const control::Situations& situations);
Result<control::Expectation> parse_expectation(Body& body);

}  // namespace penumbra::admin
