#include "proxy/mirror/row_copy.h"

#include <algorithm>
#include <array>

#include "sync/io/requester.h"

namespace penumbra::proxy {

namespace {
constexpr std::size_t kSelectorsPerColumn = 3;
constexpr std::array<Byte, sizeof(std::int32_t)> kNoTtl{};
}  // namespace

RowCopy::RowCopy(const Plan& plan, const cql::ValuesView& values) : plan_(plan.read_back) {
    for (const auto* sources : {&plan.parts.front().key, &plan.parts.front().clustering}) {
        for (const auto& source : *sources) key_.emplace_back(copy_of(source.in(values).value_or(BytesView())));
    }
    for (const auto& column : plan_->columns) is_unset_.push_back(column.is_unset(values));
}

const std::string& RowCopy::select_on(cluster::Session& primary, const ReadBack& plan) {
    if (!plan.is_for_list()) return plan.select;
    return sync::element_times(primary) == sync::ElementTimes::shown ? plan.select_times_with_lists : plan.select_times;
}

std::optional<std::int64_t> RowCopy::latest_time() const {
    std::optional<std::int64_t> latest;
    for (std::size_t column = 0; !rows_.empty() && column < rows_.columns().size(); ++column) {
        const auto time = rows_[0][column].bytes();
        if (time.size() == sizeof(std::int64_t))
            latest = std::max(latest, std::optional(load_be<std::int64_t>(time.data())));
    }
    return latest;
}

bool RowCopy::find_times() {
    if (rows_.empty() || rows_.columns().size() != is_unset_.size() * kSelectorsPerColumn) return false;
    const auto row = rows_[0];
    for (std::size_t column = 0; column < is_unset_.size(); ++column) {
        const auto at = column * kSelectorsPerColumn;
        if (is_unset_[column] || !row[at].has_value()) continue;
        if (timestamp_.has_value() && (row[at + 1] != timestamp_ || row[at + 2] != ttl_)) return false;
        timestamp_ = row[at + 1];
        ttl_ = row[at + 2];
    }
    // A cell in its last second may show a TTL of 0, which a write takes for none.
    return timestamp_.bytes().size() == sizeof(std::int64_t) && !equal(ttl_.bytes(), kNoTtl);
}

Task<std::optional<std::int64_t>> RowCopy::read(cluster::Session* primary, Level level, Deadline by) {
    cluster::QueryOptions options;
    options.consistency = level.consistency;
    options.datacenter = std::move(level.datacenter);
    options.by = by;
    auto rows = co_await primary->execute(select_on(*primary, *plan_), key_, std::move(options));
    if (!rows) co_return std::nullopt;  // the resync that follows reports a lasting error
    rows_ = std::move(rows).value();
    if (is_for_list()) co_return latest_time();
    if (!find_times()) co_return std::nullopt;
    co_return load_be<std::int64_t>(timestamp_.bytes().data());
}

Task<Status> RowCopy::write(cluster::Session* shadow, Level level, Deadline by) {
    std::vector<cql::CellView> values;
    values.reserve(is_unset_.size() + key_.size() + 1);
    for (std::size_t column = 0; column < is_unset_.size(); ++column)
        values.push_back(is_unset_[column] ? cql::CellView::unset() : rows_[0][column * kSelectorsPerColumn]);
    for (const auto& column : key_) values.push_back(cql::view_of(column));
    values.insert(plan_->is_insert ? values.end() : values.begin(),
                  ttl_.has_value() ? ttl_ : cql::CellView(BytesView(kNoTtl)));
    cluster::QueryOptions options;
    options.consistency = level.consistency;
    options.datacenter = std::move(level.datacenter);
    options.timestamp = load_be<std::int64_t>(timestamp_.bytes().data());
    options.by = by;
    std::vector<cluster::BoundStatement> statement{{plan_->write, values}};
    co_return co_await shadow->batch(std::move(statement), std::move(options));
}

}  // namespace penumbra::proxy
