#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "journal/journal.h"
#include "proxy/mirror/write_outcome.h"
#include "proxy/request/merge_rule.h"
#include "proxy/request/write_record.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// Appends follow-ups for a write that is still in flight. `done` runs later, once for each. Returns their number.
std::size_t append_follow_ups_ahead(ShardServices& shard, const ClientRequest& request,
                                    const std::function<void(bool)>& done);

/// The journal entries of one write: it appends them, and acknowledges or releases them at the end. JournalEntries
/// builds their payloads. Reused with its buffers.
///
/// With `durability: intent`, resync requests for the rows are on disk before any cluster is asked. A crash during the
/// write then leaves these intents pending.
class PendingEntries {
  public:
    /// The first two may come from within the call that appends.
    class Listener {
      public:
        /// `failure` is null if the write may be sent.
        virtual void on_intents_end(const Error* failure) = 0;
        /// state() is now durable or failed.
        virtual void on_append_end() = 0;
        virtual void on_follow_ups_end() = 0;

      protected:
        ~Listener() = default;
    };

    PendingEntries(ShardServices& shard, const ClientRequest& request, Listener& listener)
        : shard_(shard), request_(request), listener_(listener) {}

    /// Returns false if the write requires no intents. The listener is not called then.
    bool append_intents();
    /// How the record of the write has to end.
    WriteRecord::State record_state() const { return progress_.record_state; }
    bool is_appending_intents() const { return progress_.intents_in_flight > 0; }

    /// Makes the write pending. If its intents already say the same, state() is durable at once, and the listener is
    /// not called.
    void append(PendingForm form, const WriteOutcome& outcome);
    Owing state() const { return progress_.state; }
    /// Why state() is failed.
    const Error& error() const { return error_; }
    /// Whether token ranges stand for the write, because the journal had no room for it.
    bool are_ranges() const { return progress_.are_ranges; }

    /// These two end the entries, when both clusters and the journal have responded. Both acknowledge the intents.
    /// The shadow has the write.
    void acknowledge();
    /// The replay may take the entries.
    void release();
    /// Appends a follow-up for each row, once. Returns true until the journal has responded, and the listener is called
    /// then.
    bool append_follow_ups(const WriteOutcome& outcome);
    /// A node counts a TTL from the moment at which it executes the write, and the later expiry wins. So the rows get a
    /// follow-up if an attempt is still open after FollowUps::kPromptWrite. The request does not wait for that.
    void follow_open_attempts(const WriteOutcome& outcome);

    void reset();

  private:
    struct Progress {
        WriteRecord::State record_state = WriteRecord::State::ended;
        Owing state = Owing::no;
        bool needs_ranges = false;  ///< The journal was full.
        bool are_ranges = false;
        bool needs_sender = false;  ///< see sync::Senders
        LegResult primary = {};     ///< as append() got it
        std::size_t appends_in_flight = 0;
        std::size_t intents_in_flight = 0;
        std::optional<std::size_t> follow_ups_in_flight = {};
    };

    void append_resyncs(const WriteOutcome& outcome);
    void append_statement(PendingForm form, const WriteOutcome& outcome);
    void append_ranges();
    void append_payload(routing::ScopeId scope, BytesView payload, std::optional<std::int64_t> written_at = {});
    void note_sender(journal::EntryId entry);
    void on_appended(const Status& status);
    void on_intent(Result<journal::EntryId> appended);
    sync::Effect effect(const WriteOutcome& outcome) const;
    /// The intents become pending. They carry no effect, so they do not make up for a failed append.
    void promote_intents();
    void acknowledge_intents();
    /// The journal lacks something that this write requires, so a crash puts its rows in doubt.
    void keep_write(WriteRecord::State state) { progress_.record_state = std::max(progress_.record_state, state); }
    bool has_unrecorded_ttl() const;
    void note_row_marker_expiries() const;
    bool has_error() const { return !error_.what.empty(); }

    ShardServices& shard_;
    const ClientRequest& request_;
    Listener& listener_;
    Progress progress_;
    std::vector<journal::EntryId> entries_;
    std::vector<journal::EntryId> intents_;
    Bytes head_;   ///< of its entries
    Error error_;  ///< the last failure of the appends in flight
};

/// Whether another cluster may compute other values from the write.
bool has_unrepeatable_values(const ClientRequest& request, const ShardServices& shard);

}  // namespace penumbra::proxy
