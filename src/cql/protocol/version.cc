#include "cql/protocol/version.h"

#include "base/enum_names.h"

namespace penumbra::cql {

ENUM_NAMES(ProtocolVersion, v3, v4, v5);
std::string_view to_string(ProtocolVersion version) {
    return enum_name(version, "version");
}

std::string_view to_string(Opcode opcode) {
    // No opcode has the code 4.
    static constexpr std::string_view kByCode[] = {
        "ERROR",     "STARTUP", "READY",          "AUTHENTICATE",  "opcode",      "OPTIONS",
        "SUPPORTED", "QUERY",   "RESULT",         "PREPARE",       "EXECUTE",     "REGISTER",
        "EVENT",     "BATCH",   "AUTH_CHALLENGE", "AUTH_RESPONSE", "AUTH_SUCCESS"};
    const auto code = static_cast<std::size_t>(opcode);
    return code < std::size(kByCode) ? kByCode[code] : "opcode";
}

std::string_view to_string(Consistency consistency) {
    static constexpr std::string_view kByCode[] = {"ANY",    "ONE",          "TWO",          "THREE",
                                                   "QUORUM", "ALL",          "LOCAL_QUORUM", "EACH_QUORUM",
                                                   "SERIAL", "LOCAL_SERIAL", "LOCAL_ONE"};
    const auto code = static_cast<std::size_t>(consistency);
    return code < std::size(kByCode) ? kByCode[code] : "CONSISTENCY";
}

}  // namespace penumbra::cql
