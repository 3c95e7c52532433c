#include "admin/routes/pages.h"

#include <algorithm>

#include "admin/routes/routes.h"

namespace penumbra::admin {

namespace {

/// Everything comes from here, and no other page may put this one into a frame to have its buttons pressed.
constexpr const char* kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

}  // namespace

std::optional<http::Response> page_of(const http::Request& request) {
    const auto all = pages();
    const auto page = std::ranges::find(all, path_of(request), &Page::path);
    if (page == all.end()) return std::nullopt;
    http::Response response;
    response.content_type = page->content_type;
    response.headers = {{"ETag", std::string(page->etag)},
                        {"Cache-Control", "no-cache"},
                        {"Content-Security-Policy", kPolicy},
                        {"Referrer-Policy", "no-referrer"}};
    if (request.if_none_match == page->etag) {
        response.status = 304;
    } else {
        response.body = page->body;
    }
    return response;
}

}  // namespace penumbra::admin
