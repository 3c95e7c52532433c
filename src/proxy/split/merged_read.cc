#include "proxy/split/merged_read.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "cluster/raw_reply.h"
#include "cql/types/scalars.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/paging.h"
#include "proxy/plan/mergeable.h"
#include "proxy/shard/shard_services.h"
#include "proxy/split/merge_cursor.h"
#include "proxy/split/merge_query.h"
#include "proxy/split/permissions.h"
#include "sync/pending/effect.h"

namespace penumbra::proxy {

using routing::Side;

namespace {

constexpr std::uint64_t kMinFetchRows = 64;
constexpr std::uint64_t kMaxFetchRows = 5000;
constexpr std::string_view kInvalidPagingState = "Invalid value for the paging state";
/// For which a read may delay a resync or a switch while it waits for the replay.
constexpr Nanos kDrainGrace = Millis(2);

const PlanPart& read_part(const SplitRequest& request) {
    return request.pieces.front().plan->parts.front();
}

const cql::Table* read_table(const SplitRequest& request) {
    return request.pieces.front().plan->table_of(read_part(request));
}

std::vector<routing::Route> read_routes(const SplitRequest& request) {
    return routes_of(read_part(request), request.pieces.front().values);
}

bool has_two_primaries(const SplitRequest& request) {
    const auto routes = read_routes(request);
    const auto primary = [](const routing::Route& route) { return routing::primary_of(route.phase); };
    return std::ranges::adjacent_find(routes, std::not_equal_to(), primary) != routes.end();
}

sync::Rows rows_read_by(const SplitRequest& request) {
    const auto& part = read_part(request);
    const auto* table = read_table(request);
    const bool is_view = table != nullptr && table->is_view;
    sync::Rows rows{part.keyspace, is_view ? table->base : part.table};
    if (!is_view) append_partition_key(part, request.pieces.front().values, rows.partition_key);
    return rows;
}

bool lacks_schema_change(const SplitRequest& request, Side side) {
    const auto rows = rows_read_by(request);
    return request.shard.context().owed_schema->concerns(side, rows.keyspace, rows.table);
}

/// Whether a write to the read's rows timed out on `side` while that was the primary. It may have arrived there after
/// the switch, and its follow-up will then remove it. This looks into the journal only within `late-writes` of a
/// switch.
bool may_show_late_write(const SplitRequest& request, routing::ScopeId scope, Side side) {
    return request.shard.context().follow_ups->rows().has_follow_up(routing::other(side), scope,
                                                                    rows_read_by(request)) &&
           !INJECT("proxy.read_late_write_from_shadow");
}

/// Whether the read's own rows have no pending write from before it. Later writes have ids from `first_later`.
bool has_rows_in_step(const SplitRequest& request, routing::ScopeId scope, Side side, std::int64_t started,
                      journal::EntryId first_later) {
    const auto& context = request.shard.context();
    // The index knows an entry only when its request has ended.
    return context.journal->first_under_way(sync::write_stream(side), scope.value()) >= first_later &&
           !context.follow_ups->rows().has_pending(side, scope, rows_read_by(request), started);
}

std::string read_refusal(const SplitRequest& request, std::string_view why) {
    const auto& part = read_part(request);
    return fmt::format(
        "serve this read of {}.{}, whose tenants are on different clusters: {}. Restrict {} to one tenant, or set "
        "unmergeable-reads to source to accept stale rows",
        part.keyspace, part.table, why, request.shard.router()->tenant_column_of(part.keyspace, part.table));
}

/// Waits until `side` has every acknowledged write of the read's rows. Returns false if it does not get them in time,
/// or if it is a shadow that is not proven whole.
///
/// A resync waits for the requests that were in flight before it. So the read sees no part of a newer resync, but has
/// to start over to let an older one run.
Task<bool> catches_up(SplitRequest* request, Side side) {
    const auto& clock = Shard::here().clock();
    const auto started = clock.wall_micros();
    const auto first_later = request->shard.context().journal->next_id();
    // A refusal costs the application its whole read, so a shadow that is up gets half of the request's time.
    const auto& options = request->shard.options();
    const bool is_up = request->shard.context().cluster(side).is_connected();
    const auto patience = std::max<Nanos>(options.shadow_timeout, is_up ? options.request_timeout / 2 : Nanos(0));
    const auto arrived = request->by().at - options.request_timeout;
    const auto by = Deadline{arrived + patience}.or_sooner(request->by());
    if (INJECT("proxy.read_unproven_shadow")) co_return true;
    const auto routes = read_routes(*request);
    const auto is_awaited = [request](const routing::Route& route) {
        return request->shard.gate(route.scope).is_draining();
    };
    std::vector<const Notifier*> notifiers{&request->shard.context().journal->changed()};
    for (const auto& route : routes) notifiers.push_back(&request->shard.gate(route.scope).draining_began());
    for (const auto& route : routes) {
        if (routing::primary_of(route.phase) == side) continue;
        if (!routing::waits_for_shadow(route.phase) || lacks_schema_change(*request, side)) co_return false;
        if (may_show_late_write(*request, route.scope, side)) co_return false;
        for (bool has_waited = false;; has_waited = true) {
            const auto seen = Notifier::version_of(notifiers);
            if (!request->shard.context().whole_shadows->contains(route.scope)) co_return false;
            const auto pending =
                request->shard.context().journal->owed_of(static_cast<std::uint8_t>(side), route.scope.value());
            if (pending.set_aside > 0) co_return false;  // A rejected write waits for an operator.
            // A range also stands for the writes since it was appended.
            const bool has_ranges = pending.tagged(sync::tag::kRange) > 0;
            if (pending.entries == 0 || (!has_ranges && pending.oldest_appended_at > started)) break;
            if (!has_ranges && has_rows_in_step(*request, route.scope, side, started, first_later)) break;
            if (by.passed(clock.now())) co_return false;
            const bool delays_others = std::ranges::any_of(routes, is_awaited);
            request->starts_over |= has_waited && delays_others;
            if (request->starts_over) co_return false;
            const auto until = delays_others ? by.or_sooner(Deadline::in(clock, kDrainGrace)) : by;
            co_await Notifier::wait_for_any(notifiers, seen, until);
        }
    }
    co_return true;
}

/// Whether a write of the read's rows may have timed out on the shadow `side` since the read was sent. The response may
/// then show a later write without that one.
bool may_have_skipped_write(const SplitRequest& request, Side side, SteadyTime sent_at) {
    const auto& clock = Shard::here().clock();
    if (clock.now() - sent_at < request.shard.options().shadow_timeout) return false;
    auto& pending = request.shard.context().follow_ups->rows();
    return std::ranges::any_of(read_routes(request), [&](const routing::Route& route) {
        return routing::primary_of(route.phase) != side &&
               pending.has_pending(side, route.scope, rows_read_by(request), clock.wall_micros());
    });
}

/// `side` may not be the authority of all the rows. The other cluster then has to allow the read too.
Task<SplitResponse> read_one_cluster(SplitRequest* request, Side side) {
    const auto is_elsewhere = [side](const routing::Route& route) { return routing::primary_of(route.phase) != side; };
    if (std::ranges::any_of(read_routes(*request), is_elsewhere)) {
        auto refusal = co_await refusal_to_read(request, read_table(*request), routing::other(side));
        if (refusal) co_return SplitResponse{std::move(*refusal)};
    }
    const auto sent = request->send(side, copy_of(request->frame.whole));
    auto response = co_await sent->response;
    co_return SplitResponse{std::move(response), side};
}

/// Nothing if `side` may lack a write of the read's rows.
Task<std::optional<SplitResponse>> read_in_step(SplitRequest* request, Side side) {
    const bool in_step = co_await catches_up(request, side);
    if (request->starts_over) co_return SplitResponse{};
    if (!in_step) co_return std::nullopt;
    const auto sent_at = Shard::here().clock().now();
    auto response = co_await read_one_cluster(request, side);
    request->starts_over |= cluster::is_result(response.frame) && may_have_skipped_write(*request, side, sent_at);
    co_return response;
}

Task<SplitResponse> read_unmergeable(SplitRequest* request, Side side, std::string why_not_merged) {
    if (side == Side::source && request->shard.context().allows_stale_reads)
        co_return co_await read_one_cluster(request, side);
    auto response = co_await read_in_step(request, side);
    if (response) co_return std::move(*response);
    co_return co_await request->refuse(read_refusal(*request, why_not_merged));
}

/// The next page of a read that began on one cluster, which is not the primary of all its rows any more.
Task<SplitResponse> continue_read(SplitRequest* request, Side side) {
    auto response = co_await read_in_step(request, side);
    if (response) co_return std::move(*response);
    const auto& part = read_part(*request);
    co_return request->refusal(
        fmt::format("continue this read of {}.{}: its first page is from before a switch, and the {} may lack "
                    "writes, so the read must start again",
                    part.keyspace, part.table, routing::to_string(side)));
}

/// Whether the response is the refusal of Cassandra's guardrail page_size_fail_threshold.
bool refuses_page_size(const Bytes& response) {
    const auto frame = cql::view_frame(response, cql::Direction::response);
    if (!frame || frame.value().header.opcode != cql::Opcode::error) return false;
    const auto error = cql::decode_error(frame.value());
    return error && error.value().message.find("Guardrail page_size") != std::string_view::npos;
}

/// Produces one page of a merged read. Rows of both clusters are consumed in order, including the rows that are
/// dropped. Both clusters therefore stay at one position, and a switch between two pages loses or repeats no row.
class PageMerger {
  public:
    PageMerger(SplitRequest& request, MergeQuery query, MergeCursor cursor)
        : request_(request),
          query_(std::move(query)),
          cursor_(std::move(cursor)),
          memory_(request.shard.memory()),
          rows_(read_part(request).keyspace, read_part(request).table) {
        const auto epoch = request.pieces.front().plan->router->epoch().value();
        const bool same_epoch = std::exchange(cursor_.epoch, epoch) == epoch;
        const auto routes = read_routes(request);
        for (const auto side : routing::kSides) {
            auto& position = cursor_.sides[static_cast<std::size_t>(side)];
            position.is_exhausted &= same_epoch;
            if (std::ranges::any_of(routes,
                                    [side](const auto& route) { return routing::primary_of(route.phase) == side; }))
                inputs_.push_back({side, &position});
        }
        if (request.parameters.page_size > 0) {
            const auto asked = static_cast<std::uint64_t>(*request.parameters.page_size);
            // A guardrail may refuse pages that are larger than the client's.
            max_fetch_rows_ = std::clamp(asked, kMinFetchRows, kMaxFetchRows);
            if (!counts()) page_size_ = asked;
        }
        fetch_rows_ = std::clamp(query_.limit(), kMinFetchRows, max_fetch_rows_);
    }

    Task<SplitResponse> run() {
        const auto& options = request_.shard.options();
        while (cursor_.rows < query_.limit()) {
            for (auto& input : inputs_) skip_consumed(input);
            if (std::ranges::all_of(inputs_, [](const Input& input) { return input.position->is_exhausted; })) break;
            const bool needs_rows = std::ranges::any_of(inputs_, &Input::needs_page);
            const auto left = request_.by().left(Shard::here().now());
            const bool is_large = bytes_ > options.max_frame_bytes;
            if (page_size_ && (returned_ == page_size_ || is_large ||
                               (needs_rows && has_consumed_ && left < options.request_timeout / 2)))
                co_return respond(cursor_.encode());
            if (is_large)
                co_return request_.refusal(read_refusal(request_, "the result exceeds max-frame and requires paging"));
            if (left <= Nanos(0))
                co_return failure(cql::ErrorCode::read_timeout, "a read that spans both clusters timed out",
                                  cql::ReadTimeout{request_.parameters.consistency, 0, 1, 0});
            if (!needs_rows) {
                consume();
                continue;
            }
            auto error = co_await fetch();
            if (error) co_return std::move(*error);
        }
        co_return respond({});
    }

  private:
    struct Input {
        Side side;
        MergeCursor::Side* position;
        std::optional<cql::Rows> page = {};
        std::vector<MergeQuery::Key> keys = {};
        std::size_t next = 0;

        bool needs_page() const { return !page && !position->is_exhausted; }
    };

    bool counts() const { return !query_.count_name().empty(); }

    SplitResponse failure(cql::ErrorCode code, std::string_view message, cql::ErrorDetail detail = {}) const {
        return {error_frame(request_.frame.version(), code, message, std::move(detail))};
    }

    /// Afterwards the input has a row after the cursor, or no page.
    void skip_consumed(Input& input) const {
        if (!input.page) return;
        while (input.next < input.keys.size() && !cursor_.last_key.empty() &&
               std::is_lteq(query_.compare(input.keys[input.next], cursor_.last_key)))
            ++input.next;
        if (input.next < input.keys.size()) return;
        if (const auto& more = input.page->paging_state()) {
            input.position->page = *more;
        } else {
            input.position->is_exhausted = true;
        }
        input.page.reset();
    }

    Task<std::optional<SplitResponse>> fetch() {
        std::vector<std::pair<Input*, SubrequestPtr>> running;
        for (auto& input : inputs_) {
            if (!input.needs_page()) continue;
            auto parameters = request_.common_parameters();
            parameters.values = query_.text().values;
            parameters.page_size = static_cast<std::int32_t>(fetch_rows_);
            if (!input.position->page.empty()) parameters.paging_state = input.position->page;
            Bytes frame;
            cql::encode_query(frame, {.version = request_.frame.version()}, query_.text().text, parameters);
            running.emplace_back(&input, request_.send(input.side, std::move(frame)));
        }
        const auto asked = fetch_rows_;
        // A further page is needed when many rows are dropped.
        if (has_consumed_) fetch_rows_ = std::min(fetch_rows_ * 2, max_fetch_rows_);
        for (const auto& one : running) {
            auto response = co_await one.second->response;
            if (asked > 1 && refuses_page_size(response)) {
                fetch_rows_ = max_fetch_rows_ = asked / 2;
                continue;
            }
            if (one.second->primary.outcome != LegOutcome::ok) co_return SplitResponse{std::move(response)};
            if (const auto loaded = load(*one.first, response); !loaded)
                co_return request_.refusal(read_refusal(request_, loaded.error().what));
        }
        auto bytes = bytes_;
        for (const auto& input : inputs_) bytes += input.page ? input.page->byte_count() : 0;
        memory_.clear();
        if (!memory_.try_add(2 * bytes))
            co_return failure(cql::ErrorCode::overloaded,
                              "the proxy does not have enough memory to merge this read; use a smaller page size");
        co_return std::nullopt;
    }

    void describe(const std::vector<cql::Column>& columns) {
        columns_ = columns;
        if (counts()) rows_.add_column(query_.count_name(), cql::scalar(cql::TypeKind::bigint));
        for (auto column = query_.hidden_columns(); column < columns.size(); ++column)
            rows_.add_column(columns[column].name,
                             cql::as_cassandra_sends(columns[column].type, request_.frame.version()));
    }

    Status load(Input& input, const Bytes& response) {
        TRY(const auto frame, cql::view_frame(response, cql::Direction::response));
        TRY(input.page, cql::Rows::from(frame));
        const auto& columns = input.page->columns();
        if (columns_.empty()) describe(columns);
        const auto same = [&](const cql::Column& a, const cql::Column& b) {
            return query_.hidden_columns() > 0 || a.name == b.name;
        };
        if (rows_.column_count() == 0 || columns.size() < query_.hidden_columns() ||
            !std::ranges::equal(columns, columns_, same))
            return fail(Errc::conflict, "the clusters return different columns (see `penumbra schema diff`)");
        input.next = 0;
        input.keys.clear();
        for (const auto row : *input.page) {
            auto key = query_.key_of(row);
            if (!input.keys.empty() && std::is_gteq(query_.compare(input.keys.back(), key)))
                return fail(Errc::unsupported, fmt::format("the {} does not return its rows in key order",
                                                           routing::to_string(input.side)));
            input.keys.push_back(std::move(key));
        }
        return ok();
    }

    /// Consumes the smallest key, and returns its row to the client if the row's primary has it.
    void consume() {
        const MergeQuery::Key* smallest = nullptr;
        for (const auto& input : inputs_) {
            if (input.page && (!smallest || std::is_lt(query_.compare(input.keys[input.next], *smallest))))
                smallest = &input.keys[input.next];
        }
        cursor_.last_key = *smallest;
        has_consumed_ = true;
        // The target comes first: a row on the source may lack the tenant that it has on the target.
        for (auto input = inputs_.rbegin(); input != inputs_.rend(); ++input) {
            if (!input->page || std::is_neq(query_.compare(input->keys[input->next], *smallest))) continue;
            const auto row = (*input->page)[input->next];
            if (routing::primary_of(read_part(request_).routes->of_tenant(query_.tenant_of(row).bytes()).phase) !=
                input->side)
                continue;
            ++returned_;
            ++cursor_.rows;
            for (auto column = query_.hidden_columns(); column < columns_.size(); ++column) {
                rows_.add(row[column]);
                bytes_ += sizeof(std::int32_t) + row[column].bytes().size();
            }
            return;
        }
    }

    SplitResponse respond(const Bytes& paging_state) {
        const auto version = request_.frame.version();
        if (counts()) rows_.add(cql::encode_bigint(static_cast<std::int64_t>(returned_)));
        if (columns_.empty()) return failure(cql::ErrorCode::protocol_error, kInvalidPagingState);
        auto view = rows_.view();
        if (!paging_state.empty()) view.metadata.paging_state = paging_state;
        SplitResponse response;
        cql::encode_rows(response.frame, {.version = version}, view);
        return response;
    }

    SplitRequest& request_;
    const MergeQuery query_;
    MergeCursor cursor_;
    MemoryHold memory_;
    cql::RowsBuilder rows_;
    std::vector<Input> inputs_;  ///< the clusters that are the primary of some row
    std::vector<cql::Column> columns_;
    std::optional<std::uint64_t> page_size_;
    std::uint64_t fetch_rows_ = 0;
    std::uint64_t max_fetch_rows_ = kMaxFetchRows;
    std::uint64_t returned_ = 0;
    std::size_t bytes_ = 0;
    bool has_consumed_ = false;
};

Result<MergeQuery> plan_merge(const SplitRequest& request) {
    const auto& piece = request.pieces.front();
    const auto& router = *piece.plan->router;
    const auto* table = read_table(request);
    if (!table) return fail(Errc::not_found, "the table is unknown");
    const auto select = piece.parse();
    const auto tenant_column = router.tenant_column_of(table->keyspace, table->name);
    const auto obstacle = merge_obstacle(select, *table, *router.schema(), tenant_column);
    if (!obstacle.empty()) return fail(Errc::unsupported, fmt::format("{} cannot be merged", obstacle));
    return MergeQuery::make(select, piece.values, *table, tenant_column);
}

}  // namespace

Task<SplitResponse> merged_read(SplitRequest* request) {
    const auto state = request->parameters.paging_state.value_or(cql::CellView()).bytes();
    auto query = plan_merge(*request);
    if (!is_merged_paging_state(state) && (!query || !state.empty())) {
        const auto tagged = untag_paging_state(state);
        // Some rows are not target_only here, so a state without a tag is the source's.
        const auto side = tagged ? tagged->side : Side::source;
        const bool is_unmergeable = !query && (state.empty() || has_two_primaries(*request));
        Task<SplitResponse> reading =
            is_unmergeable ? read_unmergeable(request, side, query.error().what) : continue_read(request, side);
        co_return co_await std::move(reading);
    }
    auto cursor = state.empty() ? Result<MergeCursor>(MergeCursor()) : MergeCursor::decode(state);
    if (!query || !cursor || (!state.empty() && !query.value().is_key(cursor.value().last_key)))
        co_return SplitResponse{
            error_frame(request->frame.version(), cql::ErrorCode::protocol_error, kInvalidPagingState)};
    PageMerger merger(*request, std::move(query).value(), std::move(cursor).value());
    co_return co_await merger.run();
}

}  // namespace penumbra::proxy
