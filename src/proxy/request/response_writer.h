#pragma once

#include <optional>
#include <string_view>

#include "proxy/request/client_request.h"
#include "proxy/request/gate_passage.h"
#include "proxy/request/leg.h"

namespace penumbra::proxy {

/// An error in the form that a driver expects from a server.
struct ClientError {
    cql::ErrorCode code;
    cql::ErrorDetail detail = {};
};
/// The error for a request that has no response of the primary. It decides whether the driver retries.
ClientError client_error(const ClientRequest& request, const Error& error, cluster::Applied applied);

/// Writes the one response of a request, to its client or to its split request, and records it in the statistics. It
/// replaces the ids and names of the cluster by those that the client knows.
class ResponseWriter {
  public:
    ResponseWriter(ShardServices& shard, const ClientRequest& request, const Leg& primary, const GatePassage& gates)
        : shard_(shard), request_(request), primary_(primary), gates_(gates) {}

    bool is_answered() const { return is_answered_; }

    // These do nothing if the request has been answered.
    /// Sends the primary's response. It becomes a timeout if this proxy may have lost its fleet's lease.
    void answer(const cql::FrameView& frame);
    /// The same for a PREPARE. It also registers the statement.
    void answer_prepare(const cql::FrameView& frame);
    void answer_kept();
    void answer_failure(const Error& error, cluster::Applied applied);
    void answer_split(const Bytes& response, std::optional<routing::Side> paged_by);

    // These require a request that has not been answered.
    /// The request was sent nowhere.
    void refuse(cql::ErrorCode code, std::string_view why);
    void refuse(const DecodeFailure& failure);
    /// Makes the driver try the next proxy.
    void redirect(std::string_view why);
    /// Sends the response of the fleet's leader, which has translated it already.
    void relay(const cql::FrameView& frame);
    void ask_to_prepare(const PreparedText& statement);

    /// Copies the primary's response, for a request that has something else to wait for.
    void keep(const cql::FrameView& frame) { kept_.assign(frame.whole.begin(), frame.whole.end()); }
    /// The same for a write that the primary applied as a part of another request.
    void keep_void() { cql::encode_void(kept_, {.version = request_.version}); }
    /// Empty if nothing is kept.
    const Bytes& kept() const { return kept_; }
    /// Takes the response together with its buffer.
    Bytes take_kept() { return std::exchange(kept_, {}); }

    void reset() {
        is_answered_ = false;
        recycle(kept_);
    }

  private:
    void mark_answered();
    /// Answers with a timeout if another proxy may lead the fleet by now.
    bool fail_without_lease();
    /// A paused process reads a cluster's response before it sees the deadline. The write may have arrived too late.
    bool is_too_old() const;
    Nanos age() const;
    void count_error(const cql::FrameView& frame) const;
    /// Handles rows that announce new columns (v5). Returns false for any other response.
    bool send_with_new_columns(const cql::FrameView& frame);
    PreparedPtr register_statement(const cql::PreparedResult& result);

    void send(const cql::FrameView& frame);
    void send_error(cql::ErrorCode code, std::string_view message, cql::ErrorDetail detail = {});
    void send_unprepared(BytesView id);
    void send_to_split(Bytes frame);

    ShardServices& shard_;
    const ClientRequest& request_;
    const Leg& primary_;
    const GatePassage& gates_;
    bool is_answered_ = false;
    Bytes kept_;
};

}  // namespace penumbra::proxy
