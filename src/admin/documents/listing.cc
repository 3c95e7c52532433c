#include "admin/documents/listing.h"

#include <algorithm>

#include <boost/algorithm/string/case_conv.hpp>
#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"
#include "control/store/rows.h"
#include "routing/phase.h"

namespace penumbra::admin {

namespace json = boost::json;

namespace {

/// The text of a member; empty where it is none.
std::string_view text_of(const json::value& one, std::string_view name) {
    const auto* member = one.as_object().if_contains(name);
    if (!member || !member->is_string()) return {};
    return {member->get_string().data(), member->get_string().size()};
}

}  // namespace

Result<std::uint64_t> parse_count(std::string_view parameter, std::string_view text) {
    if (const auto number = control::parse_number(text)) return *number;
    return fail(Errc::invalid_argument, fmt::format("?{}= must be a non-negative integer", parameter));
}

Result<Listing> Listing::parse(const http::Query& query, std::initializer_list<std::string_view> filters,
                               std::string_view searched, UnknownParameter unknown) {
    Listing listing;
    listing.searched_ = searched;
    for (const auto& [name, text] : query) {
        if (name == "limit") {
            TRY(listing.limit_, parse_count(name, text));
            if (listing.limit_ == 0) return fail(Errc::invalid_argument, "?limit= must be at least 1");
        } else if (name == "offset") {
            TRY(listing.offset_, parse_count(name, text));
        } else if (name == "q" && !searched.empty()) {
            listing.text_ = boost::to_lower_copy(std::string(text));
        } else if (std::ranges::find(filters, name) != filters.end()) {
            if (name == "phase") {
                TRY(routing::parse_phase(text));
            }
            listing.wanted_.emplace_back(name, text);
        } else if (unknown == UnknownParameter::refused) {
            return fail(
                Errc::invalid_argument,
                fmt::format("unknown parameter '{}'; valid parameters: limit, offset{}{}{}", name,
                            searched.empty() ? "" : ", q", filters.size() == 0 ? "" : ", ", fmt::join(filters, ", ")));
        }
    }
    return listing;
}

bool Listing::matches(const json::value& one) const {
    if (!text_.empty() && boost::to_lower_copy(std::string(text_of(one, searched_))).find(text_) == std::string::npos)
        return false;
    return std::ranges::all_of(wanted_, [&](const auto& want) { return text_of(one, want.first) == want.second; });
}

json::object Listing::page(std::string_view name, json::array all) const {
    json::array shown;
    std::size_t total = 0;
    for (auto& one : all) {
        if (!matches(one)) continue;
        if (total >= offset_ && shown.size() < limit_) shown.push_back(std::move(one));
        ++total;
    }
    json::object out{{"total", total}, {"next_offset", nullptr}};
    if (const auto end = offset_ + shown.size(); end < total && !shown.empty()) out["next_offset"] = end;
    out[name] = std::move(shown);
    return out;
}

}  // namespace penumbra::admin
