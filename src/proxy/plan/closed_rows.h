#pragma once

#include <string_view>

#include "proxy/plan/plan.h"

namespace penumbra::proxy {

/// Sets PlanPart::restricted. Only routers with closures require it.
void note_restricted_columns(const cql::Statement& select, PlanPart& part);

/// Whether closure_of() may refuse this plan for some values. Other tables pay nothing while one is closed.
bool may_be_closed(const Plan& plan);

/// Why a request with these values must not be executed (routing::Closures), or an empty text. The text lives in the
/// plan's router.
std::string_view closure_of(const Plan& plan, const cql::ValuesView& values);

/// Why a client may not make this schema change or TRUNCATE of the clusters' record. Empty if it concerns something
/// else.
std::string_view record_refusal(const cql::Statement& statement, std::string_view keyspace,
                                std::string_view record_keyspace);

/// Why a table that another state routes cannot take this schema change. A client may still drop it. Empty otherwise.
std::string_view foreign_change_refusal(const cql::Statement& statement, std::string_view keyspace,
                                        const routing::Router& router);

}  // namespace penumbra::proxy
