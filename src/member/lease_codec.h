#pragma once

#include <string>
#include <string_view>

#include "sync/lease/messages.h"

/// The bytes of the messages about leased splits: each member of a struct in order, in network byte order.
namespace penumbra::member {

/// The payload of a Links::call().
Bytes encode_lease_order(const sync::LeaseOrder& order);
/// The call must begin with kLeaseCall.
Result<sync::LeaseOrder> decode_lease_order(BytesView call);

/// In hex, because the result of a call travels as CQL strings.
std::string encode_lease_report(const sync::LeaseReport& report);
Result<sync::LeaseReport> decode_lease_report(std::string_view text);

}  // namespace penumbra::member
