#include "proxy/client/fleet_message.h"

#include "base/utf8.h"
#include "cql/protocol/responses.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

Task<void> answer_fleet_message(ShardServices* shard, ClientPtr client, std::int16_t stream, Bytes frame) {
    constexpr std::size_t kLongestError = 1024, kLongestPiece = 60'000;
    const auto& context = shard->context();
    const auto mark = take_mark(frame);
    std::string body(text_of(BytesView(frame).subspan(cql::kHeaderSize)));
    std::string error;
    std::string result;
    if (mark == kCallMark) {
        auto done = co_await context.on_call(std::move(body));
        if (done) {
            result = std::move(done).value();
        } else {
            error = whole_characters(to_string(done.error()), kLongestError);
        }
    } else if (mark) {
        context.on_message(std::move(body));
    }
    cql::StringLists reply{{kClustersDownOption, {}}, {kFleetReplyOption, {error}}};
    if (!result.empty()) reply.push_back({kFleetResultOption, {}});
    for (std::size_t at = 0; at < result.size(); at += kLongestPiece)
        reply.back().second.push_back(std::string_view(result).substr(at, kLongestPiece));
    for (const auto side : routing::kSides) {
        if (!context.cluster(side).is_connected()) reply.front().second.push_back(routing::to_string(side));
    }
    client->respond(stream,
                    [&](Bytes& out, const cql::ResponseHead& head) { cql::encode_supported(out, head, reply); });
}

}  // namespace penumbra::proxy
