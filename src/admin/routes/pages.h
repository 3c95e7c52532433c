#pragma once

#include <span>
#include <string_view>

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

}  // namespace penumbra::admin
