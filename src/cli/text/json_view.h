#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <boost/json.hpp>

/// Reads a server's answer without trusting its shape: what is missing or of another kind is a dash, zero or empty.
/// `at` is a path such as "copy/state"; empty is the value itself.
namespace penumbra::cli {

const boost::json::value* find(const boost::json::value& in, std::string_view at);
/// Null unless it is an object.
const boost::json::value* find_object(const boost::json::value& in, std::string_view at);
bool has_number(const boost::json::value& in, std::string_view at);
/// A string as it is, a number or a truth value written out, a dash for everything else. Safe to print: see
/// printable().
std::string text(const boost::json::value& in, std::string_view at);
/// Like text(), but empty in place of the dash.
std::string text_or_empty(const boost::json::value& in, std::string_view at);
/// The texts of a list, separated by commas.
std::string joined_texts(const boost::json::value& in, std::string_view at, std::string_view if_empty);
/// The same for the application's values. Each is quoted as in CQL, because it may contain a comma or equal `if_empty`.
std::string joined_values(const boost::json::value& in, std::string_view at, std::string_view if_empty);
boost::json::value member_or_null(const boost::json::value& in, std::string_view at);
double number(const boost::json::value& in, std::string_view at);
std::uint64_t count(const boost::json::value& in, std::string_view at);
bool truth(const boost::json::value& in, std::string_view at);
const boost::json::array& list(const boost::json::value& in, std::string_view at);

/// Control characters, bytes that are no UTF-8 and what turns the direction of text become \xNN or \u{NNNN}: values of
/// rows are printed, and a row must not be able to steer a terminal.
std::string printable(std::string_view text);

}  // namespace penumbra::cli
