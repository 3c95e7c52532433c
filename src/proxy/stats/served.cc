#include "proxy/stats/served.h"

#include <algorithm>

#include "base/enum_names.h"

namespace penumbra::proxy {

namespace {

using cql::ErrorCode;

constexpr std::array kOperations{Operation::read, Operation::write, Operation::other};
constexpr std::array kCodes{
    ErrorCode::server_error,      ErrorCode::protocol_error,    ErrorCode::bad_credentials,  ErrorCode::unavailable,
    ErrorCode::overloaded,        ErrorCode::is_bootstrapping,  ErrorCode::truncate_error,   ErrorCode::write_timeout,
    ErrorCode::read_timeout,      ErrorCode::read_failure,      ErrorCode::function_failure, ErrorCode::write_failure,
    ErrorCode::cdc_write_failure, ErrorCode::cas_write_unknown, ErrorCode::syntax_error,     ErrorCode::unauthorized,
    ErrorCode::invalid,           ErrorCode::config_error,      ErrorCode::already_exists,   ErrorCode::unprepared};

}  // namespace

ENUM_NAMES(Operation, read, write, other);
std::string_view to_string(Operation operation) {
    return enum_name(operation, "other");
}

void Served::OfShard::error(ErrorCode code) {
    static_assert(kCodes.size() < std::tuple_size_v<decltype(errors_)>);
    ++errors_[static_cast<std::size_t>(std::ranges::find(kCodes, code) - kCodes.begin())];
}

Served::OfShard& Served::add_shard() {
    const std::lock_guard lock(mutex_);
    return shards_.emplace_back();
}

void Served::collect(metrics::MetricWriter& out) const {
    const std::lock_guard lock(mutex_);
    for (const auto operation : kOperations) {
        for (const auto phase : routing::kPhases) {
            metrics::HistogramSnapshot sum;
            for (const auto& shard : shards_)
                sum.add(shard.times_[static_cast<std::size_t>(operation)][static_cast<std::size_t>(phase)].snapshot());
            out.histogram("penumbra_request_seconds", "Latency of client requests, from arrival to response.", sum,
                          {{"operation", to_string(operation)}, {"phase", routing::to_string(phase)}});
        }
    }
    metrics::HistogramSnapshot holds;
    for (const auto& shard : shards_) holds.add(shard.holds_.snapshot());
    out.histogram("penumbra_hold_seconds", "Time that requests were held for a phase change or a row repair.", holds);
    std::uint64_t forwarded = 0;
    for (const auto& shard : shards_) forwarded += shard.forwarded_.value();
    out.counter("penumbra_forwarded_total", "Requests that were forwarded to the leader of the fleet and served by it.",
                forwarded);
    for (std::size_t i = 0; i <= kCodes.size(); ++i) {
        std::uint64_t sum = 0;
        for (const auto& shard : shards_) sum += shard.errors_[i].value();
        out.counter("penumbra_errors_total", "ERROR responses sent to clients, by error code.", sum,
                    {{"code", i < kCodes.size() ? cql::to_string(kCodes[i]) : "unknown"}});
    }
}

}  // namespace penumbra::proxy
