#include "sync/sample/sample_reader.h"

#include <algorithm>
#include <utility>

namespace penumbra::sync {

namespace {

constexpr std::size_t kMaxOverloads = 8;

}  // namespace

void SampleReader::continue_history(SeekHistory* history) {
    constexpr Nanos kRememberedFor = Seconds(600);
    history_ = history;
    const auto now = Shard::here().now();
    if (now < history->since + kRememberedFor) return;
    *history = SeekHistory();
    history->since = now;
}

Status SampleReader::health() const {
    if (overloads_.size() < std::max(kMaxOverloads, answered_ / 10)) return ok();
    return fail(overloads_.front());
}

Task<Result<cql::Rows>> SampleReader::send(const Coordinator* at, std::string text, std::vector<cql::Cell> values) {
    CO_TRY(health());
    SeekHistory::Outcomes* seeks = nullptr;
    if (at->seek) {
        seeks = &history_->outcomes[static_cast<std::size_t>(at->side)][static_cast<std::size_t>(*at->seek)];
        // The greatest row can stand in for the least. Nothing stands in for the other seeks.
        const bool is_futile = *at->seek == Seek::least || seeks->refused > seeks->answered;
        if (seeks->refusal && seeks->refused >= kMaxOverloads && is_futile) co_return fail(*seeks->refusal);
    }
    if (at->node && reads_.silent_nodes.contains(*at->node)) co_return fail(Errc::unavailable, "the node is silent");
    Requester cluster(clusters_.of(at->side), at->side, reads_.options, reads_.stop, report_);
    const std::uint64_t reserved = reads_.is_paced ? 1 : 0;
    if (reads_.is_paced) co_await cluster.reserve(reserved);
    auto& forbids_one = reads_.forbids_one[static_cast<std::size_t>(at->side)];
    Result<cql::Rows> rows = cql::Rows();
    if (at->node) {
        rows = co_await cluster.read_on(*at->node, std::move(text), std::move(values));
        if (!rows && classify(rows.error()) == Failure::passing && !replicas_fail(rows.error()))
            reads_.silent_nodes.insert(*at->node);
    } else {
        const Bytes first_page;
        if (at->level == Level::one && !forbids_one) {
            rows = co_await cluster.read(text, values, first_page, 0, cql::Consistency::local_one);
            forbids_one |= !rows && classify(rows.error()) != Failure::passing && rules_out_all(rows.error());
        }
        if (at->level == Level::quorum || forbids_one)
            rows = co_await cluster.read(text, values, first_page, 0, cql::Consistency::local_quorum);
        if (rows) {
            ++answered_;
            if (seeks != nullptr) ++seeks->answered;
        } else if (seeks != nullptr && replicas_fail(rows.error())) {
            ++seeks->refused;
            seeks->refusal = rows.error();
        } else if (is_late(rows.error()) || replicas_fail(rows.error())) {
            overloads_.push_back(rows.error());
        }
    }
    cluster.release(reserved);
    co_return rows;
}

Task<Result<cql::Rows>> SampleReader::read_at(Coordinator at, std::string text, std::vector<cql::Cell> values) {
    auto& load = loads_[static_cast<std::size_t>(at.side)];
    const auto weight = reads_.is_paced || clusters_.of(at.side).is_scylla() ? 0 : at.rows;
    co_await load.permits.take(weight);
    co_await reads_.in_flight.take(1);
    const auto beside = load.permits.used() - weight;
    const auto began = Shard::here().now();
    auto rows = co_await send(&at, std::move(text), std::move(values));
    // A read that fails at once says nothing about the size of the rows.
    if (rows || is_late(rows.error())) load.rows.measure(at.rows, Shard::here().now() - began, beside);
    reads_.in_flight.give(1);
    load.permits.allow(load.rows.next_page());
    load.permits.give(weight);
    co_return rows;
}

Task<std::vector<Result<cql::Rows>>> SampleReader::read_replicas(routing::Side side, const cql::Table* table,
                                                                 cql::Token token, std::string text,
                                                                 std::vector<cql::Cell> values) {
    const auto& session = clusters_.of(side);
    const auto local = co_await session.find_replicas(table->keyspace, table->name, token);
    // Without system.tablets any node may be a replica, so the token picks some.
    const auto count = std::min(local.nodes.size(), 2 * local.quorum - 1);
    const auto first = static_cast<std::size_t>(token.value()) >> 1U;
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.reserve(count);
    for (std::size_t i = 0; i < count; ++i)
        reads.push_back(read_at({side, local.nodes[(first + i) % local.nodes.size()]}, text, values));
    if (session.has_remote_writers()) {
        for (const auto& node : local.remote) reads.push_back(read_at({side, node}, text, values));
    }
    auto answers = co_await when_all(std::move(reads));
    const auto is_answer = [](const Result<cql::Rows>& rows) { return rows.has_value(); };
    if (std::ranges::none_of(std::span(answers).first(count), is_answer)) {
        auto any = co_await read(side, std::move(text), std::move(values));
        answers.push_back(std::move(any));
    }
    co_return answers;
}

}  // namespace penumbra::sync
