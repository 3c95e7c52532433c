#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "cql/protocol/frame.h"

/// The frames that Session::send() takes and returns.
namespace penumbra::cluster {

/// The cluster did what it was asked.
bool is_result(const Bytes& reply);
bool is_result(const Result<Bytes>& reply);

/// It did nothing: refused by the server, or sent nowhere.
bool is_surely_refused(const Result<Bytes>& reply);

/// What went wrong, for a log.
std::string error_text(const Result<Bytes>& reply);

/// Whether the client asked for a trace. It is the primary's.
enum class Traced : std::uint8_t { no, yes };

/// A QUERY frame of this text at QUORUM.
Bytes text_request(cql::ProtocolVersion version, std::string_view text, Traced traced = Traced::no);

}  // namespace penumbra::cluster
