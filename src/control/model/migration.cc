#include "control/model/migration.h"

#include <ctime>

#include <fmt/format.h>

#include "base/enum_names.h"

namespace penumbra::control {

namespace {

template <class E>
Result<E> parse(std::string_view text, std::string_view what) {
    if (const auto value = parse_enum<E>(text)) return *value;
    return fail(Errc::malformed, fmt::format("'{}' is not a valid {}", text, what));
}

}  // namespace

std::string to_iso(WallMicros at) {
    const std::time_t seconds = at / 1'000'000;
    std::tm parts{};
    gmtime_r(&seconds, &parts);
    return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday,
                       parts.tm_hour, parts.tm_min, parts.tm_sec);
}

ENUM_NAMES(JobKind, copy, verify, cleanup);
std::string_view to_string(JobKind kind) {
    return enum_name(kind);
}
Result<JobKind> parse_job_kind(std::string_view text) {
    return parse<JobKind>(text, "job kind");
}

ENUM_NAMES(JobState, running, done, failed, cancelled);
std::string_view to_string(JobState state) {
    return enum_name(state);
}
Result<JobState> parse_job_state(std::string_view text) {
    return parse<JobState>(text, "job state");
}

ENUM_NAMES(CopyState, none, running, done, failed);
std::string_view to_string(CopyState state) {
    return enum_name(state);
}
Result<CopyState> parse_copy_state(std::string_view text) {
    return parse<CopyState>(text, "copy state");
}

ENUM_NAMES(VerifyState, none, running, clean, differences, failed);
std::string_view to_string(VerifyState state) {
    return enum_name(state);
}
Result<VerifyState> parse_verify_state(std::string_view text) {
    return parse<VerifyState>(text, "verify state");
}

ENUM_NAMES(Purpose, move, standby);
std::string_view to_string(Purpose purpose) {
    return enum_name(purpose);
}

Result<Purpose> parse_purpose(std::string_view text) {
    if (const auto purpose = parse_enum<Purpose>(text)) return *purpose;
    return fail(Errc::invalid_argument, "the purpose must be move or standby");
}

}  // namespace penumbra::control
