#include "admin/documents/masking.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <boost/json.hpp>

#include "base/redact.h"
#include "http/problem.h"

namespace penumbra::admin {

namespace {

constexpr std::string_view kMask = "***";
/// A gate, and the status of a migration and of a rollout, quote a job's error after these words.
constexpr auto kBeforeJobError =
    std::to_array<std::string_view>({" failed: ", " is not complete: ", " does not respond: "});

/// The gate statements_ready names a column and the key of a row after these words.
constexpr std::string_view kBeforeRowKey = "` (column ";

/// Samples of a job, rejected writes, undo entries and at-risk writes.
bool shows_rows(const std::vector<std::string>& path) {
    if (path.size() < 2) return false;
    if (path[1] == "jobs") return path.size() == 3;
    const auto& resource = path[1] == "migrations" && path.size() > 3 ? path[3] : path[1];
    return resource == "set-aside" || resource == "undo" || resource == "at-risk";
}

/// Spares the usual answer, which may list thousands of migrations, a second parse.
bool may_show_job_error(std::string_view body) {
    const auto contains = [body](std::string_view part) { return body.find(part) != std::string_view::npos; };
    return contains(R"("error":")") || contains(kBeforeRowKey) || std::ranges::any_of(kBeforeJobError, contains);
}

void mask_member(boost::json::value& value, std::string_view name) {
    constexpr std::array<std::string_view, 7> kValues{"source", "target", "key", "value", "text", "cql", "where"};
    if (auto* object = value.if_object()) {
        for (auto& [key, member] : *object) mask_member(member, {key.data(), key.size()});
    } else if (auto* array = value.if_array()) {
        for (auto& element : *array) mask_member(element, name);
    } else if (auto* text = value.if_string(); text && !text->empty()) {
        if (std::ranges::find(kValues, name) != kValues.end()) *text = kMask;
        // The name of a cell has its map key or set element.
        if (const auto at = text->find('['); name == "column" && at != boost::json::string::npos)
            text->replace(at + 1, boost::json::string::npos, std::string(kMask) + "]");
        // A server's refusal may quote a value.
        if (name == "reason" || name == "error") *text = without_values({text->data(), text->size()});
    }
}

/// A job, a migration's record of one, or its audit entry. `name` is the member that has the object.
bool is_about_job(const boost::json::object& object, std::string_view name) {
    const auto is_job = [](std::string_view kind) { return kind == "copy" || kind == "verify"; };
    const auto names_job = [&](const char* member) {
        const auto* value = object.if_contains(member);
        return value && value->is_string() && is_job({value->get_string().data(), value->get_string().size()});
    };
    return is_job(name) || names_job("kind") || names_job("command");
}

bool mentions_job(std::string_view text) {
    return text.find("copy") != std::string_view::npos || text.find("verify") != std::string_view::npos;
}

/// A job's error names the key of a row and repeats a server's message, which may have values without quotes. So
/// none of it is shown. The same applies to the example of a statement whose rows differ.
void mask_job_errors(boost::json::value& value, std::string_view name) {
    if (auto* object = value.if_object()) {
        auto* error = object->if_contains("error");
        if (error && error->is_string() && !error->get_string().empty() && is_about_job(*object, name))
            error->get_string() = kMask;
        for (auto& [key, member] : *object) mask_job_errors(member, {key.data(), key.size()});
    } else if (auto* array = value.if_array()) {
        for (auto& element : *array) mask_job_errors(element, name);
    } else if (auto* text = value.if_string()) {
        if (const auto at = text->find(kBeforeRowKey); at != boost::json::string::npos) {
            text->resize(at + kBeforeRowKey.size());
            text->append(kMask);
        }
        for (const auto words : kBeforeJobError) {
            const std::string_view whole(text->data(), text->size());
            const auto at = whole.find(words);
            if (at == std::string_view::npos || (name != "waits" && !mentions_job(whole.substr(0, at)))) continue;
            text->resize(at + words.size());
            text->append(kMask);
        }
    }
}

}  // namespace

void mask_values(const std::vector<std::string>& path, http::Response& response) {
    if (response.status != 200 || response.content_type != "application/json") return;
    if (!shows_rows(path) && !may_show_job_error(response.body)) return;
    boost::system::error_code error;
    auto document = boost::json::parse(response.body, error);
    // An answer that is not valid UTF-8 cannot be masked, so none of it is sent.
    if (error) {
        response = http::error_response(
            {Errc::internal, "the response cannot be masked for a viewer; use an operator's token"});
        return;
    }
    if (shows_rows(path)) mask_member(document, "");
    mask_job_errors(document, "");
    // An event has no line end.
    response.body = boost::json::serialize(document) + (response.body.ends_with('\n') ? "\n" : "");
}

}  // namespace penumbra::admin
