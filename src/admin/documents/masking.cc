#include "admin/documents/masking.h"

#include <algorithm>
#include <array>

#include <boost/json.hpp>

#include "base/redact.h"
#include "http/problem.h"

namespace penumbra::admin {

namespace {

/// Samples of a job, rejected writes, undo entries and at-risk writes.
bool shows_rows(const std::vector<std::string>& path) {
    if (path.size() < 2) return false;
    if (path[1] == "jobs") return path.size() == 3;
    const auto& resource = path[1] == "migrations" && path.size() > 3 ? path[3] : path[1];
    return resource == "set-aside" || resource == "undo" || resource == "at-risk";
}

void mask_member(boost::json::value& value, std::string_view name) {
    constexpr std::array<std::string_view, 7> kValues{"source", "target", "key", "value", "text", "cql", "where"};
    if (auto* object = value.if_object()) {
        for (auto& [key, member] : *object) mask_member(member, {key.data(), key.size()});
    } else if (auto* array = value.if_array()) {
        for (auto& element : *array) mask_member(element, name);
    } else if (auto* text = value.if_string(); text && !text->empty()) {
        if (std::ranges::find(kValues, name) != kValues.end()) *text = "***";
        // A server's refusal may quote a value.
        if (name == "reason" || name == "error") *text = without_values({text->data(), text->size()});
    }
}

}  // namespace

void mask_values(const std::vector<std::string>& path, http::Response& response) {
    if (response.status != 200 || !shows_rows(path)) return;
    boost::system::error_code error;
    auto document = boost::json::parse(response.body, error);
    // An answer that is not valid UTF-8 cannot be masked, so none of it is sent.
    if (error) {
        response = http::error_response({Errc::internal, "the answer cannot be masked; ask as an operator"});
        return;
    }
    mask_member(document, "");
    response.body = boost::json::serialize(document) + "\n";
}

}  // namespace penumbra::admin
