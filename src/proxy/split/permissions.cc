#include "proxy/split/permissions.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/inject.h"
#include "cql/protocol/error_message.h"
#include "cql/types/type.h"
#include "proxy/client/backend_reply.h"

namespace penumbra::proxy {

namespace {

Bytes of_no_partition(const SplitRequest& request, std::string_view verb, const cql::Table& table) {
    std::vector<std::string> relations;
    for (const auto* column : table.partition_key())
        relations.push_back(cql::quote_identifier(column->name) + " IN ()");
    const auto text = fmt::format("{} FROM {} WHERE {}", verb, table.cql_name(), fmt::join(relations, " AND "));
    Bytes frame;
    cql::encode_query(frame, {.version = request.frame.version()}, text,
                      {.consistency = request.parameters.consistency});
    return frame;
}

std::set<const cql::Table*> tables_on(routing::Side primary, const WriteParts& parts) {
    std::set<const cql::Table*> tables;
    for (const auto& part : parts.parts()) {
        if (routing::primary_of(part.route.phase) == primary) tables.insert(part.tables.begin(), part.tables.end());
    }
    return tables;
}

Bytes unanswered(const SplitRequest& request, std::string_view why, cql::ErrorCode code = cql::ErrorCode::overloaded) {
    return error_frame(
        request.frame.version(), code,
        fmt::format("Penumbra cannot check the permissions for a request that spans both clusters: {}. It was not "
                    "executed",
                    why));
}

/// A refused login keeps its code, so that the connection finds out whether its password is outdated.
Bytes unanswered(const SplitRequest& request, const Error& error) {
    using cql::ErrorCode;
    const bool is_refused = cql::has_code(error, ErrorCode::bad_credentials);
    return unanswered(request, error.what, is_refused ? ErrorCode::bad_credentials : ErrorCode::overloaded);
}

}  // namespace

Task<WriteVerdict> ask_for_permission(SplitRequest* request, const WriteParts* parts,
                                      std::span<const routing::Side> primaries) {
    std::optional<sync::Acceptance> accepted;
    std::vector<Task<Result<Bytes>>> questions;
    for (const auto side : primaries) {
        auto login = request->client->identity().login(side, Role::primary);
        if (INJECT("proxy.batch_without_permission")) login = nullptr;
        if (const auto unchecked = sync::Acceptance::in_advance(login)) {
            accepted = unchecked;
            continue;
        }
        for (const auto* table : tables_on(side, *parts))
            questions.push_back(
                ask_primary(request->client, side, {}, of_no_partition(*request, "DELETE", *table), request->by()));
    }
    auto responses = co_await when_all(std::move(questions));
    for (auto& response : responses) {
        if (!response) co_return unanswered(*request, response.error());
        accepted = sync::Acceptance::of(response);
        if (accepted) continue;
        // A server's timeout would tell the client that its write may have been applied.
        if (!cluster::is_surely_refused(response)) co_return unanswered(*request, cluster::error_text(response));
        co_return std::move(response).value();
    }
    if (!accepted) co_return unanswered(*request, "its tables are unknown");
    co_return *accepted;
}

Task<std::optional<Bytes>> refusal_to_read(SplitRequest* request, const cql::Table* table, routing::Side primary) {
    if (!request->client->identity().login(primary, Role::primary)) co_return std::nullopt;
    if (table == nullptr) co_return unanswered(*request, "its table is unknown");
    auto response = co_await ask_primary(request->client, primary, {}, of_no_partition(*request, "SELECT *", *table),
                                         request->by());
    if (!response) co_return unanswered(*request, response.error());
    if (cluster::is_result(response)) co_return std::nullopt;
    co_return std::move(response).value();
}

}  // namespace penumbra::proxy
