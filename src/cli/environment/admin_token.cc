#include <boost/algorithm/string/trim.hpp>

#include "base/input_file.h"
#include "cli/environment/surroundings.h"

namespace penumbra::cli {

AdminToken AdminToken::from_file(const std::string& path) {
    const auto secret = read_secret_file(path);
    if (!secret) return {"", "the admin API requires a token; PENUMBRA_TOKEN_FILE: " + secret.error().what};
    return {boost::trim_copy(secret.value()), "the admin API does not know the token in PENUMBRA_TOKEN_FILE " + path};
}

}  // namespace penumbra::cli
