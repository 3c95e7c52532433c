#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "control/model/takeover.h"
#include "control/store/book.h"

namespace penumbra::control {

using TakeoverMap = std::map<routing::ScopeId, TakeoverPtr>;

/// Texts past this size are left out of the stored form. The gates' names stay.
inline constexpr std::size_t kStoredTakeoverBytes = 64 << 10;

/// Each distinct assessment appears once, with the ranges of its migrations' ids.
std::string encode_takeovers(const TakeoverMap& all);
Result<TakeoverMap> decode_takeovers(const std::string& text);

/// The last assessment of each shadowed migration. It is stored for the next process or leader, because a lost primary
/// cannot be asked. Control shard.
class Takeovers {
  public:
    explicit Takeovers(Book& book) : book_(book) {}

    /// Call it before the first failover can be decided.
    Task<Status> load();
    /// Null if the migration has none.
    TakeoverPtr last(routing::ScopeId id) const;
    void replace(TakeoverMap all) {
        all_ = std::move(all);
        replaced_.notify();
    }
    void replace(routing::ScopeId id, TakeoverPtr one) {
        all_[id] = std::move(one);
        replaced_.notify();
    }
    const Notifier& replaced() const { return replaced_; }
    /// Writes only if the stored form has changed.
    Task<Status> save();

  private:
    Book& book_;
    TakeoverMap all_;
    std::string stored_;
    Notifier replaced_;
};

}  // namespace penumbra::control
