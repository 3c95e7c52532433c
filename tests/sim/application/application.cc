#include "sim/application/application.h"

#include <algorithm>

#include <boost/algorithm/string/case_conv.hpp>
#include <fmt/format.h>

#include "cql/types/value.h"
#include "sim/application/consistency.h"
#include "sim/application/mutations.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

constexpr std::size_t kStoredCursors = 4;

Outcome outcome_of(const Result<ResultSet>& result) {
    if (result) return result.value().applied() ? Outcome::applied : Outcome::not_applied;
    return had_no_effect(result.error()) ? Outcome::not_applied : Outcome::unknown;
}

std::string answer_of(const Result<ResultSet>& result) {
    if (result) return result.value().applied() ? "ok" : "not applied";
    return "error: " + result.error().what;
}

bool is_writable(const Application& application, const Partition& partition) {
    return !partition.is_excused && !partition.is_being_written() && !application.failing.contains(&partition);
}

/// A repeat would count a counter twice, append to a list twice, or change the answer of a condition.
bool is_idempotent(const Request& request) {
    return request.is_read() || std::ranges::none_of(std::array{"hits", "events", " IF "}, [&](const char* words) {
               return request.text.find(words) != std::string::npos;
           });
}

std::vector<const Partition*> partitions_of(const AppTable& table) {
    std::vector<const Partition*> partitions;
    partitions.reserve(table.partitions.size());
    for (const auto& partition : table.partitions) partitions.push_back(&partition);
    return partitions;
}

/// The rows of `result` that belong to the partition.
ResultSet rows_of(const ResultSet& result, const Partition& partition) {
    auto part = result;
    std::erase_if(part.rows, [&](const ResultRow& row) {
        for (std::size_t column = 0; column < partition.key().size(); ++column) {
            const auto key = cql::to_literal(*result.columns[column].type, cql::view_of(row[column]));
            if (key.value() != partition.key()[column]) return true;
        }
        return false;
    });
    return part;
}

void note_refusal(Application& application, const Partition& partition, std::optional<int> row) {
    auto& rows = application.with_refused_writes[&partition];
    if (row) rows.insert(*row);
}

}  // namespace

Request Session::request_of(std::string text, std::vector<std::string> values, Dice& dice) const {
    Request request{std::move(text), std::move(values), dice.percent(40)};
    if (dice.percent(30)) {
        for (auto& value : request.values) {
            if (!value.starts_with('\'')) boost::to_upper(value);  // the same UUID
        }
    }
    const auto& features = application_.features;
    // A driver dates what it may repeat, so that a late first attempt overwrites nothing.
    if (features.has(Feature::client_timestamps) || features.has(Feature::skewed_clocks) ||
        features.has(Feature::retries))
        request.timestamp = Clock::system().wall_micros() + application_.clock_offsets.at(host_) / Micros(1);
    request.is_retried = features.has(Feature::retries) && is_idempotent(request);
    if (features.has(Feature::consistency_levels)) {
        const bool are_equal = application_.was_calm(elapsed()) && !application_.has_stale_replica;
        const auto staleness = are_equal ? StaleReplicas::none : StaleReplicas::possible;
        request.consistency = draw_consistency(request, application_.replication_factor, staleness, dice);
    }
    return request;
}

Result<ResultSet> Session::execute(const Request& request, const std::vector<const Partition*>& partitions,
                                   MayFail may_fail) {
    const auto began = elapsed();
    auto result = client_.execute(request);
    const auto took = std::chrono::duration_cast<Millis>(elapsed() - began);
    const auto subject = partitions.front()->name();
    application_.history.count(result ? "requests answered" : "requests failed");
    if (took / (request.is_retried ? 2 : 1) > application_.longest_wait(began))
        application_.history.violate(
            {"long_wait", fmt::format("{} took {} ms", request.inlined(), took.count()), subject});
    if (!result && may_fail == MayFail::no && !tolerates_errors_)
        judge_error(request, result.error(), partitions, began);
    if (result && request.is_read() && is_below_quorum(request.consistency) && !application_.was_calm(began))
        return fail(Errc::unavailable, "a fault began, so a read below a quorum may be stale");
    for (const auto* partition : partitions) {
        if (result) application_.failing.erase(partition);
        if (!result && !had_no_effect(result.error())) application_.failing.insert(partition);
    }
    return result;
}

void Session::judge_error(const Request& request, const Error& error, const std::vector<const Partition*>& partitions,
                          Nanos began) {
    const auto suspect = [&](const char* kind, const char* circumstance) {
        const auto seconds = std::chrono::duration<double>(began).count();
        auto text = fmt::format("at {:.3f} s, {} at {} failed {}: {}", seconds, abbreviated(request.inlined()),
                                to_string(request.consistency), circumstance, error.what);
        if (request.timestamp && application_.features.has(Feature::skewed_clocks))
            text += fmt::format(" (a skewed client dated it {})", *request.timestamp);
        application_.suspicions.push_back({{kind, text, partitions.front()->name()}, partitions});
    };
    if (application_.was_calm(began)) return suspect("needless_error", "without a fault");
    if (partitions.size() == 1 && application_.succeeds_directly(*partitions.front(), request, login_, began))
        suspect("worse_than_direct", "while a direct client had an answer");
}

Result<ResultSet> Session::execute_paged(Request request, const std::vector<const Partition*>& partitions,
                                         MayFail may_fail) {
    TRY(auto all, execute(request, partitions, may_fail));
    while (all.paging_state) {
        request.paging_state = all.paging_state;
        // The cluster of the first page may no longer serve it.
        TRY(auto page, execute(request, partitions, MayFail::yes));
        all.rows.insert(all.rows.end(), page.rows.begin(), page.rows.end());
        all.paging_state = std::move(page.paging_state);
    }
    return all;
}

void Session::judge(const Partition& partition, const std::string& query, const ResultSet& result, Nanos began,
                    const std::string& kind) {
    if (partition.is_excused) return;
    application_.history.count("reads judged");
    if (const auto wrong = partition.mismatch(query, result, began)) {
        const auto seconds = std::chrono::duration<double>(began).count();
        const auto text = fmt::format("at {:.3f} s, {} returned {}", seconds, query, *wrong);
        application_.suspicions.push_back({{kind, text, partition.name()}, {&partition}});
    }
}

void Session::send_random(Dice& dice) {
    const auto partitions = application_.tables.partitions();
    if (partitions.empty()) return;
    auto& partition = *dice.pick(partitions);
    const bool may_write = !login_ || login_->user != kReader;
    if (partition.is_excused) return;
    if (dice.percent(60) && is_writable(application_, partition))
        return may_write ? send_random_write(partition, dice) : write_without_right(partition, dice);
    send_random_read(partition, dice);
}

void Session::reset_excused(Dice& dice) {
    for (auto* partition : application_.tables.partitions()) {
        if (!partition->needs_reset || partition->is_being_written()) continue;
        if (!write(*partition, partition_deletion(partition->table()), dice)) return;
        // A cluster may have lost a tombstone with a later timestamp, which the model still has.
        partition->was_reset = !partition->was_last_write_overtaken();
        partition->needs_reset = false;
    }
}

void Session::send_random_write(Partition& partition, Dice& dice) {
    const auto& table = partition.table();
    const bool has_counters = table.columns == Columns::counters;
    if (partition.is_vague()) {
        if (!has_counters && application_.was_calm(elapsed())) write(partition, partition_deletion(table), dice);
    } else if (dice.percent(20) && application_.features.has(Feature::batches) && !has_counters) {
        write_batch(partition, dice);
    } else {
        write(partition, draw_mutation(table, application_.features, dice), dice);
    }
}

void Session::begin_write(Partition& partition, Mutation mutation, const Request& request) {
    if (!mutation.condition.empty()) application_.with_conditions.insert(&partition);
    if (mutation.is_backdated) application_.backdated.push_back(&partition);
    if (mutation.is_postdated) application_.with_future_cells.insert(&partition);
    // An expired cell is a deletion at the cell's timestamp.
    const bool expires_from_future = mutation.is_postdated && partition.table().default_ttl != Seconds(0);
    if (mutation.is_invisible || expires_from_future) application_.with_future_tombstones.push_back(&partition);
    if (application_.features.has(Feature::skewed_clocks)) {
        mutation.timestamp = request.timestamp;
        // The first rows were written at the start.
        auto& until =
            application_.unmirrored_until.try_emplace(&partition, Micros(kEpoch + Seconds(1)).count()).first->second;
        if (mutation.timestamp < until) application_.overtaken.push_back(&partition);
        if (!application_.is_mirrored(partition)) until = std::max(until, mutation.timestamp.value());
        auto& unchecked = application_.unchecked_until[&partition];
        unchecked = std::max(unchecked, mutation.timestamp.value());
    }
    partition.begin(std::move(mutation));
}

/// The model does not follow this write, so any later read shows its effect.
void Session::write_without_right(Partition& partition, Dice& dice) {
    const auto& table = partition.table();
    auto request = request_of(forbidden(draw_simple_mutation(table, dice).text), partition.key(), dice);
    if (application_.features.has(Feature::batches) && table.columns != Columns::counters && dice.percent(40)) {
        const auto& other = dice.pick(table.partitions).key();
        request.text = fmt::format("BEGIN BATCH {0}; {0}; APPLY BATCH", request.text);
        request.values.insert(request.values.end(), other.begin(), other.end());
    }
    const auto result = client_.execute(request);
    const auto line = fmt::format("{} may not write: {} -> {}", login_->user, request.inlined(), answer_of(result));
    application_.history.note(line, partition.name());
    application_.history.count("forbidden writes sent");
    if (result) application_.history.violate({"gained_right", line, partition.name()});
}

bool Session::write(Partition& partition, Mutation mutation, Dice& dice) {
    const auto request = request_of(mutation.text + mutation.condition, partition.key(), dice);
    const bool is_conditional = !mutation.condition.empty();
    const bool is_refusable = mutation.is_backdated && application_.cleaned.contains(&partition);
    const auto row = mutation.row;
    begin_write(partition, std::move(mutation), request);
    const auto result = execute(request, {&partition}, is_refusable ? MayFail::yes : MayFail::no);
    const auto line = fmt::format("{} -> {}", request.inlined(), answer_of(result));
    application_.history.note(line, partition.name());
    if (result && is_conditional && !partition.may_answer(result.value().applied()))
        application_.suspicions.push_back({{"wrong_condition", line, partition.name()}, {&partition}});
    partition.end(outcome_of(result));
    if (!result && had_no_effect(result.error())) note_refusal(application_, partition, row);
    if (result) application_.history.count("writes acknowledged");
    return result.has_value();
}

void Session::write_batch(Partition& first, Dice& dice) {
    auto& second = *dice.pick(application_.tables.partitions());
    if (&second == &first || !is_writable(application_, second) || second.is_vague() ||
        second.table().columns == Columns::counters)
        return;
    const bool is_logged = dice.percent(50);
    std::string text = is_logged ? "BEGIN BATCH " : "BEGIN UNLOGGED BATCH ";
    std::vector<std::string> values;
    std::vector<std::pair<Partition*, Mutation>> writes;
    for (auto* partition : {&first, &second}) {
        writes.emplace_back(partition, draw_simple_mutation(partition->table(), dice));
        writes.back().second.is_in_logged_batch = is_logged;
        text += writes.back().second.text + "; ";
        values.insert(values.end(), partition->key().begin(), partition->key().end());
    }
    auto request = request_of(text + "APPLY BATCH", std::move(values), dice);
    const bool is_frame = application_.features.has(Feature::batch_frames) && dice.percent(70);
    for (auto& [partition, mutation] : writes) {
        if (is_frame) request.children.push_back({mutation.text, partition->key(), dice.percent(60)});
        begin_write(*partition, mutation, request);
    }
    const auto result = execute(request, {&first, &second}, MayFail::no);
    for (const auto& [partition, mutation] : writes) {
        application_.history.note(fmt::format("{} -> {}", request.inlined(), answer_of(result)), partition->name());
        partition->end(outcome_of(result));
        if (!result && had_no_effect(result.error())) note_refusal(application_, *partition, mutation.row);
    }
}

void Session::send_random_read(Partition& partition, Dice& dice) {
    auto& table = partition.table();
    const auto draws = [&](Feature feature, int percent) {
        return dice.percent(percent) && application_.features.has(feature);
    };
    if (draws(Feature::cursors, 20)) return open_cursor(partition, dice);
    if (draws(Feature::cursors, 30)) return resume_cursor(dice);
    if (draws(Feature::reads_over_tenants, 20)) return scan(table, dice);
    if (draws(Feature::reads_over_tenants, 25)) return sum(table, dice);
    if (dice.percent(50) && table.has_view) {
        read_view(partition, dice);
    } else if (dice.percent(50) && table.has_index) {
        read_with(partition, fmt::format("{} AND n = {}", table.select(), dice.between(0, 2)), "wrong_index_read",
                  dice);
    } else {
        read(partition, dice);
    }
}

bool Session::read(Partition& partition, Dice& dice) {
    return read_with(partition, partition.table().select(), "wrong_read", dice);
}

bool Session::read_view(Partition& partition, Dice& dice) {
    const auto& table = partition.table();
    return read_with(partition, fmt::format("SELECT * FROM {} WHERE {}", table.view_name(), table.where()),
                     "wrong_view_read", dice);
}

bool Session::read_with(Partition& partition, const std::string& text, const std::string& kind, Dice& dice) {
    const auto began = elapsed();
    const auto result = execute(request_of(text, partition.key(), dice), {&partition}, MayFail::no);
    if (result) judge(partition, partition.bind(text), result.value(), began, kind);
    return result.has_value();
}

void Session::scan(AppTable& table, Dice& dice) {
    auto request = request_of("SELECT * FROM " + table.full_name(), {}, dice);
    request.page_size = dice.pick({3, 7, 5000});
    // The pages of one partition are read at different times, so a partition that changes meanwhile is not judged.
    const auto began = elapsed();
    const auto result = execute_paged(std::move(request), partitions_of(table), MayFail::no);
    if (!result) return;
    for (const auto& partition : table.partitions) {
        if (!partition.may_have_changed_since(began))
            judge(partition, partition.select(), rows_of(result.value(), partition), began, "wrong_scan");
    }
}

void Session::sum(AppTable& table, Dice& dice) {
    const auto& first = dice.pick(table.partitions);
    const auto& second = dice.pick(table.partitions);
    const auto* const column = table.columns == Columns::none ? "id" : "n";
    if (&first == &second || table.key_columns.size() > 1 || table.columns == Columns::counters) return;
    const auto select = fmt::format("SELECT sum({}) AS total FROM {} WHERE ", column, table.full_name());
    const auto request =
        request_of(select + table.key_columns[0] + " IN (?, ?)", {first.key()[0], second.key()[0]}, dice);
    const auto began = elapsed();
    const auto result = execute(request, {&first, &second}, MayFail::yes);  // Two clusters cannot share a sum.
    if (!result || !first.expiring_rows(began).empty() || !second.expiring_rows(began).empty()) return;
    const auto total_of = [](const ResultSet& one) { return int_of(one, one.rows.at(0), "total").value(); };
    std::set<int> totals;
    for (const auto& one : first.possible_results(first.bind(select + table.where()), began)) {
        for (const auto& other : second.possible_results(second.bind(select + table.where()), began))
            totals.insert(total_of(one) + total_of(other));
    }
    if (totals.contains(total_of(result.value()))) return;
    const auto text = fmt::format("{} returned {} in place of {}", request.inlined(), total_of(result.value()),
                                  fmt::join(totals, " or "));
    application_.suspicions.push_back({{"wrong_sum", text, first.name()}, {&first, &second}});
}

void Session::open_cursor(Partition& partition, Dice& dice) {
    if (partition.table().columns == Columns::statics) return;  // A page may have the statics without a row.
    auto request = request_of(partition.table().select(), partition.key(), dice);
    request.page_size = 1;
    const auto page = execute(request, {&partition}, MayFail::no);
    if (!page || !page.value().paging_state || page.value().rows.empty()) return;
    const auto last_row = int_of(page.value(), page.value().rows.back(), "id").value();
    request.page_size = 5000;
    request.paging_state = page.value().paging_state;
    application_.history.note(fmt::format("a cursor is stored after row {}", last_row), partition.name());
    auto& cursors = application_.cursors;
    cursors.push_back({&partition, std::move(request), last_row});
    if (cursors.size() > kStoredCursors) cursors.erase(cursors.begin() + dice.between(0, kStoredCursors));
}

void Session::resume_cursor(Dice& dice) {
    if (application_.cursors.empty()) return;
    const auto [partition, request, last_row] = dice.pick(application_.cursors);
    const auto began = elapsed();
    const auto result = execute_paged(request, {partition}, MayFail::yes);
    if (!result) return;
    judge(*partition, fmt::format("{} AND id > {}", partition->select(), last_row), result.value(), began,
          "wrong_page");
}

Outcome Session::send_ddl(const std::string& statement) {
    const auto result = client_.execute({statement});
    application_.history.note(fmt::format("the application sends {} -> {}", statement, answer_of(result)));
    const bool is_on_one_cluster = !result && result.error().what.find("applied this change") != std::string::npos;
    return is_on_one_cluster ? Outcome::unknown : outcome_of(result);
}

bool Session::change_schema(AppTable& table, const std::string& statement) {
    const auto outcome = send_ddl(statement);
    std::erase_if(application_.cursors, [&](const auto& cursor) { return &cursor.partition->table() == &table; });
    if (outcome == Outcome::unknown) table.is_in_use = false;
    application_.has_unanswered_rename |= outcome == Outcome::unknown && statement.find(" RENAME ") != statement.npos;
    if (outcome == Outcome::applied) table.change_schema(statement);
    return outcome == Outcome::applied;
}

}  // namespace penumbra::sim::rounds
