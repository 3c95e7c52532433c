#include "sim/store/query/functions.h"

#include <algorithm>
#include <cstdint>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/store/errors.h"
#include "sim/store/query/json.h"

namespace penumbra::sim {

namespace {

using cql::Cell;
using cql::TypeKind;

constexpr std::int64_t kMillisPerDay = 86'400'000;
/// A date counts days from 1970-01-01, which is this value.
constexpr std::int64_t kEpochDay = 1LL << 31;

std::int64_t floor_divide(std::int64_t value, std::int64_t by) {
    return value / by - (value % by < 0 ? 1 : 0);
}

std::int64_t millis_of(TypeKind kind, BytesView value) {
    if (kind == TypeKind::date) return (load_be<std::uint32_t>(value.data()) - kEpochDay) * kMillisPerDay;
    if (kind == TypeKind::timeuuid) return floor_divide(cql::Uuid::from_bytes(value).value().unix_100ns(), 10'000);
    return load_be<std::int64_t>(value.data());
}

Bytes from_millis(TypeKind kind, std::int64_t millis) {
    const auto day = millis / kMillisPerDay;  // Cassandra rounds towards 1970
    if (kind == TypeKind::date) return cql::encode_int(static_cast<std::int32_t>(day + kEpochDay));
    if (kind == TypeKind::time) return cql::encode_bigint((millis - day * kMillisPerDay) * 1'000'000);
    return cql::encode_bigint(millis);
}

/// Cassandra compares the second half of a timeuuid as signed bytes, so 0x80 is the least and 0x7F the greatest.
Bytes extreme_timeuuid(std::int64_t ticks, Byte filler) {
    auto uuid = cql::Uuid::timed(ticks, 0);
    std::fill(uuid.bytes.begin() + 8, uuid.bytes.end(), filler);
    return cql::encode_uuid(uuid);
}

Result<Cell> token_of(const std::vector<cql::TypedCell>& arguments) {
    std::vector<Bytes> values;
    for (const auto& argument : arguments) {
        if (!argument.value) return Cell();
        values.push_back(*argument.value);
    }
    if (values.size() == 1 && values[0].empty()) return Cell(cql::encode_bigint(cql::kMinToken.value()));
    TRY(const auto key, PartitionKey::of(values));
    return Cell(cql::encode_bigint(key.token.value()));
}

}  // namespace

std::optional<Signature> signature_of(std::string_view function) {
    using enum TypeKind;
    if (function == "now" || function == "currenttimeuuid") return Signature{timeuuid};
    if (function == "uuid") return Signature{uuid};
    if (function == "currenttimestamp") return Signature{timestamp};
    if (function == "currentdate") return Signature{date};
    if (function == "currenttime") return Signature{time};
    if (function == "totimestamp") return Signature{timestamp, {timeuuid, date}};
    if (function == "todate") return Signature{date, {timestamp, timeuuid}};
    if (function == "tounixtimestamp") return Signature{bigint, {timestamp, timeuuid, date}};
    if (function == "mintimeuuid" || function == "maxtimeuuid") return Signature{timeuuid, {timestamp}};
    if (function.starts_with("blobas")) {
        if (const auto kind = cql::scalar_kind(function.substr(6))) return Signature{*kind, {blob}};
    } else if (function.ends_with("asblob")) {
        if (const auto kind = cql::scalar_kind(function.substr(0, function.size() - 6)))
            return Signature{blob, {*kind}};
    }
    return std::nullopt;
}

Result<Cell> call_function(std::string_view function, const cql::DataType& result,
                           const std::vector<cql::TypedCell>& arguments, const Context& context) {
    if (function == "token") return token_of(arguments);
    if (arguments.empty()) {
        if (result.kind == TypeKind::uuid) return Cell(cql::encode_uuid(context.ids.random_uuid()));
        if (result.kind == TypeKind::timeuuid)
            return Cell(cql::encode_uuid(context.ids.time_uuid(context.options.now)));
        return Cell(from_millis(result.kind, context.options.now / 1000));
    }
    const auto& [type, value] = arguments[0];
    if (function == "tojson") return Cell(cql::encode_text(json_of(*type, value)));
    if (!value) return Cell();
    if (function == "fromjson") {
        auto converted = from_json(result, text_of(*value));
        if (converted || converted.error().code == Errc::unsupported) return converted;
        return refuse(cql::ErrorCode::function_failure, "{}", converted.error().what);
    }
    if (function.starts_with("blobas") || function.ends_with("asblob")) {
        if (!cql::validate(result, *value))
            return invalid("{}() cannot convert the value 0x{} to {}", function, to_hex(*value), cql::to_cql(result));
        return value;
    }
    if (value->empty()) return Cell();
    const auto millis = millis_of(type->kind, *value);
    if (function == "inownzone") return Cell(cql::encode_bigint(millis - context.options.zone_millis));
    if (function == "mintimeuuid") return Cell(extreme_timeuuid(millis * 10'000, 0x80));
    if (function == "maxtimeuuid") return Cell(extreme_timeuuid(millis * 10'000 + 9'999, 0x7F));
    return Cell(from_millis(result.kind, millis));
}

}  // namespace penumbra::sim
