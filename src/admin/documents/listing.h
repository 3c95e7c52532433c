#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "http/message.h"

namespace penumbra::admin {

/// What becomes of a parameter that a list does not know. A list that was released without parameters ignores it, for
/// programs may send one; a newer list refuses it, so that a misspelt filter is not one that lets everything pass.
enum class UnknownParameter : std::uint8_t { ignored, refused };

/// What the query of a request for a list asks for: `?phase=shadow_async&q=acme&limit=50&offset=100`.
class Listing {
  public:
    /// `filters`: members of the listed objects whose texts may be asked for. `searched`: the one that `q` looks into,
    /// whatever the case of its letters.
    static Result<Listing> parse(const http::Query& query, std::initializer_list<std::string_view> filters,
                                 std::string_view searched, UnknownParameter unknown);

    /// {"total": how many match, "next_offset": where the next page begins, or null, `name`: this page}
    boost::json::object page(std::string_view name, boost::json::array all) const;

  private:
    bool matches(const boost::json::value& one) const;

    http::Query wanted_;  ///< member and text
    std::string searched_, text_;
    std::size_t offset_ = 0;
    std::size_t limit_ = std::string_view::npos;
};

/// The value of a query parameter that must be a non-negative integer.
Result<std::uint64_t> parse_count(std::string_view parameter, std::string_view text);

}  // namespace penumbra::admin
