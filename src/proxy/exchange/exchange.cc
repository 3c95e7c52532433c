#include "proxy/exchange/exchange.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "cql/language/parser.h"
#include "cql/protocol/frame_edit.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/paging.h"
#include "proxy/client/usage_report.h"
#include "proxy/mirror/conditional_write.h"
#include "proxy/mirror/effect_writes.h"
#include "proxy/plan/cdc_read.h"
#include "proxy/plan/closed_rows.h"
#include "proxy/proxy_shard.h"
#include "proxy/split/merged_read.h"
#include "proxy/split/schema_read.h"
#include "proxy/split/split_write.h"

namespace penumbra::proxy {

using cluster::Applied;

namespace {

constexpr std::size_t kKeptCapacity = 64 * 1024;

void recycle(Bytes& buffer) {
    if (buffer.capacity() > kKeptCapacity) {
        Bytes().swap(buffer);
    } else {
        buffer.clear();
    }
}

/// Whether each cluster is the primary of some rows in every table of the statement.
bool has_two_primaries(const Plan& plan) {
    return !plan.parts.empty() && std::ranges::none_of(plan.parts, [](const auto& part) {
        return routing::share_primary(part.routes->phases());
    });
}

}  // namespace

// ---- beginning

void Exchange::begin(ClientPtr client, const cql::FrameView& frame) {
    ASSERT(!active_);
    active_ = true;
    client_ = std::move(client);
    client_->exchange_began();
    stream_ = frame.header.stream;
    version_ = frame.version();
    opcode_ = frame.header.opcode;
    if (!session_keyspace_.empty() || !client_->keyspace().empty()) session_keyspace_ = client_->keyspace();
    frame_.assign(frame.whole.begin(), frame.whole.end());
    view_ = {frame.header, frame_};
    shard_.watch_request(*this);
    if (view_.header.has(kForwardedFlag) && !takes_forwarded()) [[unlikely]]
        return;
    if (decode()) start();
}

void Exchange::begin(ClientPtr client, SubrequestPtr part) {
    subrequest_ = std::move(part);
    begin(std::move(client), cql::view_frame(subrequest_->frame, cql::Direction::request).value());
}

bool Exchange::decode() {
    const auto refuse = [this](const Error& error) {
        reply_error(cql::ErrorCode::protocol_error, error.what);
        answered_ = true;
        finish();
        return false;
    };
    if (opcode_ == cql::Opcode::query) {
        auto query = cql::decode_query(view_);
        if (!query) return refuse(query.error());
        prefix_ = query.value().prefix;
        parameters_ = query.value().parameters;
        query_ = query.value().query;
        add_text(query_, parameters_.values);
    } else if (opcode_ == cql::Opcode::prepare) {
        auto prepare = cql::decode_prepare(view_);
        if (!prepare) return refuse(prepare.error());
        parameters_ = {};
        prefix_ = prepare.value().prefix;
        query_ = prepare.value().query;
        if (prepare.value().keyspace) session_keyspace_ = *prepare.value().keyspace;
        add_text(query_, {});
    } else if (opcode_ == cql::Opcode::execute) {
        if (auto decoded = cql::decode_execute(view_, prefix_, executed_, parameters_); !decoded)
            return refuse(decoded.error());
        if (!add_prepared(executed_.id, parameters_.values)) return false;
    } else {
        auto batch = cql::decode_batch(view_);
        if (!batch) return refuse(batch.error());
        prefix_ = batch.value().prefix;
        parameters_ = batch.value().parameters;
        batch_type_ = batch.value().type;
        children_ = batch.value().children;
        for (const auto& child : children_) {
            if (!child.prepared) {
                add_text(child.query, child.values);
            } else if (!add_prepared(child.id, child.values)) {
                return false;
            }
        }
    }
    if (parameters_.keyspace) session_keyspace_ = *parameters_.keyspace;
    if (parameters_.paging_state && parameters_.paging_state->has_value()) {
        if (const auto tagged = untag_paging_state(parameters_.paging_state->bytes())) page_side_ = tagged->side;
    }
    return true;
}

bool Exchange::add_prepared(BytesView id, const cql::ValuesView& values) {
    const auto& prepared = shard_.statements().find(id);
    if (!prepared) {
        // Prepared before our restart, or so long ago that it was dropped: every driver prepares again on this answer.
        reply_unprepared(id);
        answered_ = true;
        finish();
        return false;
    }
    auto& piece = pieces_.emplace_back();
    piece.values = values;
    piece.prepared = prepared;
    return true;
}

void Exchange::add_text(std::string_view text, const cql::ValuesView& values) {
    auto& piece = pieces_.emplace_back();
    piece.values = values;
    piece.text = text;
}

void Exchange::plan_pieces() {
    const auto& router = shard_.router();
    kind_ = Plan::Kind::read;
    mirroring_ = Mirroring::exact;
    needs_keyspace_ = has_strange_piece_ = repeats_names_ = binds_json_ = has_json_condition_ = has_observations_ =
        needs_screening_ = false;
    for (auto& piece : pieces_) {
        if (piece.prepared) {
            piece.plan = Statements::plan_of(*piece.prepared, router);
        } else {
            if (!piece.plan || piece.plan->router != router) {
                piece.plan = piece.evaluated ? make_plan(cql::parse(piece.text), session_keyspace_, router)
                                             : shard_.texts().plan(piece.text, session_keyspace_, router);
            }
            needs_keyspace_ |= piece.plan->needs_keyspace;
        }
        repeats_names_ |= piece.plan->repeated_names != nullptr;
        binds_json_ |= !piece.plan->json.empty() || piece.plan->has_json_statics;
        has_observations_ |= !piece.plan->observations.empty();
        needs_screening_ |= piece.plan->needs_screening;
        has_json_condition_ |= piece.plan->has_json_condition;
        // A batch that also writes to a system table is still a write: its other rows belong on both clusters.
        if (piece.plan->kind == Plan::Kind::write) kind_ = Plan::Kind::write;
        if (piece.plan->kind == Plan::Kind::primary_only && kind_ == Plan::Kind::read) kind_ = Plan::Kind::primary_only;
        mirroring_ = std::max(mirroring_, piece.plan->mirroring);
        has_strange_piece_ |= piece.plan->not_understood;
    }
    if (opcode_ == cql::Opcode::batch && kind_ == Plan::Kind::read) kind_ = Plan::Kind::write;
}

bool Exchange::hand_over() {
    if (opcode_ == cql::Opcode::prepare) return false;
    const auto is_forwarded = [](const Plan& plan) {
        return plan.kind == Plan::Kind::read || plan.kind == Plan::Kind::write || plan.kind == Plan::Kind::primary_only;
    };
    if (pieces_.size() == 1 && is_forwarded(*pieces_.front().plan)) return false;
    // A batch has a say of its own only where one of its statements may not be run at all.
    const auto refused =
        std::ranges::find_if(pieces_, [](const auto& one) { return one.plan->kind == Plan::Kind::protected_table; });
    if (opcode_ == cql::Opcode::batch && refused == pieces_.end()) return false;
    const auto& piece = refused != pieces_.end() ? *refused : pieces_.front();
    const auto kind = piece.plan->kind;
    if (is_forwarded(*piece.plan)) return false;
    if (piece.prepared) {
        // What it means was said when it was prepared, whatever has been USEd since.
        const auto& text = *piece.prepared->text;
        client_->run(stream_, kind, frame_, text.text(), *text.statement, text.keyspace);
    } else {
        client_->run(stream_, kind, frame_, piece.text, cql::parse(piece.text), session_keyspace_);
    }
    answered_ = true;
    finish();
    return true;
}

bool Exchange::pass_gates() {
    for (const auto scope : scopes_) {
        auto& gate = shard_.gate(scope);
        if (gate.stops(*this) && !INJECT("proxy.forget_fence")) {
            leave_gates();
            waiting_at_ = &gate;
            if (!is_held_) {
                is_held_ = true;
                held_since_ = Shard::here().now();
                held_for_place_ = !gate.is_closed();
            }
            gate.wait(*this, held_since_ + shard_.max_hold());
            return false;
        }
        entered_.emplace_back(&gate, gate.enter());
        if (kind_ == Plan::Kind::write) gate.open_writes().begin();
        if (gate.has_place_of(*this)) [[unlikely]]
            meets_repair_ = true;
    }
    if (is_held_) [[unlikely]]
        count_hold();
    return true;
}

void Exchange::count_hold() {
    auto& counters = shard_.counters();
    ++counters.held;
    // The turn's time is when the fence opened; what waits in the socket was never ours to hold.
    const auto held = Shard::here().clock().now() - held_since_;
    shard_.served().held(held);
    const auto waited = static_cast<std::uint64_t>(held.count());
    counters.longest_hold_nanos = std::max(counters.longest_hold_nanos, waited);
    if (held_for_place_) {
        ++counters.held_for_places;
        counters.longest_place_hold_nanos = std::max(counters.longest_place_hold_nanos, waited);
    }
    is_held_ = false;
}

bool Exchange::may_write_to(const sync::Place& place) const {
    // A serial read ends what Paxos had begun: it may write.
    if (kind_ != Plan::Kind::write && !cql::is_serial(parameters_.consistency)) return false;
    for (const auto& piece : pieces_) {
        if (piece.plan->parts.empty()) return true;  // what it touches is not known
        for (const auto& part : piece.plan->parts) {
            if (!place.is_of(part.keyspace, part.table)) continue;
            const auto partition = token_of(part, piece.values, shard_.scratch());
            if (!partition || place.has(*partition)) return true;
        }
    }
    return false;
}

void Exchange::start() {
    if (subrequest_) [[unlikely]]
        return start_subrequest();
    waiting_at_ = nullptr;
    waiting_for_schema_ = false;
    plan_pieces();
    if (hand_over()) return;

    Phases phases;
    scopes_.clear();
    if (opcode_ == cql::Opcode::prepare) {
        const auto& plan = *pieces_.front().plan;
        kind_ = Plan::Kind::read;
        if (plan.unknown_table && !refreshed_ && shard_.may_borrow_schema()) return refresh_schema();
        phases.push_back(preparing_phase(plan));
    } else {
        const bool unknown = std::ranges::any_of(pieces_, [](const auto& piece) { return piece.plan->unknown_table; });
        if (unknown && !refreshed_) return refresh_schema();
        for (const auto& piece : pieces_) collect_routes(*piece.plan, piece.values, phases, scopes_);
        if (mirroring_ == Mirroring::resync) [[unlikely]]
            note_conditions();
    }
    phase_ = phases.empty()       ? shard_.router()->default_phase()
             : phases.size() == 1 ? phases.front()
                                  : routing::meet(phases);
    if (shard_.router()->has_cleanups() && refuse_write_below_cleanup()) [[unlikely]]
        return;
    if (shard_.fleet() && is_elsewhere()) [[unlikely]]
        return;
    if (needs_screening_ && screen()) [[unlikely]]
        return;
    if (mirroring_ == Mirroring::resync && !take_turn()) [[unlikely]]
        return;
    if (opcode_ != cql::Opcode::prepare && !pass_gates()) return;
    if ((phases.size() > 1 || parameters_.paging_state) && needs_split(phases)) [[unlikely]] {
        if (kind_ == Plan::Kind::write && !evaluate_volatiles()) return;
        is_split_ = true;
        shard_.tasks().spawn(run_split(this));
        return;
    }
    dispatch();
}

void Exchange::refresh_schema() {
    refreshed_ = true;
    waiting_for_schema_ = true;
    phase_ = shard_.router()->default_phase();
    shard_.start_after_refresh(*this);
}

bool Exchange::screen() {
    if (opcode_ == cql::Opcode::prepare) return false;
    for (const auto& piece : pieces_) {
        const auto why = closure_of(*piece.plan, piece.values);
        if (why.empty()) continue;
        if (is_held_) count_hold();
        ++shard_.counters().errors;
        count_failure();
        reply_error(cql::ErrorCode::overloaded, why);
        note_answered();
        finish();
        return true;
    }
    if (refuse_unsafe()) return true;
    if (kind_ == Plan::Kind::read && pieces_.front().plan->estimated) route_estimates();
    if (kind_ != Plan::Kind::read || !pieces_.front().plan->reads_borrowed_schema || has_cursor()) return false;
    is_split_ = true;
    shard_.tasks().spawn(run_split(this));
    return true;
}

bool Exchange::take_turn() {
    if (conditional_ || kind_ != Plan::Kind::write || !routing::is_shadowed(phase_) || !is_conditional()) return true;
    find_token();
    if (!token_) return true;
    conditional_ = std::make_shared<ConditionalWrite>(shard_, pieces_.front().plan->parts.front(), *token_);
    return conditional_->take_turn([this] { start(); });
}

void Exchange::decide_on_row_copy() {
    shadow_hook_.unlink();
    if (primary_.outcome != Outcome::ok || nothing_changed_) return conditional_->pass_turn();
    const auto& piece = pieces_.front();
    copies_row_ = pieces_.size() == 1 && piece.plan->read_back && !piece.values.named() && !meets_repair_ &&
                  routing::waits_for_shadow(phase_) && conditional_->is_ordered() &&
                  shard_.context().cluster(routing::other(primary_.side)).is_connected();
    if (!copies_row_) conditional_->end_turn();
}

bool Exchange::may_send_effect() const {
    return mirroring_ == Mirroring::resync && routing::waits_for_shadow(phase_) && !subrequest_ && !meets_repair_ &&
           !has_strange_piece_ && (conditional_ ? conditional_->is_ordered() : !is_conditional()) &&
           !has_unrepeatable_values() && !is_backdated() && !is_postdated() &&
           shard_.context().cluster(routing::other(routing::primary_of(phase_))).is_connected() &&
           !INJECT("proxy.journal_effect_only");
}

void Exchange::make_direct_effect() {
    std::vector<sync::EffectWrite> writes;
    const auto timestamp = effect_timestamp();
    for (const auto& piece : pieces_) append_effect_writes(piece, timestamp, writes);
    direct_effect_ = DirectEffect::make(std::move(writes));
    compares_lists_ = direct_effect_ != nullptr;
}

void Exchange::begin_list_write() {
    for (const auto& piece : pieces_) {
        if (!piece.plan->orders_lists) continue;
        for (const auto& part : piece.plan->parts) {
            const auto token = token_of(part, piece.values, shard_.scratch());
            if (!token || std::ranges::count(list_partitions_, *token) > 0) continue;
            list_partitions_.push_back(*token);
            overlaps_list_write_ |= shard_.context().list_writes->begin(*token);
        }
    }
}

void Exchange::copy_row() {
    shadow_.side = routing::other(primary_.side);
    shadow_.outcome = Outcome::pending;
    // A read at the level of the commit sees it. Not every server reads at EACH_QUORUM.
    const auto committed = parameters_.consistency == cql::Consistency::each_quorum ? cql::Consistency::local_quorum
                                                                                    : parameters_.consistency;
    conditional_->copy(
        RowCopy(*pieces_.front().plan, pieces_.front().values), primary_.side,
        {{first_read().value_or(committed), client_->datacenter(primary_.side)},
         {level_on(Role::shadow).value_or(cql::Consistency::local_quorum), client_->datacenter(shadow_.side)}},
        [this](Outcome outcome) {
            shadow_.outcome = outcome;
            if (!conditional_->has_sent_copy() && request_hook_.is_linked() && may_send_effect()) make_direct_effect();
            if (direct_effect_) {
                copies_row_ = false;
                shadow_.outcome = Outcome::unused;
            }
            advance();
        });
}

bool Exchange::needs_split(const Phases& phases) const {
    if (kind_ == Plan::Kind::write) return !routing::share_clusters(phases) && touches_rows();
    if (kind_ != Plan::Kind::read || !touches_rows() || !pieces_.front().plan->is_select) return false;
    // A trace may be on either cluster.
    const auto issuer = page_side_.value_or(issuer_of_untagged(phase_));
    const bool follows_old_primary = has_cursor() && issuer != routing::primary_of(phase_) &&
                                     !routing::is_system_keyspace(pieces_.front().plan->parts.front().keyspace);
    return !routing::share_primary(phases) || follows_old_primary ||
           (parameters_.paging_state && is_merged_paging_state(parameters_.paging_state->bytes()));
}

Task<void> Exchange::run_split(Exchange* self) {
    const auto own_timestamp = self->parameters_.timestamp ? self->parameters_.timestamp : self->timestamp_;
    SplitRequest request{.shard = self->shard_,
                         .client = self->client_,
                         .frame = self->view_,
                         .pieces = self->pieces_,
                         .parameters = self->parameters_,
                         .keyspace = self->session_keyspace_,
                         .batch_type = self->batch_type_,
                         .timestamp = own_timestamp.value_or(self->shard_.next_timestamp()),
                         .by = {self->request_due_}};
    const bool reads_schema = self->pieces_.front().plan->reads_borrowed_schema && !self->has_cursor();
    auto* const run = self->kind_ == Plan::Kind::write ? split_write : reads_schema ? schema_read : merged_read;
    auto running = run(&request);
    const auto response = co_await std::move(running);
    if (self->needs_lease_ && self->lost_lease())
        self->answer_failure(Error(Errc::timeout, "the fleet may have a new leader"), Applied::unknown);
    if (!self->answered_) {
        const auto frame = cql::view_frame(response.frame, cql::Direction::response).value();
        self->note_answered();
        if (frame.header.opcode == cql::Opcode::error) ++self->shard_.counters().errors;
        self->client_->reply(self->stream_, frame, response.paged_by);
    }
    for (const auto& finished : request.unfinished) co_await finished;
    self->is_split_ = false;
    self->finish();
}

void Exchange::start_subrequest() {
    session_keyspace_ = subrequest_->keyspace;
    phase_ = subrequest_->route.phase;
    scopes_ = subrequest_->route.scopes;
    plan_pieces();
    if (opcode_ == cql::Opcode::prepare) kind_ = Plan::Kind::read;
    if (kind_ == Plan::Kind::write && !parameters_.timestamp) timestamp_ = subrequest_->timestamp;
    if (subrequest_->by_resync) mirroring_ = Mirroring::resync;
    dispatch();
}

void Exchange::adopt(const LegResult& sent) {
    const bool is_primary = sent.side == routing::primary_of(phase_);
    auto& leg = is_primary ? primary_ : shadow_;
    leg.side = sent.side;
    leg.ended_there = sent.ended_there;
    // A statement that depends on state may have had another effect on the shadow.
    leg.outcome = !is_primary && mirroring_ == Mirroring::resync ? Outcome::unknown : sent.outcome;
    if (!is_primary) {
        primary_.send(routing::primary_of(phase_));
    } else if (sent.outcome == Outcome::ok) {
        cql::encode_void(reply_, {.version = version_});
        if (mirroring_ == Mirroring::exact) send_to_shadow();
    } else {
        failure_ = Error(Errc::timeout, "the primary did not confirm the write");
    }
}

void Exchange::dispatch() {
    find_token();
    if (refuse_lost_condition() || refuse_cdc_read()) return;
    mirrored_ = kind_ == Plan::Kind::write && routing::is_shadowed(phase_);
    if (mirrored_ && mirroring_ == Mirroring::resync && !subrequest_ && !evaluate_volatiles()) return;
    if (mirrored_ && binds_json_ && mirroring_ != Mirroring::resync && json_differs()) mirroring_ = Mirroring::resync;
    if (mirrored_ && shard_.context().write_samples->any_differs() && is_known_to_differ()) [[unlikely]]
        mirroring_ = Mirroring::resync;
    // Also where one cluster takes the write alone: a server orders its own timestamps per connection and by
    // milliseconds, and one client's writes leave on several of ours.
    if (kind_ == Plan::Kind::write && !parameters_.timestamp && !timestamp_) timestamp_ = shard_.next_timestamp();

    // A backdated write takes the way of a list append: the shadow gets it, and then its rows are compared.
    const bool is_old = mirrored_ && is_backdated() && !INJECT("proxy.trust_old_timestamps");
    if (is_old || (mirrored_ && is_postdated())) [[unlikely]]
        mirroring_ = std::max(mirroring_, Mirroring::once);
    if (mirrored_ && mirroring_ != Mirroring::exact) [[unlikely]] {
        compares_lists_ = adds_to_lists() && (is_old || !overwrites_lists_only());
        if (compares_lists_ || mirroring_ == Mirroring::resync) begin_list_write();
        if (conditional_) shard_.watch_shadow(*this);  // bounds its turn
        if (conditional_ && may_send_effect()) conditional_->date_before_paxos(shard_.next_timestamp());
    }
    if (opcode_ == cql::Opcode::prepare && has_two_primaries(*pieces_.front().plan)) shard_.watch_shadow(*this);
    if (mirrored_ && !subrequest_ && append_intents()) return;
    send_legs();
}

void Exchange::note_conditions() const {
    for (const auto& piece : pieces_) {
        if (!piece.plan->is_conditional || std::exchange(piece.plan->condition_noted, true)) continue;
        for (const auto& part : piece.plan->parts) shard_.context().condition_use->note(part.keyspace, part.table);
    }
}

void Exchange::send_legs() {
    advancing_ = true;  // a send that fails at once must not answer before both legs have been looked at
    if (subrequest_ && subrequest_->sent) [[unlikely]] {
        adopt(*subrequest_->sent);
    } else {
        primary_.send(kind_ == Plan::Kind::read && page_side_ ? *page_side_ : routing::primary_of(phase_));
        // Where the primary is surely not asked, the shadow must not be either: it would have what nobody else has.
        if (mirrored_ && mirroring_ == Mirroring::exact && primary_.is_pending_outcome()) send_to_shadow();
    }
    advancing_ = false;
    advance();
}

void Exchange::find_token() {
    token_.reset();
    // A batch may be empty; any node answers it then.
    if (pieces_.empty() || pieces_.front().plan->parts.empty()) return;
    const auto& first = pieces_.front();
    token_ = token_of(first.plan->parts.front(), first.values, shard_.scratch());
}

routing::Phase Exchange::preparing_phase(const Plan& plan) const {
    const auto& router = *shard_.router();
    Phases phases;
    for (const auto& part : plan.parts) phases.push_back(routing::meet(part.routes->phases()));
    const auto phase = phases.empty() ? router.default_phase() : routing::meet(phases);
    // Either cluster can prepare it. Applications prepare all their statements when they start.
    const auto side = routing::primary_of(phase);
    const auto& cluster = shard_.context().cluster(side);
    const bool is_replaced = side == routing::primary_of(router.default_phase()) && side != router.metadata_side();
    const bool is_down = cluster.is_down() || !shard_.pool(side).topology();
    const auto has_tables = [&](routing::Side one) {
        const auto schema = shard_.context().cluster(one).schema();
        return schema && std::ranges::all_of(plan.parts, [&](const PlanPart& part) {
                   return schema->table(part.keyspace, part.table) != nullptr;
               });
    };
    // A batch may name a table that only the other cluster serves.
    const bool lacks_table = plan.parts.size() > 1 && !has_tables(side) && has_tables(routing::other(side));
    return is_replaced || lacks_table || (is_down && shard_.context().cluster(routing::other(side)).is_connected())
               ? routing::only(routing::other(side))
               : phase;
}

bool Exchange::refuse_write_below_cleanup() {
    if (kind_ != Plan::Kind::write) return false;
    std::int64_t cleaned_at = 0;
    for (const auto scope : scopes_) cleaned_at = std::max(cleaned_at, shard_.router()->of_scope(scope).cleaned_at);
    const auto is_hidden = [&](const Piece& piece) {
        return oldest_timestamp(*piece.plan, piece.values, parameters_.timestamp).value_or(INT64_MAX) <= cleaned_at;
    };
    if (cleaned_at == 0 || std::ranges::none_of(pieces_, is_hidden)) return false;
    reply_error(
        cql::ErrorCode::invalid,
        fmt::format("a cleanup deleted this tenant on the target at timestamp {}, and its tombstones would hide "
                    "this write. Write with a later timestamp. The write was not executed",
                    cleaned_at));
    note_answered();
    finish();
    return true;
}

bool Exchange::refuse_cdc_read() {
    if (kind_ != Plan::Kind::read || pieces_.empty() || pieces_.front().plan->cdc_base.empty()) return false;
    const auto& plan = *pieces_.front().plan;
    const auto why = cdc_read_refusal(*shard_.router(), plan.parts.front().keyspace, plan.cdc_base);
    if (why.empty()) return false;
    reply_error(cql::ErrorCode::invalid, why);
    note_answered();
    finish();
    return true;
}

bool Exchange::refuse_lost_condition() {
    if (!has_json_condition_) return false;
    const auto is_scylla = [this](routing::Side side) {
        const auto& topology = shard_.pool(side).topology();
        return topology && topology->is_scylla;
    };
    // Whoever came from a ScyllaDB finds what it was used to.
    if (!is_scylla(routing::primary_of(phase_)) || is_scylla(routing::Side::source)) return false;
    reply_error(cql::ErrorCode::invalid,
                "INSERT JSON with IF NOT EXISTS: ScyllaDB would write the row even if it exists. List the columns and "
                "values instead of JSON. The statement was not executed");
    note_answered();
    finish();
    return true;
}

// ---- what goes to the clusters

cluster::TableRoute* Exchange::place_on(routing::Side side) {
    if (!token_) return nullptr;
    const auto& part = pieces_.front().plan->parts.front();
    auto& place = part.place[static_cast<std::size_t>(side)];
    if (!place) place = shard_.pool(side).table(part.keyspace, part.table);
    return place.get();
}

std::optional<cql::Consistency> Exchange::level_on(Role role) const {
    if (role != Role::shadow || kind_ == Plan::Kind::read) return std::nullopt;
    return shard_.options().shadow_consistency;
}

void Exchange::report_strange_pieces() {
    if (opcode_ == cql::Opcode::prepare) return;
    for (const auto& piece : pieces_) {
        if (piece.plan->not_understood)
            shard_.report_not_understood(piece.prepared ? piece.prepared->text->text() : piece.text, kind_);
    }
}

void Exchange::note_usage() {
    const auto& client = client_->identity();
    const auto now = Shard::here().now();
    const auto sampled = shard_.tenant_traffic().sample(now);
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            if (sampled > 0) [[unlikely]]
                report_tenant(shard_.tenant_traffic(), *shard_.router(), part, piece.values, sampled, now);
            if (!shard_.usage_filter().is_due(part.shape ^ client.id(), now)) [[likely]]
                continue;
            const auto text = piece.prepared ? std::string_view(piece.prepared->text->text()) : piece.text;
            report_usage(*shard_.context().usage, client, cql::parse(text), part, shard_.router()->schema().get(), now);
        }
    }
}

bool Exchange::looks_for_trace(const cql::FrameView* frame) {
    const bool is_trace = pieces_.size() == 1 && pieces_.front().plan->reads_traces && opcode_ != cql::Opcode::prepare;
    const bool late = !request_hook_.is_linked();
    if (!is_trace || asked_both_ || late || has_cursor() || shard_.router()->is_retired(routing::other(primary_.side)))
        return false;
    if (frame && frame->header.opcode == cql::Opcode::result) {
        const auto rows = cql::decode_rows(*frame);
        if (!rows || rows.value().row_count() > 0) return false;
        reply_.assign(frame->whole.begin(), frame->whole.end());
    }
    asked_both_ = true;
    primary_.send(routing::other(primary_.side));
    return true;
}

void Exchange::trace_ended(const cql::FrameView* frame, const Error* error) {
    // A trace is written a moment after its request, and drivers ask until it is there: "not yet" is an answer, and the
    // other cluster may be away.
    const auto none = std::exchange(reply_, {});
    if (primary_.outcome != Outcome::ok && !none.empty()) {
        answer_with(cql::view_frame(none, cql::Direction::response).value());
    } else if (frame) {
        answer_with(*frame);
    } else {
        answer_failure(*error, primary_.outcome == Outcome::unknown ? Applied::unknown : Applied::no);
    }
    advance();
}

bool Exchange::prepare_on_other_cluster() {
    const auto other = routing::other(primary_.side);
    const bool has_time = request_hook_.is_linked();
    const bool may_answer = shard_.context().cluster(other).is_connected() || has_two_primaries(*pieces_.front().plan);
    if (!has_time || !may_answer || shard_.router()->is_retired(other) || std::exchange(asked_both_, true))
        return false;
    primary_.cancel();
    primary_.send(other);
    return true;
}

void Exchange::primary_ended(const cql::FrameView* frame, const Error* error) {
    if (kind_ == Plan::Kind::read && looks_for_trace(frame)) return;
    if (opcode_ == cql::Opcode::prepare) {
        shadow_hook_.unlink();
        if (!frame && (prepare_on_other_cluster() || prepare_on_leader())) return;
    } else if (asked_both_) {
        return trace_ended(frame, error);
    }
    if (has_strange_piece_ && primary_.outcome == Outcome::ok) report_strange_pieces();
    if (primary_.outcome == Outcome::ok && opcode_ != cql::Opcode::prepare) note_usage();
    if (binds_json_ && primary_.outcome == Outcome::ok) [[unlikely]]
        note_json_statics();
    if (has_observations_ && primary_.outcome == Outcome::ok) [[unlikely]] {
        for (const auto& piece : pieces_) shard_.observe(piece.plan->observations);
    }
    if (opcode_ == cql::Opcode::prepare && frame) {
        answer_prepared(*frame);
    } else if (!mirrored_) {
        if (frame) {
            answer_with(*frame);
        } else {
            answer_failure(*error, primary_.outcome == Outcome::unknown ? Applied::unknown : Applied::no);
        }
        if (shard_.read_share() != 0 && !subrequest_) [[unlikely]]
            offer_read(frame);
    } else if (frame) {
        if (primary_.outcome == Outcome::ok && mirroring_ == Mirroring::resync)
            nothing_changed_ = changed_nothing(*frame);
        // When the shadow has it already, the answer can go out from where it was read.
        if (primary_.outcome == Outcome::ok && shadow_.outcome == Outcome::ok) {
            answer_with(*frame);
        } else {
            shard_.charge(*this, frame->whole.size());
            reply_.assign(frame->whole.begin(), frame->whole.end());
        }
    } else {
        failure_ = *error;
    }
    if (mirrored_ && conditional_) [[unlikely]]
        decide_on_row_copy();
    if (mirroring_ == Mirroring::resync && mirrored_) [[unlikely]] {
        if (primary_.outcome == Outcome::ok && !nothing_changed_ && !copies_row_ && may_send_effect())
            make_direct_effect();
    }
    advance();
}

void Exchange::shadow_ended(const cql::FrameView* frame, const Error* error) {
    if (grace_began_at_) shard_.end_grace_by_shadow(*this);
    auto& breaker = shard_.breaker(shadow_.side);
    bool answered = shadow_.outcome == Outcome::ok;
    if (!answered && frame) {
        const auto code = cql::peek_error_code(*frame);
        shadow_forbids_ = code && code.value() == cql::ErrorCode::unauthorized &&
                          client_->identity().login(shadow_.side, Role::shadow) != nullptr;
        if (shadow_refused_text_ || shadow_forbids_) {
            const auto refusal = cql::decode_error(*frame);
            shadow_refusal_ = refusal ? refusal.value().message : std::string_view();
        }
        answered = code && meaning_of(code.value(), shadow_.side).cluster_is_well;
    }
    if (answered) {
        breaker.answered();
    } else {
        breaker.failed(Shard::here().now());
    }
    if (shadow_.outcome != Outcome::ok) {
        ++shard_.counters().shadow_failures;
        shard_.report_shadow_failure(frame, error, shadow_.side);
    }
    advance();
}

void Exchange::send_to_shadow() {
    if (copies_row_) [[unlikely]]
        return copy_row();
    const auto side = routing::other(primary_.side);
    if (shard_.context().cluster(side).is_down() || !shard_.breaker(side).allows(Shard::here().now())) {
        // Owed as soon as the primary has it.
        shadow_.side = side;
        shadow_.outcome = Outcome::refused;
        ++shard_.counters().shadow_not_sent;
        return;
    }
    ++shard_.counters().shadow_writes;
    shard_.watch_shadow(*this);
    if (INJECT("proxy.drop_shadow_write")) {
        shadow_.outcome = Outcome::ok;
        shard_.breaker(side).answered();
    } else {
        shadow_.send(side);
    }
}

bool Exchange::is_strict() const {
    if (shard_.options().on_shadow_failure != OnShadowFailure::strict || phase_ != routing::Phase::shadow_sync)
        return false;
    if (shadow_.outcome != Outcome::refused && shadow_.outcome != Outcome::unknown) return true;
    // A failover is the decision to go on without the other cluster.
    return std::ranges::none_of(scopes_,
                                [this](auto scope) { return shard_.router()->of_scope(scope).has_failed_over; });
}

// ---- what the merge rule says

MergeState Exchange::merge_state() const {
    MergeState state;
    state.primary = primary_.outcome;
    state.shadow = shadow_.outcome;
    state.owing = owed_.state();
    state.mirroring = mirroring_;
    state.answered = answered_;
    state.adds_to_lists = compares_lists_;
    state.sends_result = copies_row_ || direct_effect_;
    state.nothing_changed = nothing_changed_;
    state.shadow_refuses_text = shadow_refused_text_;
    state.waits_for_shadow = routing::waits_for_shadow(phase_);
    state.grace_ended = grace_ended_at_.has_value();
    state.may_be_made_sure = may_be_made_sure();
    state.strict = is_strict();
    state.is_logged = subrequest_ && subrequest_->is_committed;
    state.is_refused_for_good = is_refused_for_good();
    return state;
}

bool Exchange::carry_out(MergeStep step) {
    switch (step) {
        case MergeStep::wait:
        case MergeStep::finish:
            return false;
        case MergeStep::wait_for_grace:
            shard_.begin_grace(*this);
            return false;
        case MergeStep::send_to_shadow:
            send_to_shadow();
            return true;
        case MergeStep::owe_write:
            owe(owed_as());
            return true;
        case MergeStep::owe_rows:
            owe(Owed::rows);
            return true;
        case MergeStep::owe_to_both:
            owe(Owed::for_both);
            return true;
        case MergeStep::acknowledge:
            answer_kept();
            return true;
        case MergeStep::tell_of_primary:
            if (!reply_.empty()) {
                answer_kept();
            } else {
                answer_failure(failure_, primary_.outcome == Outcome::unknown ? Applied::unknown : Applied::no);
            }
            return true;
        case MergeStep::tell_of_shadow:
            // It is on its way there all the same: the clusters are to be equal, whatever the client does now.
            answer_failure(Error(Errc::timeout, "the primary applied the write, but the shadow did not confirm it"),
                           Applied::unknown);
            return true;
        case MergeStep::tell_of_journal:
            answer_failure(owed_.error(), Applied::unknown);
            return true;
    }
    return false;
}

void Exchange::advance() {
    if (advancing_ || !active_ || primary_.is_pending_outcome()) return;
    if (mirrored_) {
        // What a step sets off may end at once and come back here: the next step sees it.
        advancing_ = true;
        if (INJECT("proxy.ack_before_append") && primary_.outcome == Outcome::ok && !answered_) answer_kept();
        auto step = next_step(merge_state());
        while (carry_out(step)) step = next_step(merge_state());
        advancing_ = false;
        if (step != MergeStep::finish) return;
        if (shadow_.outcome == Outcome::ok && primary_.outcome == Outcome::ok) sample_write();
        settle_or_release();
    } else if (!answered_ || primary_.outcome == Outcome::unused) {
        return;
    }
    finish();
}

void Exchange::on_request_deadline() {
    if (forward_deadline()) return;
    if (is_split_)
        return answer_failure(Error(Errc::timeout, "a request that spans both clusters timed out"), Applied::unknown);
    if (intents_under_way_ > 0) {
        if (answered_) return;
        // Nothing was sent anywhere; what the journal still writes for it ends first.
        reply_error(cql::ErrorCode::overloaded, "the proxy could not journal the write in time; it was not executed");
        note_answered();
        return;
    }
    if (conditional_ && conditional_->is_waiting()) {
        reply_error(cql::ErrorCode::overloaded,
                    "the request timed out waiting for other conditional writes to its partition; it was not executed");
        note_answered();
        count_failure();
        return finish();
    }
    if (conditional_ && conditional_->is_copying()) return conditional_->abort_copy();
    if (waiting_at_ || waiting_for_schema_) {
        count_failure();
        // Nothing was sent anywhere.
        if (is_held_) count_hold();
        if (waiting_at_) waiting_at_->forget(*this);
        waiting_at_ = nullptr;
        waiting_for_schema_ = false;
        reply_error(cql::ErrorCode::overloaded,
                    "the request timed out waiting for a phase or schema change; it was not executed");
        note_answered();
        finish();
        return;
    }
    if (primary_.is_pending_outcome()) {
        primary_.give_up();
        const Error late(Errc::timeout,
                         fmt::format("the {} cluster did not respond in time", routing::to_string(primary_.side)));
        primary_ended(nullptr, &late);
        return;
    }
    if (!answered_ && is_refused_for_good()) return answer_kept();
    if (owed_.state() == Owing::appending && !answered_) {
        // To acknowledge what a crash could lose would be to lie. It goes on, and is owed once the disk has it.
        const auto owed_to = routing::other(primary_.side);
        shard_.report_late_journal(owed_to);
        answer_failure(Error(Errc::timeout, late_journal_text(owed_to)), Applied::unknown);
    }
}

void Exchange::on_grace_end() {
    grace_ended_at_ = Shard::here().now();
    advance();
}

void Exchange::abandon(routing::Side lost) {
    const Error why(Errc::timeout,
                    fmt::format("the {} cluster did not respond before the failover", routing::to_string(lost)));
    if (conditional_ && conditional_->is_copying()) {
        conditional_->abort_copy();
    } else if (primary_.is_pending_outcome() && primary_.side == lost) {
        shard_.breaker(lost).trip(Shard::here().now());
        primary_.give_up();
        primary_ended(nullptr, &why);
    } else if (shadow_.is_pending_outcome() && shadow_.side == lost) {
        end_waiting_for_shadow(why);
    }
}

void Exchange::on_shadow_deadline() {
    if (opcode_ == cql::Opcode::prepare) {
        prepare_on_other_cluster();
        return;
    }
    if (conditional_ && !direct_effect_) {
        if (primary_.is_pending_outcome()) conditional_->forfeit_turn();
        return;
    }
    if (!shadow_.is_pending_outcome()) return;
    end_waiting_for_shadow(
        Error(Errc::timeout, fmt::format("the {} cluster did not respond in time", routing::to_string(shadow_.side))));
}

bool Exchange::give_up_shadow() {
    // What cannot be repeated would have to be settled or read back; and who is to be told of the shadow gets its time.
    const bool journal_will_do = mirroring_ == Mirroring::exact && !is_strict();
    if (!shadow_.is_pending_outcome() || primary_.outcome != Outcome::ok || owed_.state() == Owing::appending ||
        !journal_will_do)
        return false;
    shadow_hook_.unlink();
    ++shard_.counters().shadow_given_up;
    end_waiting_for_shadow(Error(
        Errc::overloaded, fmt::format("the {} cluster is lagging, and its buffered writes reached the memory limit",
                                      routing::to_string(shadow_.side))));
    return true;
}

void Exchange::end_waiting_for_shadow(const Error& why) {
    shadow_.give_up();
    shadow_ended(nullptr, &why);
}

// ---- the end

void Exchange::leave_gates() {
    for (auto& [gate, turn] : entered_) {
        if (kind_ == Plan::Kind::write) gate->open_writes().end();
        gate->leave(turn);
    }
    entered_.clear();
}

void Exchange::finish() {
    if (mirrored_ && may_come_late()) [[unlikely]]
        expect_late_writes();
    if ((shadow_refused_text_ || shadow_forbids_) && primary_.outcome == Outcome::ok) [[unlikely]]
        note_refused_text();
    if (mirroring_ != Mirroring::exact) [[unlikely]] {
        if (conditional_) std::exchange(conditional_, nullptr)->cancel();
        for (const auto partition : list_partitions_) shard_.context().list_writes->end(partition);
        list_partitions_.clear();
        direct_effect_.reset();
        compares_lists_ = copies_row_ = overlaps_list_write_ = false;
    }
    primary_.reset();
    leave_gates();
    auto client = std::move(client_);
    recycle(frame_);
    pieces_.clear();
    timestamp_.reset();
    page_side_.reset();
    request_hook_.unlink();
    if (mirrored_) {
        shadow_.reset();
        shadow_hook_.unlink();
        recycle(reply_);
        owed_.reset();
        grace_hook_.unlink();
        grace_began_at_ = grace_ended_at_ = std::nullopt;
        failure_ = {};
    }
    meets_repair_ = mirrored_ = answered_ = shadow_refused_text_ = nothing_changed_ = refreshed_ = is_held_ =
        asked_both_ = needs_lease_ = shadow_forbids_ = false;
    if (is_awaited_) [[unlikely]]
        shard_.awaited_ended(*this);
    unprepared_.reset();
    if (subrequest_) [[unlikely]]
        std::exchange(subrequest_, nullptr)->finished.set(Unit{});
    active_ = false;
    ++serial_;
    shard_.give_back(*this);
    client->exchange_ended();
}

}  // namespace penumbra::proxy
