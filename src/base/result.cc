#include "base/result.h"

namespace penumbra {

Failure fail(Errc code, std::string what, std::int32_t detail) {
    return Failure(std::in_place, code, std::move(what), detail);
}

Failure fail(const Error& error) {
    return Failure(error);
}

Failure fail(Error&& error) {
    return Failure(std::move(error));
}

}  // namespace penumbra
