#include "admin/routes/routes.h"

namespace penumbra::admin {

std::string path_of(const http::Request& request) {
    std::string path;
    for (const auto& segment : request.path) path += "/" + http::encode_segment(segment);
    return path.empty() ? "/" : path;
}

}  // namespace penumbra::admin
