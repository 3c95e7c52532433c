#include "proxy/mirror/journal_entries.h"

#include <algorithm>
#include <unordered_map>

#include "base/capacities.h"
#include "base/inject.h"
#include "proxy/mirror/conditional_write.h"
#include "proxy/plan/collection_effect.h"
#include "proxy/plan/key_only_insert.h"
#include "proxy/request/request_encoder.h"
#include "proxy/request/request_rules.h"
#include "runtime/shard.h"

namespace penumbra::proxy {

namespace {

/// The earliest wall time at which a TTL may end a value of the write.
std::optional<std::int64_t> first_expiry(const ClientRequest& request, const WriteOutcome& outcome) {
    constexpr Seconds kMargin{5};  // Servers count whole seconds, and their clocks differ.
    std::optional<Seconds> least;
    for (const auto& piece : request.pieces) {
        if (!piece.plan->may_expire) continue;
        for (const auto& part : piece.plan->parts) {
            const Seconds ttl(ttl_in(part.ttl, piece.values, part.default_ttl.value_or(0)));
            if (ttl > Seconds(0)) least = std::min(least.value_or(ttl), ttl);
        }
    }
    if (!least) return std::nullopt;
    const auto& clock = Shard::here().clock();
    const Nanos age = outcome.primary.sent_at == SteadyTime() ? Nanos(0) : clock.now() - outcome.primary.sent_at;
    return clock.wall_micros() + std::chrono::duration_cast<Micros>(*least - age - kMargin).count();
}

}  // namespace

std::int64_t effect_timestamp(const ClientRequest& request, const ConditionalWrite* conditional,
                              Timestamps& timestamps) {
    if (!request.is_conditional()) return request.write_timestamp();
    return conditional ? conditional->effect_timestamp() : timestamps.next();
}

sync::Effect effect_of(const ClientRequest& request, const WriteOutcome& outcome, EffectRisks risks,
                       Timestamps& timestamps) {
    using State = sync::Effect::State;
    sync::Effect effect{State::unsent, sync::next_effect_sequence()};
    const bool is_applied = outcome.primary.outcome == LegOutcome::ok;
    const auto shadow = outcome.shadow.outcome;
    if (shadow == LegOutcome::ok || !is_applied) {
        effect.state = State::delivered;
        const bool has_same_values = is_applied && !risks.is_backdated;
        if (has_same_values && !outcome.overlaps_list_write) return effect;
        effect.is_reordered = has_same_values;
        effect.writes = effect_rows(request.pieces);
        return effect;
    }
    auto timestamp = effect_timestamp(request, outcome.conditional, timestamps);
    const bool may_have_it = !outcome.copies_row && (shadow == LegOutcome::pending || shadow == LegOutcome::unknown);
    const auto is_exact = [](const Piece& piece) { return piece.plan->mirroring == Mirroring::exact; };
    if (risks.is_backdated) {
        effect.state =
            may_have_it && !std::ranges::all_of(request.pieces, is_exact) ? State::in_doubt : State::approximate;
    } else if (may_have_it && adds_to_lists(request, outcome.direct_effect) && !request.any_plan(&Plan::orders_lists)) {
        ++timestamp;  // a later overwrite removes the elements of the first attempt
    } else if (may_have_it) {
        effect.state = State::in_doubt;
    } else if (outcome.shadow_refuses_text || risks.has_unrepeatable_values ||
               (outcome.conditional && !outcome.conditional->is_ordered())) {
        effect.state = State::approximate;
    }
    effect.writes = effect_writes(request.pieces, timestamp);
    return effect;
}

sync::Footprint footprint_of(const ClientRequest& request, const WriteOutcome& outcome) {
    const auto shadow = outcome.shadow.outcome;
    const bool may_be_on_shadow = outcome.copies_row || (shadow != LegOutcome::unused && shadow != LegOutcome::refused);
    // A write that both clusters have confirmed must not explain its own loss, although a tombstone may hide it.
    const bool is_on_both = outcome.primary.outcome == LegOutcome::ok && shadow == LegOutcome::ok;
    sync::Footprint footprint{0, 0, may_be_on_shadow && !is_on_both, first_expiry(request, outcome)};
    const auto is_null = [](const cql::BoundValue& bound) { return bound.value.is_null(); };
    for (const auto& piece : request.pieces) {
        const auto& plan = *piece.plan;
        if (plan.not_understood) return {};
        footprint.written |= plan.written_columns;
        footprint.removed |= std::any_of(piece.values.begin(), piece.values.end(), is_null) ? plan.written_columns
                                                                                            : plan.removed_columns;
    }
    return footprint;
}

void encode_default_ttls(std::span<const Piece> pieces, Bytes& head) {
    head.clear();
    for (const auto& piece : pieces) {
        for (const auto& part : piece.plan->parts) {
            if (part.default_ttl) sync::DefaultTtls::append(head, part.keyspace, part.table, *part.default_ttl);
        }
    }
}

std::vector<RingRange> ring_ranges(const ClientRequest& request, Bytes& scratch) {
    std::vector<RingRange> ranges;
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto token = token_of(part, piece.values, scratch);
            ranges.push_back({part.keyspace, part.table, token ? std::optional(sync::slice_of(*token)) : std::nullopt});
        }
    }
    std::ranges::sort(ranges);
    const auto repeated = std::ranges::unique(ranges);
    ranges.erase(repeated.begin(), repeated.end());
    return ranges;
}

JournalEntries::JournalEntries(const ClientRequest& request, const WriteOutcome& outcome, const Clock& clock,
                               Bytes& buffer)
    : request_(request), outcome_(outcome), clock_(clock), buffer_(buffer), listed_(request.pieces) {
    if (listed_.is_past_limits()) count_exceeded(Capacity::listed_partitions);
}

std::size_t JournalEntries::count(const Entries& entries, const Scopes& scopes) {
    std::size_t appends = 0;
    for (const auto& entry : entries) appends += entry.owner ? 1 : scopes.size();
    return appends;
}

BytesView JournalEntries::statement(PendingForm form, const ProxyOptions& options, cql::FrameEdit& edit) {
    buffer_.clear();
    sync::OwedStatementWriter writer(buffer_, outcome_.acceptance, request_.required_keyspace(),
                                     form == PendingForm::lists ? sync::AddsToLists::yes : sync::AddsToLists::no,
                                     form == PendingForm::for_both ? sync::ForBoth::yes : sync::ForBoth::no);
    for (const auto& piece : request_.pieces) {
        if (!piece.prepared) continue;
        const auto& text = *piece.prepared->text;
        writer.add_prepared({text.id, text.text_for_clusters(), text.keyspace});
    }
    writer.close_prepared();
    std::size_t next_part = 0;
    for (const auto& piece : request_.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto listed = listed_.of(next_part++);
            for (const auto& partition : listed) {
                writer.begin_row(part.keyspace, part.table);
                Writer(buffer_).raw(partition.serialized);
                writer.end_row({});
            }
            if (!listed.empty()) continue;
            writer.begin_row(part.keyspace, part.table);
            const bool has_partition = append_partition_key(part, piece.values, buffer_);
            writer.end_row(has_partition ? clustering_key(part, piece.values) : ClusteringKey());
        }
    }
    writer.close_rows();
    edit.reset(request_.view);
    edit.set_stream(0);
    if (!request_.prefix.payload.empty()) edit.strip_payload(request_.prefix);
    RequestEncoder(request_, options.max_frame_bytes).expand_repeated_names(edit);
    auto level = level_on(Role::shadow, request_, options);
    // A replay to one replica of the primary would leave the outcome as uncertain as before.
    if (!level && form == PendingForm::for_both) level = cql::Consistency::local_quorum;
    if (level) edit.replace_consistency(request_.parameters, *level);
    if (request_.timestamp) edit.add_timestamp(request_.parameters, *request_.timestamp);
    edit.append_to(buffer_);
    return buffer_;
}

JournalEntries::Entries JournalEntries::resyncs(EffectShare share) {
    std::vector<std::size_t> entry_of_write;
    auto entries = encode_resyncs(&entry_of_write);
    std::vector<sync::Effect> effects(entries.size());
    for (auto& one : effects) {
        one = {share.effect.state, sync::next_effect_sequence()};
        one.is_reordered = share.effect.is_reordered;
    }
    for (std::size_t at = 0; at < share.positions.size(); ++at)
        effects[entry_of_write[share.positions[at]]].writes.push_back(std::move(share.effect.writes[at]));
    const Bytes plain = buffer_;
    buffer_.clear();
    for (std::size_t i = 0; i < entries.size(); ++i) {
        const auto at = buffer_.size();
        sync::encode_with_effect(BytesView(plain).subspan(entries[i].at, entries[i].size), effects[i], buffer_);
        entries[i] = {at, buffer_.size() - at, entries[i].owner};
    }
    return entries;
}

void JournalEntries::add_hidden_writes(Entries& entries, sync::ElementTimes element_times, SteadyTime now,
                                       Timestamps& timestamps) {
    const auto accepted = outcome_.acceptance.value();
    // The timestamp is from before the Paxos round, so that every later write wins.
    const auto elapsed = std::chrono::duration_cast<Micros>(now - outcome_.primary.sent_at).count();
    const auto before_paxos = [&] { return timestamps.next() - elapsed; };
    for (const auto& piece : request_.pieces) {
        std::vector<sync::EffectWrite> plain;  // by part, without the condition
        if (piece.plan->deletes_rows && request_.is_conditional() && !INJECT("proxy.forget_deletion"))
            append_effect_writes(piece, before_paxos(), plain);
        for (std::size_t i = 0; i < piece.plan->parts.size(); ++i) {
            const auto& part = piece.plan->parts[i];
            const auto at = buffer_.size();
            if (part.deletes_rows) {
                // A resync cannot see the deletion once the row is written again, and the row marker would stay.
                if (!plain.empty() && !plain[i].frame.empty())
                    sync::encode_owed_statement(accepted, {}, {}, {plain[i].row}, plain[i].frame, buffer_);
            } else if (part.key_only) {
                const auto of_frame = effect_timestamp(request_, outcome_.conditional, timestamps);
                append_key_only_row(accepted, part, piece.values,
                                    oldest_timestamp(*piece.plan, piece.values, of_frame).value_or(of_frame), buffer_);
            } else if (part.collection_effect && request_.is_conditional() &&
                       element_times == sync::ElementTimes::hidden) {
                append_collection_effect(accepted, part, piece.values, before_paxos(), buffer_);
            }
            if (buffer_.size() > at) entries.push_back({at, buffer_.size() - at});
        }
    }
}

JournalEntries::Entries JournalEntries::encode_resyncs(std::vector<std::size_t>* entry_of_write) {
    const auto first_read = first_read_level(request_, outcome_.primary.outcome);
    const auto scopes = pending_scopes(request_);
    Entries entries;
    std::unordered_map<std::string, std::size_t> entry_of_rows;  // stays empty for a single statement
    const bool may_repeat = request_.pieces.size() > 1 || request_.pieces.front().plan->parts.size() > 1;
    buffer_.clear();
    const auto end_entry = [&](std::size_t at, std::optional<routing::ScopeId> owner) {
        if (owner && std::ranges::find(scopes, *owner) == scopes.end()) owner.reset();
        const Entry added{at, buffer_.size() - at, owner};
        auto entry = entries.size();
        if (may_repeat) entry = entry_of_rows.try_emplace(std::string(text_of(payload(added))), entry).first->second;
        if (entry_of_write) entry_of_write->push_back(entry);
        if (entry < entries.size()) {
            buffer_.resize(at);
        } else {
            entries.push_back(added);
        }
    };
    std::size_t next_part = 0;
    for (const auto& piece : request_.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto listed = listed_.of(next_part++);
            for (const auto& partition : listed) {
                const auto at = buffer_.size();
                sync::encode_owed_resync({part.keyspace, part.table, partition.serialized, first_read}, buffer_);
                end_entry(at, partition.owner);
            }
            if (!listed.empty()) continue;
            const auto at = buffer_.size();
            append_resync(piece, part, clustering_key(part, piece.values), first_read);
            end_entry(at, std::nullopt);
        }
    }
    return entries;
}

void JournalEntries::append_resync(const Piece& piece, const PlanPart& part, const ClusteringKey& row,
                                   std::optional<cql::Consistency> first_read) {
    const auto at = buffer_.size();
    if (part.key_only) {
        if (const auto resync = key_only_order(part, piece.values, first_read, clock_.wall_micros() / 1'000'000))
            return sync::encode_owed_resync(*resync, buffer_);
    }
    if (!row.empty()) {
        const auto key_at = sync::begin_owed_row_resync(part.keyspace, part.table, first_read, buffer_);
        const auto before = buffer_.size();
        if (append_partition_key(part, piece.values, buffer_) && buffer_.size() > before)
            return sync::end_owed_row_resync(key_at, row, buffer_);
        buffer_.resize(at);
    }
    sync::begin_owed_resync(part.keyspace, part.table, first_read, buffer_);
    if (!append_partition_key(part, piece.values, buffer_) && first_read && cql::is_serial(*first_read)) {
        // A serial read requires a partition.
        buffer_.resize(at);
        sync::begin_owed_resync(part.keyspace, part.table, std::nullopt, buffer_);
    }
}

}  // namespace penumbra::proxy
