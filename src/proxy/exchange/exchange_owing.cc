#include <algorithm>
#include <ranges>

#include "base/inject.h"
#include "cql/language/rewrite.h"
#include "proxy/client/usage_report.h"
#include "proxy/exchange/exchange.h"
#include "proxy/mirror/conditional_write.h"
#include "proxy/mirror/effect_writes.h"
#include "proxy/plan/collection_effect.h"
#include "proxy/plan/key_only_insert.h"
#include "proxy/proxy_shard.h"
#include "proxy/request/request_encoder.h"
#include "sync/io/row_stream.h"
#include "sync/pending/range_orders.h"
#include "sync/rows/ring_slice.h"

// What the shadow is owed: the statement, or the order to resync what it touched, in the journal.
namespace penumbra::proxy {

namespace {

/// What is owed where there is no room for more: a slice of a table, or all of it.
struct Range {
    std::string_view keyspace, table;
    std::optional<sync::RingSlice> slice;
    auto operator<=>(const Range&) const = default;
};

}  // namespace

bool Exchange::adds_to_lists() const {
    if (direct_effect_) return direct_effect_->changes_lists();
    return mirroring_ == Mirroring::once &&
           std::ranges::none_of(pieces_, [](const Piece& piece) { return piece.plan->is_counter; });
}

bool Exchange::is_backdated() const {
    const auto& router = *shard_.router();
    auto oldest = INT64_MAX;
    for (const auto& piece : pieces_)
        oldest = std::min(oldest, oldest_timestamp(*piece.plan, piece.values, parameters_.timestamp).value_or(oldest));
    if (oldest >= router.last_shadow_since()) [[likely]]
        return false;
    return std::ranges::any_of(scopes_, [&](auto scope) { return oldest < router.of_scope(scope).shadow_since; });
}

bool Exchange::is_postdated() const {
    constexpr std::int64_t kAhead = Micros(Seconds(60)).count();
    return std::ranges::any_of(pieces_, [](const Piece& piece) {
        return !piece.plan->timestamps.empty() &&
               oldest_timestamp(*piece.plan, piece.values, std::nullopt) > Shard::here().clock().wall_micros() + kAhead;
    });
}

bool Exchange::is_refused_for_good() const {
    if (primary_.outcome != Outcome::refused || reply_.empty()) return false;
    const auto code = cql::peek_error_code(cql::view_frame(reply_, cql::Direction::response).value());
    return code && code.value() >= cql::ErrorCode::syntax_error;
}

Exchange::Owed Exchange::owed_as() const {
    if (mirroring_ != Mirroring::once || INJECT("proxy.replay_twice")) return Owed::statement;
    return adds_to_lists() ? Owed::lists : Owed::rows;
}

void Exchange::owe(Owed what) {
    owed_.begin();
    // Where its shadow had more time than itself, its own is over: the disk gets as much, and not more.
    if (!answered_ && !request_hook_.is_linked()) shard_.watch_request(*this);
    // After any other failure the client must expect that the write is applied, at the latest by its own retry.
    const bool is_decided = primary_.outcome == Outcome::ok || is_refused_for_good();
    if (what == Owed::rows && owed_.has_intents() && !is_decided) {
        // The same orders, on disk since before anybody was asked.
        owed_.owe_intents();
        owed_.end();
        return;
    }
    if (shard_.journal_is_full() && touches_rows()) {
        owe_ranges();
        return;
    }
    const auto scopes = owing_scopes();
    const bool owes_rows = what == Owed::rows && touches_rows();
    const bool has_effect = owes_rows ? is_decided : what == Owed::lists;
    const auto whole = has_effect ? effect() : sync::Effect();
    if (owes_rows) {
        for (const auto scope : scopes) {
            OwedOrders orders;
            if (has_effect) {
                encode_orders_with_effects(share_of(whole, pieces_, scopes, scope), orders);
                if (shadow_.outcome != Outcome::ok) encode_hidden_parts(orders);
            } else {
                encode_orders(orders);
            }
            if (scope == scopes.front()) owed_.expect(orders.size() * scopes.size());
            // The statements first: the orders for their rows wait for them.
            for (const auto& order : std::views::reverse(orders))
                append(scope, BytesView(shard_.scratch()).subspan(order.at, order.size));
        }
        return;
    }
    owed_.expect(scopes.size());
    const auto statement = owed_statement(what);
    for (const auto scope : scopes) {
        Bytes with_effect;
        if (has_effect)
            sync::encode_with_effect(statement, share_of(whole, pieces_, scopes, scope).effect, with_effect);
        append(scope, has_effect ? BytesView(with_effect) : statement);
    }
}

std::int64_t Exchange::effect_timestamp() const {
    if (!is_conditional()) return parameters_.timestamp.value_or(timestamp_.value_or(0));
    return conditional_ ? conditional_->effect_timestamp() : shard_.next_timestamp();
}

bool Exchange::has_unrepeatable_values() const {
    return std::ranges::any_of(pieces_, [](const Piece& piece) { return piece.plan->is_volatile; }) ||
           (binds_json_ && json_differs()) || is_known_to_differ();
}

sync::Effect Exchange::effect() const {
    using State = sync::Effect::State;
    sync::Effect made{State::unsent, sync::next_effect_sequence()};
    const bool is_old = is_backdated();
    if (shadow_.outcome == Outcome::ok || primary_.outcome != Outcome::ok) {
        made.state = State::delivered;
        if (!is_old && !overlaps_list_write_ && primary_.outcome == Outcome::ok) return made;
        for (const auto& piece : pieces_) append_effect_rows(piece, made.writes);
        return made;
    }
    auto timestamp = effect_timestamp();
    const auto any_plan = [this](bool Plan::*flag) {
        return std::ranges::any_of(pieces_, [flag](const Piece& piece) { return (*piece.plan).*flag; });
    };
    const bool may_have_it =
        !copies_row_ && (shadow_.outcome == Outcome::pending || shadow_.outcome == Outcome::unknown);
    const auto is_exact = [](const Piece& piece) { return piece.plan->mirroring == Mirroring::exact; };
    if (is_old) {
        made.state = may_have_it && !std::ranges::all_of(pieces_, is_exact) ? State::in_doubt : State::approximate;
    } else if (may_have_it && adds_to_lists() && !any_plan(&Plan::orders_lists)) {
        ++timestamp;  // a later overwrite removes the elements of the first attempt
    } else if (may_have_it) {
        made.state = State::in_doubt;
    } else if (shadow_refused_text_ || has_unrepeatable_values() || (conditional_ && !conditional_->is_ordered())) {
        made.state = State::approximate;
    }
    for (const auto& piece : pieces_) append_effect_writes(piece, timestamp, made.writes);
    return made;
}

void Exchange::encode_orders_with_effects(EffectShare share, OwedOrders& orders) const {
    std::vector<std::size_t> order_of;
    encode_orders(orders, &order_of);
    std::vector<sync::Effect> effects(orders.size());
    for (auto& one : effects) one = {share.effect.state, sync::next_effect_sequence()};
    for (std::size_t at = 0; at < share.parts.size(); ++at)
        effects[order_of[share.parts[at]]].writes.push_back(std::move(share.effect.writes[at]));
    auto& all = shard_.scratch();
    const Bytes plain = all;
    all.clear();
    for (std::size_t i = 0; i < orders.size(); ++i) {
        const auto at = all.size();
        sync::encode_with_effect(BytesView(plain).subspan(orders[i].at, orders[i].size), effects[i], all);
        orders[i] = {at, all.size() - at};
    }
}

bool Exchange::overwrites_lists_only() const {
    constexpr std::int64_t kRecent = Micros(Seconds(10)).count();
    const auto timestamp = parameters_.timestamp.value_or(timestamp_.value_or(0));
    if (meets_repair_ || subrequest_ || timestamp < Shard::here().clock().wall_micros() - kRecent) return false;
    for (const auto& piece : pieces_) {
        if (piece.plan->orders_lists) return false;
        for (const auto& part : piece.plan->parts) {
            const auto token = token_of(part, piece.values, shard_.scratch());
            if (!token || timestamp <= shard_.context().partition_order->floor(*token)) return false;
        }
    }
    return true;
}

/// What belongs to several scopes is owed by each that is shadowed: every fence must see it. See share_of() for
/// repeats. A resync skips the rows of other scopes. Only a statement without a known table can have no such scope.
Scopes Exchange::owing_scopes() const {
    Scopes scopes;  // the one that every path returns: it is built in place
    if (scopes_.size() == 1) {
        scopes = scopes_;
        return scopes;
    }
    for (const auto scope : scopes_) {
        const auto phase = pieces_.front().plan->router->of_scope(scope).route.phase;
        if (routing::is_shadowed(phase) && routing::primary_of(phase) == routing::primary_of(phase_))
            scopes.push_back(scope);
    }
    if (scopes.empty()) scopes.push_back(routing::kDefaultScope);
    return scopes;
}

bool Exchange::touches_rows() const {
    return std::ranges::any_of(pieces_, [](const Piece& piece) { return !piece.plan->parts.empty(); });
}

bool Exchange::is_conditional() const {
    return std::ranges::any_of(pieces_, [](const Piece& piece) { return piece.plan->is_conditional; });
}

cql::WriteError Exchange::meaning_of(cql::ErrorCode code, routing::Side side) const {
    const auto& topology = shard_.pool(side).topology();
    const auto server = topology && topology->is_scylla ? cql::ServerKind::scylla : cql::ServerKind::cassandra;
    const bool counts = std::ranges::any_of(pieces_, [](const Piece& piece) { return piece.plan->is_counter; });
    const auto kind = !is_of_one_partition() ? cql::WriteKind::several_partitions
                      : counts               ? cql::WriteKind::counter
                      : is_conditional()     ? cql::WriteKind::conditional
                                             : cql::WriteKind::plain;
    return cql::meaning_of(code, kind, server);
}

bool Exchange::is_of_one_partition() const {
    const PlanPart* first = nullptr;
    Bytes key, other;
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            other.clear();
            if (!append_partition_key(part, piece.values, other)) return false;
            if (first == nullptr) {
                first = &part;
                key.swap(other);
            } else if (part.keyspace != first->keyspace || part.table != first->table || key != other) {
                return false;
            }
        }
    }
    return true;
}

bool Exchange::may_be_made_sure() const {
    const bool may_arrive =
        (primary_.outcome == Outcome::unknown && !primary_.ended_there) || (subrequest_ && subrequest_->is_committed);
    return may_arrive && mirroring_ == Mirroring::exact && !has_strange_piece_ && touches_rows();
}

bool Exchange::may_come_late() const {
    if (subrequest_ && subrequest_->is_committed && primary_.outcome != Outcome::ok && !may_be_made_sure()) return true;
    if (primary_.outcome != Outcome::unknown)
        return shadow_.outcome == Outcome::unknown &&
               (adds_to_lists() || copies_row_ || direct_effect_ || is_refused_for_good());
    if (may_be_made_sure()) return owed_.are_ranges();
    // Of these the resync knows the end, unless the node that was asked has yet to begin: a serial read is the last
    // word on a condition, and counters are counted when all replicas have answered.
    const bool was_answered = !reply_.empty();
    const bool counts = std::ranges::any_of(pieces_, [](const Piece& piece) { return piece.plan->is_counter; });
    return !was_answered || !(is_conditional() || counts);
}

void Exchange::keep_write_open() const {
    for (const auto scope : scopes_) shard_.gate(scope).open_writes().keep_open();
}

void Exchange::expect_late_writes() const {
    keep_write_open();
    OwedOrders orders;
    encode_orders(orders);
    const auto stream = static_cast<std::uint8_t>(routing::other(primary_.side));
    const auto now = Shard::here().now();
    std::optional<std::int64_t> on_shadow;
    if (shadow_.outcome == Outcome::unknown && adds_to_lists()) {
        const auto& piece = pieces_.front();
        const std::optional given = direct_effect_ ? direct_effect_->timestamp() : effect_timestamp();
        on_shadow = std::max(given, oldest_timestamp(*piece.plan, piece.values, std::nullopt));
    }
    for (const auto& one : orders) {
        const auto order = sync::decode_owed(BytesView(shard_.scratch()).subspan(one.at, one.size));
        for (const auto scope : owing_scopes())
            shard_.context().late_writes->expect({stream, scope, std::get<sync::OwedResync>(order.value())}, now,
                                                 on_shadow);
    }
}

void Exchange::note_refused_text() const {
    // A shadow that is behind refuses an index that its list does not have yet. That says nothing of the statement.
    if (direct_effect_ && direct_effect_->changes_lists()) return;
    std::string shapes;
    for (const auto& piece : pieces_) {
        const auto shape = cql::shape(piece.prepared ? piece.prepared->text->text() : piece.text);
        if (shapes.find(shape) != shapes.npos) continue;  // of a batch of the same
        if (!shapes.empty()) shapes += "; ";
        shapes += shape;
    }
    const auto kind = shadow_forbids_ ? Incident::Kind::forbidden : Incident::Kind::refused;
    const Plan* reported = nullptr;
    for (const auto& piece : pieces_) {
        if (std::exchange(reported, piece.plan.get()) == piece.plan.get()) continue;
        report_refusal(*shard_.context().usage, *piece.plan,
                       {kind, shadow_.side, 0, {}, shapes, shadow_refusal_, Shard::here().now()});
    }
    if (shadow_forbids_) return;
    shard_.context().refused_texts->add(owing_scopes(), shadow_.side, shapes, shadow_refusal_,
                                        Shard::here().clock().wall_micros());
}

std::optional<cql::Consistency> Exchange::first_read() const {
    const bool said = primary_.outcome == Outcome::ok || primary_.outcome == Outcome::refused;
    const bool sure = said && cql::is_majority(parameters_.consistency);
    if (sure) return std::nullopt;
    if (!is_conditional()) return cql::Consistency::all;
    const auto serial = parameters_.serial_consistency.value_or(cql::Consistency::serial);
    return cql::is_serial(serial) ? serial : cql::Consistency::serial;  // some servers take whatever stands there
}

bool Exchange::owes_single_rows() const {
    // Each row is an order of its own, and read on its own. Beyond a few, a partition is not much more to read.
    constexpr std::size_t kMostRows = 8;
    std::size_t parts = 0;
    for (const auto& piece : pieces_) parts += piece.plan->parts.size();
    return parts <= kMostRows;
}

void Exchange::encode_order(const Piece& piece, const PlanPart& part, const ClusteringKey& row,
                            std::optional<cql::Consistency> first_read) const {
    auto& all = shard_.scratch();
    const auto at = all.size();
    if (part.key_only) {
        const auto now = Shard::here().clock().wall_micros() / 1'000'000;
        if (const auto order = key_only_order(part, piece.values, first_read, now)) {
            sync::encode_owed_resync(*order, all);
            return;
        }
    }
    if (!row.empty()) {
        const auto key_at = sync::begin_owed_row_resync(part.keyspace, part.table, first_read, all);
        const auto before = all.size();
        if (append_partition_key(part, piece.values, all) && all.size() > before) {
            sync::end_owed_row_resync(key_at, row, all);
            return;
        }
        all.resize(at);
    }
    sync::begin_owed_resync(part.keyspace, part.table, first_read, all);
    if (!append_partition_key(part, piece.values, all) && first_read && cql::is_serial(*first_read)) {
        // Paxos is of one partition, and so is such a read.
        all.resize(at);
        sync::begin_owed_resync(part.keyspace, part.table, std::nullopt, all);
    }
}

void Exchange::encode_orders(OwedOrders& orders, std::vector<std::size_t>* order_of) const {
    const auto read_first = first_read();
    const bool single_rows = owes_single_rows();
    auto& all = shard_.scratch();
    all.clear();
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            OwedOrder order{all.size(), 0};
            encode_order(piece, part, single_rows ? clustering_key(part, piece.values) : ClusteringKey(), read_first);
            order.size = all.size() - order.at;
            const auto bytes = [&all](const OwedOrder& one) { return BytesView(all).subspan(one.at, one.size); };
            const auto known =
                std::ranges::find_if(orders, [&](const auto& one) { return equal(bytes(one), bytes(order)); });
            if (order_of) order_of->push_back(static_cast<std::size_t>(known - orders.begin()));
            if (known != orders.end()) {
                all.resize(order.at);
            } else {
                orders.push_back(order);
            }
        }
    }
}

void Exchange::encode_hidden_parts(OwedOrders& effects) const {
    // Of unknown fate, the row that is there may be an older one, which lives longer.
    if (primary_.outcome != Outcome::ok || !is_conditional()) return;
    auto& all = shard_.scratch();
    // The timestamp is from before the Paxos round, so that every later write wins.
    const auto before_paxos = [this] {
        const auto elapsed = std::chrono::duration_cast<Micros>(Shard::here().now() - primary_.sent_at());
        return shard_.next_timestamp() - elapsed.count();
    };
    for (const auto& piece : pieces_) {
        std::vector<sync::EffectWrite> plain;  // by part, without the condition
        if (std::ranges::any_of(piece.plan->parts, &PlanPart::deletes_rows) && !INJECT("proxy.forget_deletion"))
            append_effect_writes(piece, before_paxos(), plain);
        for (std::size_t i = 0; i < piece.plan->parts.size(); ++i) {
            const auto& part = piece.plan->parts[i];
            const auto at = all.size();
            if (part.deletes_rows) {
                // A resync cannot see the deletion once the row is written again, and the row marker would stay.
                if (!plain.empty() && !plain[i].frame.empty())
                    sync::encode_owed_statement({}, {}, {plain[i].row}, plain[i].frame, all);
            } else if (part.key_only) {
                append_key_only_row(part, piece.values,
                                    conditional_ ? conditional_->effect_timestamp() : shard_.next_timestamp(), all);
            } else if (part.collection_effect &&
                       sync::element_times(shard_.session(primary_.side)) == sync::ElementTimes::hidden) {
                append_collection_effect(part, piece.values, before_paxos(), all);
            }
            if (all.size() > at) effects.push_back({at, all.size() - at});
        }
    }
}

BytesView Exchange::owed_statement(Owed what) {
    auto& payload = shard_.scratch();
    payload.clear();
    sync::OwedStatementWriter writer(payload,
                                     needs_keyspace_ ? std::string_view(session_keyspace_) : std::string_view(),
                                     what == Owed::lists ? sync::AddsToLists::yes : sync::AddsToLists::no,
                                     what == Owed::for_both ? sync::ForBoth::yes : sync::ForBoth::no);
    for (const auto& piece : pieces_) {
        if (!piece.prepared) continue;
        const auto& text = *piece.prepared->text;
        writer.add_prepared({text.id, text.text_for_clusters(), text.keyspace});
    }
    writer.close_prepared();
    const bool single_rows = owes_single_rows();
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            writer.begin_row(part.keyspace, part.table);
            const bool says_partition = append_partition_key(part, piece.values, payload);
            const bool says_row = says_partition && single_rows;
            writer.end_row(says_row ? clustering_key(part, piece.values) : ClusteringKey());
        }
    }
    writer.close_rows();
    auto& edit = shard_.edit();
    edit.reset(view_);
    edit.set_stream(0);
    if (!prefix_.payload.empty()) edit.strip_payload(prefix_);
    encoder().expand_repeated_names(edit);
    auto level = level_on(Role::shadow);
    // On one replica of the primary it would be no surer than before.
    if (!level && what == Owed::for_both) level = cql::Consistency::local_quorum;
    if (level) edit.replace_consistency(parameters_, *level);
    if (timestamp_) edit.add_timestamp(parameters_, *timestamp_);
    edit.append_to(payload);
    return payload;
}

void Exchange::append(routing::ScopeId scope, BytesView payload) {
    if (INJECT("proxy.drop_owed_write")) {
        owing_ended(ok());
        return;
    }
    const auto stream = static_cast<std::uint8_t>(routing::other(primary_.side));
    shard_.context().journal->append(stream, scope.value(), payload, [this](Result<journal::EntryId> appended) {
        if (appended) {
            owed_.add(appended.value());
            owing_ended(ok());
        } else {
            owing_ended(fail(std::move(appended.error())));
        }
    });
}

/// A range does not say how long a row lives that is its key alone.
/// A write that perhaps was not done, such as the release of a lock, leaves the end that is known.
void Exchange::note_key_only_ends() const {
    auto& ends = shard_.context().range_orders->ends();
    const auto now = Shard::here().clock().wall_micros() / 1'000'000;
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            const auto order = part.key_only ? key_only_order(part, piece.values, {}, now) : std::nullopt;
            if (order) {
                using enum sync::KeyOnlyEnds::Sure;
                ends.add(*order, primary_.outcome == Outcome::ok ? yes : no, now);
            } else if (primary_.outcome == Outcome::ok && !ends.is_empty()) {
                sync::OwedResync rows{part.keyspace, part.table};
                append_partition_key(part, piece.values, rows.partition_key);
                for (const auto column : clustering_key(part, piece.values))
                    rows.clustering.emplace_back(column.begin(), column.end());
                ends.forget(rows);
            }
        }
    }
}

void Exchange::owe_ranges() {
    keep_write_open();
    note_key_only_ends();
    std::vector<Range> ranges;
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            const auto token = token_of(part, piece.values, shard_.scratch());
            ranges.push_back({part.keyspace, part.table, token ? std::optional(sync::slice_of(*token)) : std::nullopt});
        }
    }
    std::ranges::sort(ranges);
    const auto repeated = std::ranges::unique(ranges);
    ranges.erase(repeated.begin(), repeated.end());
    const auto stream = static_cast<std::uint8_t>(routing::other(primary_.side));
    const auto scopes = owing_scopes();
    owed_.expect_ranges(scopes.size() * ranges.size());
    for (const auto scope : scopes) {
        for (const auto& range : ranges) {
            shard_.context().range_orders->order(stream, scope, range.keyspace, range.table, range.slice,
                                                 [this](const Status& how) { owing_ended(how); });
        }
    }
}

void Exchange::owing_ended(const Status& how) {
    if (!owed_.came(how)) return;
    if (owed_.has_error() && !owed_.are_ranges() && touches_rows()) {
        // Orders that may stand already, or small ones, may find the room that all these statements have not.
        owe_ranges();
        return;
    }
    if (owed_.has_error() && owed_.has_intents()) owed_.owe_intents();
    owed_.end();
    if (grace_ended_at_) shard_.grace().appended(*grace_ended_at_, Shard::here().now(), shadow_.is_pending_outcome());
    if (owed_.state() == Owing::failed) {
        keep_write_open();
        thread_local LogLimit limit{std::chrono::seconds(60)};  // a shard is a thread
        std::uint64_t dropped = 0;
        if (limit.pass(Shard::here().now(), dropped))
            shard_.log().error("writes could not be journalled",
                               {kv("error", owed_.error().what), kv("dropped", dropped)});
    }
    advance();
}

void Exchange::settle_or_release() {
    if (owed_.is_empty()) return;
    auto& journal = *shard_.context().journal;
    owed_.settle_intents(journal);
    const bool shadow_has_it = shadow_.outcome == Outcome::ok && primary_.outcome == Outcome::ok && !compares_lists_;
    if (shadow_has_it) {
        owed_.settle(journal);
    } else {
        owed_.release(journal);
    }
}

}  // namespace penumbra::proxy
