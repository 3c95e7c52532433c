#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "cluster/session.h"
#include "sync/guard/guarded_session.h"
#include "sync/pending/owed_write.h"
#include "sync/pending/senders.h"

namespace penumbra::sync {

/// Sends a pending write to a cluster that is its authority. It uses Penumbra's own user if the write has an
/// Acceptance, and otherwise the login of its sender. Lives on the background shard.
struct ClientRetries {
    struct Write {
        journal::EntryId entry;
        const OwedStatement* statement = nullptr;
        std::int64_t appended_at = 0;
        Nanos timeout;
        std::int64_t* visible_until = nullptr;  ///< see send_pending()
    };

    std::shared_ptr<Senders> senders = std::make_shared<Senders>();
    std::function<std::unique_ptr<cluster::Session>(routing::Side, cluster::LoginPtr)> open_session = {};

    /// Errc::not_found if the write has neither an acceptance nor a known sender. Nothing is sent then.
    Task<Result<Acceptance>> send(const WriteGuard* guard, const GuardedSession* own, routing::Side side,
                                  Write write) const;
};

}  // namespace penumbra::sync
