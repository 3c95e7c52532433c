#pragma once

#include <string_view>

#include <boost/json/fwd.hpp>

#include "admin/http.h"
#include "control/coordinator.h"

/// What an answer says that is an error: the members of RFC 9457, and `error` as the API has always had it.
namespace penumbra::admin {

/// The status that docs/admin-api.md gives to a code.
unsigned status_of(Errc code);

/// `remedy`: what to do about it; empty: what helps with errors of this code. `status` 0: that of the code.
HttpResponse error_response(const Error& error, std::string_view remedy = {}, unsigned status = 0);
/// The same with `members` beside it.
HttpResponse error_response(const Error& error, std::string_view remedy, unsigned status, boost::json::object members);

/// For a request that was refused: where to look, by the kind of thing that its path names. Empty: no such place.
std::string_view remedy_of(Errc code, const std::vector<std::string>& path);
/// For a change of phase: the command that opens its first closed gate. Empty where no gate is closed.
std::string remedy_of(const control::ChangeReport& report);

}  // namespace penumbra::admin
