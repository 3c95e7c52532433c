#include "proxy/request/direct_effect.h"

#include <algorithm>

namespace penumbra::proxy {

std::unique_ptr<DirectEffect> DirectEffect::make(std::vector<sync::EffectWrite> writes) {
    if (writes.empty()) return nullptr;
    auto effect = std::make_unique<DirectEffect>(std::move(writes));
    effect->values_.reserve(effect->writes_.size());
    for (const auto& write : effect->writes_) {
        const auto frame = cql::view_frame(write.frame, cql::Direction::request);
        if (!frame) return nullptr;
        const auto query = cql::decode_query(frame.value());
        if (!query || !query.value().parameters.timestamp) return nullptr;
        // A BATCH has one timestamp, and the text of one of its children may have given it another.
        const auto timestamp = *query.value().parameters.timestamp;
        if (!effect->statements_.empty() && timestamp != effect->timestamp_) return nullptr;
        effect->timestamp_ = timestamp;
        auto& values = effect->values_.emplace_back();
        for (const auto& bound : query.value().parameters.values) values.push_back(bound.value);
        effect->statements_.push_back({query.value().query, {}, values});
    }
    return effect;
}

void DirectEffect::encode(Bytes& out, const cql::RequestHead& head, cql::Consistency consistency) const {
    cql::Parameters parameters{.consistency = consistency, .timestamp = timestamp_};
    if (statements_.size() > 1) return cql::encode_batch(out, head, cql::BatchType::logged, statements_, parameters);
    parameters.values = statements_.front().values;
    cql::encode_query(out, head, statements_.front().query, parameters);
}

bool DirectEffect::changes_lists() const {
    return std::ranges::count(writes_, sync::EffectWrite::Kind::list, &sync::EffectWrite::kind) > 0;
}

}  // namespace penumbra::proxy
