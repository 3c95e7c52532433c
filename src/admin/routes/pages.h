#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "http/message.h"

namespace penumbra::admin {

/// One file of the dashboard (web/), as the build put it into the program.
struct Page {
    std::string_view path;  ///< "/", "/app.js"
    std::string_view content_type;
    std::string_view etag;
    std::string_view body;
};
/// Defined by what tools/embed writes.
std::span<const Page> pages();

/// The answer to a GET, if its path names one of the pages.
std::optional<http::Response> page_of(const http::Request& request);

}  // namespace penumbra::admin
