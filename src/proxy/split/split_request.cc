#include "proxy/split/split_request.h"

#include <fmt/format.h>

#include "proxy/client/backend_reply.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

SubrequestPtr SplitRequest::start(Subrequest part) {
    auto started = std::make_shared<Subrequest>(std::move(part));
    started->keyspace = keyspace;
    started->timestamp = timestamp;
    started->deadline = &deadline;
    if (!unfinished.empty() && unfinished.back().is_set()) unfinished.pop_back();
    unfinished.push_back(started->finished);
    runner.run(client, started);
    return started;
}

SubrequestPtr SplitRequest::send(routing::Side side, Bytes request) {
    const auto phase = routing::only(side);
    return start({std::move(request), {phase, {}}});
}

cql::Parameters SplitRequest::common_parameters() const {
    return {.consistency = parameters.consistency,
            .serial_consistency = parameters.serial_consistency,
            .now_in_seconds = parameters.now_in_seconds};
}

SplitResponse SplitRequest::refusal(std::string_view what) const {
    return {error_frame(frame.version(), cql::ErrorCode::invalid, fmt::format("Penumbra cannot {}", what))};
}

Task<SplitResponse> SplitRequest::refuse(std::string what) {
    for (const auto& piece : pieces) {
        if (piece.prepared) continue;
        Bytes prepare;
        cql::encode_prepare(prepare, {.version = frame.version()}, piece.text);
        const auto sent = send(shard.default_primary(), std::move(prepare));
        auto response = co_await sent->response;
        if (sent->primary.outcome != LegOutcome::ok) co_return SplitResponse{std::move(response)};
    }
    co_return refusal(what);
}

}  // namespace penumbra::proxy
