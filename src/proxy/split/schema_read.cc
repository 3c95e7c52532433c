#include "proxy/split/schema_read.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "cluster/raw_reply.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/plan/binder.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

namespace {

std::optional<cql::Rows> rows_in(const Bytes& response) {
    const auto frame = cql::view_frame(response, cql::Direction::response);
    if (!frame) return std::nullopt;
    auto rows = cql::Rows::from(frame.value());
    if (!rows || rows.value().columns().empty()) return std::nullopt;
    return std::move(rows).value();
}

/// One SELECT of system_schema, as each cluster gets it and as the client is answered.
class SchemaMerge {
  public:
    SchemaMerge(const SplitRequest& request, const cql::Statement& select, const Binder& binder)
        : request_(request),
          select_(select),
          binder_(binder),
          plan_(*request.pieces.front().plan),
          listed_(listed_object_of(select, plan_.parts.front().keyspace).value_or(ListedObject())),
          object_column_(listed_.column),
          selects_all_(select.selectors.front().expression.is(cql::TermKind::star)) {}

    /// The metadata side judges the client's columns. The columns that name the object come before them.
    Bytes own_request() const {
        std::vector<Binder::Edit> edits{{select_.table.range, {table_name(), {}}}};
        const auto begin = select_.selectors.front().expression.range.begin;
        const auto hidden =
            object_column_.empty() ? "keyspace_name, " : fmt::format("keyspace_name, {}, ", object_column_);
        if (!selects_all_) edits.push_back({{begin, begin}, {hidden, {}}});
        // The rows that the client does not get must not count.
        if (const auto limit = binder_.integer(select_.limit); is_filtered(request_.primary) && limit && *limit > 0)
            edits.push_back({select_.limit.range, {std::to_string(INT32_MAX), {}}});
        return frame_of(std::move(edits));
    }

    /// The other cluster may lack a column that the client names.
    Bytes other_request() const {
        const cql::TextRange head{select_.selectors.front().expression.range.begin, select_.table.range.end};
        return frame_of({{head, {"* FROM " + table_name(), {}}}});
    }

    SplitResponse respond(const cql::Rows& own, const std::optional<cql::Rows>& other) const {
        const std::size_t hidden = selects_all_ ? 0 : object_column_.empty() ? 1 : 2;
        const auto version = request_.frame.version();
        const auto& columns = own.columns();
        cql::RowsBuilder rows(plan_.parts.front().keyspace, std::string(select_.table.name));
        std::vector<std::optional<std::size_t>> places;  // in `other`
        for (auto at = hidden; at < columns.size(); ++at) {
            rows.add_column(columns[at].name, cql::as_cassandra_sends(columns[at].type, version));
            const bool is_named = !selects_all_ && at - hidden < select_.selectors.size();
            const std::string_view name = is_named ? select_.selectors[at - hidden].expression.text : columns[at].name;
            auto place = other ? other->column(name) : std::nullopt;
            if (place && !cql::same_type(*other->columns()[*place].type, *columns[at].type)) place.reset();
            places.push_back(place);
        }
        const auto limit = binder_.integer(select_.limit);
        auto left = limit ? limit.value().value_or(INT64_MAX) : INT64_MAX;
        const auto from_other = other ? objects_from(*other, own) : std::set<Object>();
        const bool filters_own = is_filtered(request_.primary);
        for (const auto row : own) {
            const auto object = object_of(row);
            if (filters_own && !is_owned(object)) continue;
            if (from_other.contains(object) || (other && is_borrowed_table(object)) || left-- <= 0) continue;
            for (auto at = hidden; at < columns.size(); ++at) rows.add(row[at]);
        }
        for (std::size_t at = 0; other && at < other->size(); ++at) {
            const auto row = (*other)[at];
            if (!from_other.contains(object_of(row)) || left-- <= 0) continue;
            for (const auto place : places) rows.add(place ? row[*place] : cql::CellView::null());
        }
        SplitResponse response;
        cql::encode_rows(response.frame, {.version = version}, rows.view());
        return response;
    }

  private:
    using Object = std::pair<std::string_view, std::string_view>;  // keyspace and name

    std::string table_name() const { return fmt::format("{}.{}", plan_.parts.front().keyspace, select_.table.name); }
    bool is_filtered(routing::Side side) const {
        return borrows_login(request_.shard, request_.client->identity(), side);
    }
    bool is_owned(const Object& object) const {
        return is_listed(plan_.router->ownership().get(), listed_.kind, object.first, object.second);
    }
    /// Requires Plan::reads_borrowed_schema.
    const routing::BorrowedSchema& borrowed() const { return *plan_.router->borrowed_schema(); }
    bool is_about_tables() const { return object_column_ == "table_name" || object_column_ == "view_name"; }
    bool is_borrowed_table(const Object& object) const {
        return is_about_tables() && borrowed().has_table(object.first, object.second);
    }
    Object object_of(const cql::Row& row) const {
        return {text_of(row["keyspace_name"].bytes()), text_of(row[object_column_].bytes())};
    }

    std::set<Object> objects_from(const cql::Rows& other, const cql::Rows& own) const {
        std::set<Object> objects;
        const bool filters = is_filtered(routing::other(request_.primary));
        for (const auto row : other) {
            const auto object = object_of(row);
            if (filters && !is_owned(object)) continue;
            if (is_about_tables() ? is_borrowed_table(object) : borrowed().keyspaces.contains(object.first))
                objects.insert(object);
        }
        // A keyspace that both have keeps the replication that drivers know.
        if (object_column_.empty()) {
            for (const auto row : own) objects.erase(object_of(row));
        }
        return objects;
    }

    Bytes frame_of(std::vector<Binder::Edit> edits) const {
        const auto bound = binder_.bind(select_.range, std::move(edits));
        auto parameters = request_.common_parameters();
        parameters.values = bound.values;
        Bytes frame;
        cql::encode_query(frame, {.version = request_.frame.version()}, bound.text, parameters);
        return frame;
    }

    const SplitRequest& request_;
    const cql::Statement& select_;
    const Binder& binder_;
    const Plan& plan_;
    const ListedObject listed_;
    const std::string_view object_column_;
    const bool selects_all_;
};

/// Whether this row of a DESCRIBE is about an object that the client may see. ScyllaDB also describes roles.
bool is_described(const cql::Row& row, const routing::Ownership* ownership) {
    using enum routing::Ownership::Kind;
    constexpr auto kKinds =
        std::to_array<std::pair<std::string_view, routing::Ownership::Kind>>({{"keyspace", keyspace},
                                                                              {"table", table},
                                                                              {"view", table},
                                                                              {"materialized_view", table},
                                                                              {"index", index},
                                                                              {"type", type},
                                                                              {"function", function},
                                                                              {"aggregate", function}});
    const auto name_in = [&row](std::string_view column) {
        return routing::bare_object_name(text_of(row[column].bytes()));
    };
    return std::ranges::any_of(kKinds, [&](const auto& one) {
        return one.first == text_of(row["type"].bytes()) && is_listed(ownership, one.second, name_in("keyspace_name"),
                                                                      one.second == keyspace ? "" : name_in("name"));
    });
}

Task<SplitResponse> describe_own_objects(SplitRequest* request) {
    const auto& piece = request->pieces.front();
    const auto version = request->frame.version();
    const auto sent = request->send(request->primary, cluster::text_request(version, piece.cql()));
    auto response = co_await sent->response;
    const auto all = rows_in(response);
    // DESCRIBE CLUSTER has other columns.
    if (!all || !all->column("keyspace_name")) co_return SplitResponse{std::move(response)};
    const auto& columns = all->columns();
    cql::RowsBuilder rows(columns.front().keyspace, columns.front().table);
    for (const auto& column : columns) rows.add_column(column.name, column.type);
    for (const auto row : *all) {
        if (!is_described(row, piece.plan->router->ownership().get())) continue;
        for (std::size_t at = 0; at < columns.size(); ++at) rows.add(row[at]);
    }
    if (const auto statement = piece.parse(); statement.table && rows.view().row_count() == 0) {
        co_return SplitResponse{
            error_frame(version, cql::ErrorCode::invalid, fmt::format("'{}' not found", statement.table.name))};
    }
    response.clear();
    cql::encode_rows(response, {.version = version}, rows.view());
    co_return SplitResponse{std::move(response)};
}

}  // namespace

Task<SplitResponse> schema_read(SplitRequest* request) {
    const auto& piece = request->pieces.front();
    if (!piece.plan->is_select) co_return co_await describe_own_objects(request);
    const auto side = request->primary;
    const auto select = piece.parse();
    const auto binder = Binder::make(select, piece.values);
    const bool asks_other =
        piece.plan->reads_borrowed_schema && request->shard.context().cluster(routing::other(side)).is_connected();
    if ((!binder || !asks_other) && !borrows_login(request->shard, request->client->identity(), side)) {
        const auto sent = request->send(side, copy_of(request->frame.whole));
        auto response = co_await sent->response;
        co_return SplitResponse{std::move(response), side};
    }
    if (!binder) co_return request->refusal("read the schema: " + binder.error().what);
    const SchemaMerge merge(*request, select, binder.value());
    const auto own = request->send(side, merge.own_request());
    const auto other = asks_other ? request->send(routing::other(side), merge.other_request()) : nullptr;
    const auto give_up = [other] {
        if (other) other->response.set(Bytes());
    };
    const auto timer = Shard::here().call_in(request->shard.options().shadow_timeout, give_up);
    auto own_response = co_await own->response;
    Bytes other_response;
    if (other) other_response = co_await other->response;
    Shard::here().cancel(timer);
    const auto rows = rows_in(own_response);
    if (!rows) co_return SplitResponse{std::move(own_response)};
    co_return merge.respond(*rows, rows_in(other_response));
}

}  // namespace penumbra::proxy
