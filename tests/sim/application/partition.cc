#include "sim/application/partition.h"

#include <algorithm>
#include <stdexcept>

#include <boost/algorithm/string.hpp>
#include <fmt/format.h>

#include "base/assert.h"
#include "sim/application/client.h"
#include "sim/application/tables.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

// Each cluster counts a TTL in whole seconds from the moment at which it accepts the write.
constexpr Seconds kExpiresEarly{3};
constexpr Seconds kExpiresLate{6};
/// A write of unknown outcome may be applied this much later.
constexpr Seconds kAppliedLate{30};
/// No read shows the TTL of a key-only row, so Penumbra has this long to notice the end of one that it has copied.
constexpr Seconds kNoticedLate{60};
constexpr Seconds kNoticedAfterStart{5};

Options present() {
    return {.now = Clock::system().wall_micros()};
}

ResultSet required(Result<ResultSet> result, const std::string& statement) {
    if (!result) throw std::logic_error(fmt::format("the model refuses {}: {}", statement, result.error().what));
    return std::move(result).value();
}

bool writes_list(const Mutation& mutation) {
    return mutation.row && mutation.text.find("events") != std::string::npos;
}

/// Sorts the elements of the list in a printed row.
std::string with_sorted_list(std::string row) {
    const auto open = row.find('[');
    if (open == std::string::npos) return row;
    const auto size = row.find(']') - open - 1;
    std::vector<std::string> elements;
    boost::split(elements, row.substr(open + 1, size), boost::is_any_of(", "), boost::token_compress_on);
    std::ranges::sort(elements);
    return row.replace(open + 1, size, boost::join(elements, ", "));
}

}  // namespace

ResultSet run_on_model(Database& database, const std::string& statement, std::optional<std::int64_t> timestamp) {
    auto options = present();
    options.timestamp = timestamp;
    return required(database.execute(statement, options), statement);
}

std::optional<int> int_of(const ResultSet& result, const ResultRow& row, std::string_view column) {
    const auto& cell = row.at(result.column(column).value());
    if (!cell) return std::nullopt;
    return load_be<std::int32_t>(cell->data());
}

Partition::Partition(AppTable& table, std::string tenant, std::vector<std::string> key)
    : table_(&table), tenant_(std::move(tenant)), key_(std::move(key)), states_{table.empty} {}

std::string Partition::name() const {
    return fmt::format("{} ({})", table_->full_name(), fmt::join(key_, ", "));
}

std::string Partition::bind(const std::string& text) const {
    return Request{text, key_}.inlined();
}

std::string Partition::select() const {
    return bind(table_->select());
}

bool Partition::has_key(std::string_view text) const {
    std::vector<std::string> parts;
    boost::split(parts, boost::erase_all_copy(std::string(text), "'"), boost::is_any_of(", "),
                 boost::token_compress_on);
    if (parts.size() < key_.size()) return false;
    parts.resize(key_.size());
    return std::ranges::equal(parts, key_, [](const std::string& part, const std::string& literal) {
        return part.substr(part.find('=') + 1) == boost::erase_all_copy(literal, "'");
    });
}

void Partition::begin(Mutation mutation) {
    ASSERT(!write_);
    if (table_->default_ttl != Seconds(0) && !mutation.ttl && mutation.row && !mutation.deletes) {
        mutation.ttl = table_->default_ttl;
        mutation.blurs_marker = true;
    }
    Write write{std::move(mutation), elapsed(), states_};
    const auto& change = write.mutation;
    const auto text = bind(change.text);
    const bool is_blurred = change.row && blurred_rows_.contains(*change.row) && change.condition.ends_with("EXISTS");
    if (!change.condition.empty() && !is_blurred) {
        write.may_apply = write.may_fail = false;
        for (auto state : states_)
            (run_on_model(state, text + change.condition).applied() ? write.may_apply : write.may_fail) = true;
    }
    for (auto& state : write.states) run_on_model(state, text, change.timestamp);
    if (change.timestamp) {
        write.is_overtaken = *change.timestamp < newest_timestamp_;
        newest_timestamp_ = std::max(newest_timestamp_, *change.timestamp);
    }
    if (writes_list(change) && batched_lists_.contains(*change.row)) unordered_lists_.insert(*change.row);
    if (change.blurs_marker) blurred_rows_.insert(change.row.value());
    if (change.blurs_marker) ever_blurred_rows_.insert(change.row.value());
    write_ = std::move(write);
}

bool Partition::may_answer(bool applied) const {
    const auto row = write_->mutation.row;
    return is_excused || (row && expiring_rows(write_->began).contains(*row)) ||
           (applied ? write_->may_apply : write_->may_fail);
}

void Partition::end(Outcome outcome) {
    if (outcome == Outcome::unknown && !may_answer(true)) outcome = Outcome::not_applied;
    auto write = std::exchange(write_, std::nullopt).value();
    const auto& change = write.mutation;
    last_write_ended_ = elapsed();
    was_last_write_overtaken_ = write.is_overtaken;
    if (change.deletes && !change.row) last_deletion_ended_ = elapsed();
    if (change.ttl && outcome != Outcome::not_applied) {
        const auto late = kExpiresLate + (outcome == Outcome::unknown ? kAppliedLate : Seconds(0)) +
                          (table_->columns == Columns::none ? kNoticedLate : Seconds(0));
        expiries_.push_back(
            {change.row.value(), write.began + *change.ttl - kExpiresEarly, elapsed() + *change.ttl + late});
    }
    if (outcome == Outcome::unknown) {
        if (change.is_in_logged_batch && writes_list(change)) batched_lists_.insert(*change.row);
        states_.insert(states_.end(), write.states.begin(), write.states.end());
        return;
    }
    if (outcome == Outcome::applied) std::swap(states_, write.states);
    for (const auto& state : write.states) past_.push_back({elapsed(), state});
    if (outcome != Outcome::applied || !change.deletes || change.is_backdated || write.is_overtaken) return;
    if (change.row) {
        blurred_rows_.erase(*change.row);
        return;
    }
    // Only cells from the future survive the deletion of a partition. Without them the states are all the same.
    const auto is_empty = [this](Database& state) { return run_on_model(state, select()).rows.empty(); };
    if (!std::ranges::all_of(states_, is_empty)) return;
    states_.resize(1);
    blurred_rows_.clear();
}

void Partition::change_schema(const std::string& statement) {
    ASSERT(!write_);
    past_.clear();
    last_deletion_ended_ = elapsed();
    for (auto& state : states_) run_on_model(state, statement);
}

std::set<int> Partition::expiring_rows(Nanos since) const {
    std::set<int> rows;
    // A frozen proxy can keep a write in flight for longer than its TTL.
    if (write_ && write_->mutation.ttl && write_->began + *write_->mutation.ttl - kExpiresEarly <= elapsed())
        rows.insert(write_->mutation.row.value());
    for (const auto& expiry : expiries_) {
        if (expiry.earliest <= elapsed() && since <= expiry.latest) rows.insert(expiry.row);
    }
    return rows;
}

void Partition::postpone_expiries(Nanos down_since) {
    if (table_->columns != Columns::none) return;
    for (auto& expiry : expiries_) {
        if (down_since <= expiry.latest) expiry.latest = std::max(expiry.latest, elapsed() + kNoticedAfterStart);
    }
}

bool Partition::may_have_expired(int row) const {
    return std::ranges::any_of(expiries_,
                               [row](const auto& one) { return one.row == row && one.earliest < elapsed(); });
}

bool Partition::has_ttl_named_in(std::string_view text) const {
    return !expiries_.empty() && text.find(table_->full_name()) != std::string_view::npos;
}

std::vector<ResultSet> Partition::possible_results(const std::string& query, Nanos since) const {
    std::vector<ResultSet> results;
    const auto add = [&](const Database& state) { results.push_back(required(state.read(query, present()), query)); };
    for (const auto& state : states_) add(state);
    if (write_) std::ranges::for_each(write_->states, add);
    for (const auto& state : past_) {
        if (state.until >= since) add(state.database);
    }
    return results;
}

std::vector<std::string> Partition::comparable_rows(const ResultSet& result, const std::set<int>& expiring) const {
    std::vector<std::string> rows;
    for (const auto& row : result.rows) {
        const auto values = std::ranges::count_if(row, [](const cql::Cell& cell) { return cell.has_value(); });
        const auto id = int_of(result, row, "id");
        const bool has_no_cells = static_cast<std::size_t>(values) == key_.size() + 1;
        const bool is_optional = id && (expiring.contains(*id) || (has_no_cells && blurred_rows_.contains(*id)));
        if (is_optional) continue;
        rows.push_back(id && unordered_lists_.contains(*id) ? with_sorted_list(result.print(row)) : result.print(row));
    }
    return rows;
}

std::optional<std::string> Partition::mismatch(const std::string& query, const ResultSet& result, Nanos since) const {
    const auto possible = possible_results(query, since);
    const auto expiring = expiring_rows(since);
    const auto rows = comparable_rows(result, expiring);
    const auto is_same = [&](const ResultSet& expected) { return comparable_rows(expected, expiring) == rows; };
    if (std::ranges::any_of(possible, is_same)) return std::nullopt;
    return fmt::format("[{}] in place of [{}]{}", result.print(), possible.front().print(),
                       possible.size() > 1 ? fmt::format(" or {} other results", possible.size() - 1) : "");
}

std::set<int> Partition::certain_rows() const {
    std::set<int> rows;
    const auto possible = possible_results(select(), elapsed());
    std::map<int, std::size_t> seen;
    for (const auto& result : possible) {
        for (const auto& row : result.rows) {
            const auto id = int_of(result, row, "id");
            if (id && !blurred_rows_.contains(*id) && ++seen[*id] == possible.size()) rows.insert(*id);
        }
    }
    for (const auto& expiry : expiries_) rows.erase(expiry.row);
    return rows;
}

std::set<int> Partition::possible_rows() const {
    auto rows = blurred_rows_;
    for (const auto& expiry : expiries_) rows.insert(expiry.row);
    for (const auto& result : possible_results(select(), elapsed())) {
        for (const auto& row : result.rows) {
            if (const auto id = int_of(result, row, "id")) rows.insert(*id);
        }
    }
    return rows;
}

}  // namespace penumbra::sim::rounds
