#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "cql/protocol/requests.h"
#include "sync/pending/effect.h"

namespace penumbra::proxy {

/// What the shadow is sent for a write that it cannot run as the client wrote it: the statements without their
/// conditions, at one timestamp. The shadow then has the write before the client's response. A resync follows, and
/// gives the cells the primary's timestamps.
class DirectEffect {
  public:
    /// Null if one of the writes has no statement.
    static std::unique_ptr<DirectEffect> make(std::vector<sync::EffectWrite> writes);
    explicit DirectEffect(std::vector<sync::EffectWrite> writes) : writes_(std::move(writes)) {}

    /// A QUERY, or a logged BATCH of several statements.
    void encode(Bytes& out, const cql::RequestHead& head, cql::Consistency consistency) const;
    bool changes_lists() const;
    std::int64_t timestamp() const { return timestamp_; }

  private:
    const std::vector<sync::EffectWrite> writes_;
    std::vector<std::vector<cql::CellView>> values_;  ///< these two are views of the frames in `writes_`
    std::vector<cql::BatchStatement> statements_;
    std::int64_t timestamp_ = 0;
};

}  // namespace penumbra::proxy
