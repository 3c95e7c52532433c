#pragma once

#include <cstdint>
#include <variant>

#include "base/strong.h"
#include "fleet/record.h"

namespace penumbra::fleet {

/// Leader to member: I lead. An answer renews my lease.
struct Beat {
    Term term;
    Round round;
    Round echo;  ///< the newest beat that I know you have answered; 0: none, or I have no lease
    /// The scopes that I may be writing or have pending writes for.
    Scopes written = {};
};
/// Member to leader: I do not take over before kSilence from now.
struct Answer {
    Term term;
    Round round;
    Epoch settled;  ///< none of my requests was planned under older routes
};
/// To the leader: enter me. To a member that takes itself for the leader: look at my record.
struct Hello {};
/// Leader to its successor: I have stopped, take over at once.
struct Relieve {
    Term term;
    Round round;          ///< newer than every beat before I stopped
    Scopes pending = {};  ///< my journal has entries for these
    bool is_calm = true;  ///< no request of a leader before me can still arrive
};

/// Every message carries the newest record that its sender knows. (A link sends only what the other side has not
/// acknowledged.) A link belongs to one life of each process: what was sent to the process before is not read by the
/// next one.
struct Message {
    Stored stored;
    std::variant<Beat, Answer, Hello, Relieve> what;
};

}  // namespace penumbra::fleet
