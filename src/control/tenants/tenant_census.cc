#include "control/tenants/tenant_census.h"

#include <algorithm>

#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

constexpr std::size_t kMaxSampledPartitions = 16;

Deadline census_request_deadline() {
    return Deadline::in(Shard::here().clock(), Seconds(10));
}

}  // namespace

Task<void> TenantCensus::advance(Deadline until) {
    StopSignal is_late;
    const auto timer = Shard::here().call_at(until.at, [&is_late] { is_late.request(); });
    while (!is_done() && !is_late.requested()) {
        co_await input_.budget->reserve(input_.side, 1, &is_late);
        input_.budget->release(input_.side, 1);
        if (is_late.requested()) break;
        auto step = partitions_to_measure_ ? measure_some() : list_page();
        const auto done = co_await std::move(step);
        if (!done) {
            next_table(done.error().what);
        } else if (partitions_to_measure_ && samples_.empty()) {
            next_table("");
        }
    }
    Shard::here().cancel(timer);
}

void TenantCensus::next_table(std::string error) {
    result_.error = std::move(error);
    finished_.push_back(std::exchange(result_, {}));
    samples_.clear();
    paging_state_.clear();
    listed_keys_ = 0;
    partitions_to_measure_.reset();
}

Task<Status> TenantCensus::list_page() {
    constexpr std::size_t kMeasuredPerTable = 4096;
    auto question = table().first_keys();
    question.paging_state = paging_state_;
    if (const auto rate = input_.budget->rows_per_second(); rate > 0)
        question.limit = static_cast<std::int32_t>(std::clamp<std::uint64_t>(rate / 4, 16, 1000));
    AWAIT_VALUE(auto page, input_.cluster->list_keys(question, census_request_deadline()));
    const auto& routes = input_.router->table(question.keyspace, question.table);
    std::uint64_t bytes = 0;
    for (const auto& key : page.keys) {
        for (const auto& column : key) bytes += column.size();
        const auto tenant = table().tenant_in(key);
        if (input_.only && routes.of_tenant(tenant).scope != *input_.only) continue;
        auto& sample = samples_[copy_of(tenant)];
        // The keys come in token order, so the first ones are a random sample.
        if (++sample.partitions <= kMaxSampledPartitions) sample.keys.push_back(key);
    }
    input_.budget->count(input_.side, page.keys.size(), bytes);
    listed_keys_ += page.keys.size();
    paging_state_ = std::move(page.paging_state);
    const bool is_cut = !paging_state_.empty() && listed_keys_ >= input_.max_keys && page.ring_share > 0;
    if (is_cut) result_.listed_share = page.ring_share;
    if (is_cut || paging_state_.empty())
        partitions_to_measure_ = std::max<std::size_t>(kMeasuredPerTable / (samples_.size() + 1), 1);
    co_return ok();
}

Task<Status> TenantCensus::measure_some() {
    constexpr std::size_t kAtOnce = 8;
    std::vector<Task<Status>> tasks;
    while (!samples_.empty() && tasks.size() < kAtOnce) {
        auto next = samples_.extract(samples_.begin());
        tasks.push_back(measure(std::move(next.key()), std::move(next.mapped())));
    }
    co_return co_await sync::all_succeed(std::move(tasks));
}

Task<Status> TenantCensus::measure(Bytes tenant, Sample sample) {
    const auto& definition = *table().table;
    auto& size = tenants_[table().name_of(tenant)];
    const auto partitions = static_cast<double>(sample.partitions) / result_.listed_share;
    size.partitions += partitions;
    ++size.tables;
    size.scopes.insert(input_.router->table(definition.keyspace, definition.name).of_tenant(tenant).scope);
    size.values.insert(std::move(tenant));
    sample.keys.resize(std::min(sample.keys.size(), *partitions_to_measure_));
    const auto weight = partitions / static_cast<double>(sample.keys.size());
    const auto by = census_request_deadline();
    for (const auto& key : sample.keys) {
        const auto measured = co_await input_.cluster->measure(definition.keyspace, definition.name, key, by);
        // One partition that cannot be read must not hide the table's other tenants.
        size.is_lower_bound |= !measured || measured.value().is_lower_bound;
        if (!measured && !input_.cluster->is_up()) co_return fail(measured.error());
        if (!measured) continue;
        const auto& one = measured.value();
        input_.budget->count(input_.side, one.rows, one.bytes);
        size.rows += weight * static_cast<double>(one.rows);
        size.bytes += weight * static_cast<double>(one.bytes);
        result_.rows += weight * static_cast<double>(one.rows);
    }
    co_return ok();
}

}  // namespace penumbra::control
