#include <algorithm>
#include <charconv>
#include <sstream>
#include <system_error>

#include <fmt/format.h>

#include "control/store/records.h"
#include "control/store/state_parts.h"

namespace penumbra::control {

using routing::ScopeId;

namespace {
std::string pace_key(JobId id) {
    return fmt::format("job_pace:{}", id.value());
}
}  // namespace

Result<JobId> StateStore::begin_job(const JobRecord& job, const Migration& migration, const sync::PaceOrder& pace) {
    TRY(auto transaction, state_->db.begin());
    {
        auto query = state_->db.query(
            "INSERT INTO jobs (kind, repair, scope, migration, state, started_at, done, total, report, error) "
            "VALUES (?, ?, ?, ?, ?, ?, 0, 0, ?, '')");
        query.bind(to_string(job.kind))
            .bind(std::int64_t{job.repair})
            .bind(static_cast<std::int64_t>(job.scope.value()))
            .bind(job.migration)
            .bind(to_string(job.state))
            .bind(job.started_at)
            .bind(encode_report(job.report));
        TRY(query.run());
    }
    const JobId id(static_cast<std::uint64_t>(state_->db.last_id()));
    TRY(state_->write_record_of(job.kind, migration));
    TRY(state_->write_pace(id, pace));
    TRY(transaction.commit());
    return id;
}

Status StateStore::end_job(const JobRecord& job, const Migration& migration) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->write(job));
    TRY(state_->write_record_of(job.kind, migration));
    TRY(state_->write_note(pace_key(job.id), ""));
    return transaction.commit();
}

Status StateStore::set_job_pace(JobId id, const sync::PaceOrder& order) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->write_pace(id, order));
    return transaction.commit();
}

Status StateStore::State::write_pace(JobId id, const sync::PaceOrder& order) {
    const auto number = [](const std::optional<std::uint64_t>& one) {
        return one ? fmt::format("{}", *one) : std::string("-");
    };
    const auto text = fmt::format("{} {} {}", order.paused ? "paused" : "runs", number(order.rows_per_second),
                                  number(order.parallelism));
    return write_note(pace_key(id), order == sync::PaceOrder() ? "" : text);
}

Result<sync::PaceOrder> StateStore::job_pace(JobId id) {
    auto query = state_->db.query("SELECT value FROM notes WHERE key = ?");
    query.bind(pace_key(id));
    sync::PaceOrder order;
    TRY(const bool row, query.step());
    if (!row) return order;
    std::istringstream words(query.text(0));
    std::string paused, rate, parallelism;
    words >> paused >> rate >> parallelism;
    const auto number = [](const std::string& text) -> std::optional<std::uint64_t> {
        std::uint64_t value = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
        return error == std::errc() && end == text.data() + text.size() ? std::optional(value) : std::nullopt;
    };
    order.paused = paused == "paused";
    order.rows_per_second = number(rate);
    order.parallelism = number(parallelism);
    return order;
}

Status StateStore::add_portions(const std::vector<sync::Portion>& portions, const JobRecord& counts) {
    // The counts go with the last step: a process that dies in between finds more done than was counted.
    constexpr std::size_t kStep = 100;
    std::size_t next = 0;
    do {
        TRY(auto transaction, state_->db.begin());
        for (const auto end = std::min(next + kStep, portions.size()); next < end; ++next) {
            const auto& portion = portions[next];
            auto query = state_->db.query(
                "INSERT OR IGNORE INTO portions (scope, keyspace, tbl, first, last, tenant) VALUES (?, ?, ?, ?, ?, ?)");
            query.bind(static_cast<std::int64_t>(counts.scope.value()))
                .bind(portion.keyspace)
                .bind(portion.table)
                .bind(portion.range.start.value())
                .bind(portion.range.end.value())
                .bind(portion.tenant);
            TRY(query.run());
        }
        if (next == portions.size()) {
            TRY(state_->write(counts));
        }
        TRY(transaction.commit());
    } while (next < portions.size());
    return ok();
}

Status StateStore::outdate(ScopeId id, JobKind kind, std::string_view why) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->write_outdated(id, kind, why));
    return transaction.commit();
}

Result<std::vector<sync::Portion>> StateStore::portions(ScopeId scope) {
    auto query = state_->db.query("SELECT keyspace, tbl, first, last, tenant FROM portions WHERE scope = ?");
    query.bind(static_cast<std::int64_t>(scope.value()));
    std::vector<sync::Portion> portions;
    for (;;) {
        TRY(const bool row, query.step());
        if (!row) return portions;
        portions.push_back({query.text(0),
                            query.text(1),
                            {cql::Token(query.integer(2)), cql::Token(query.integer(3))},
                            query.text(4)});
    }
}

Status StateStore::forget_portions(ScopeId scope) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->run_for("DELETE FROM portions WHERE scope = ?", scope));
    return transaction.commit();
}

namespace {
constexpr std::string_view kJobColumns =
    "id, kind, repair, scope, migration, state, started_at, finished_at, done, total, report, error";
}

Result<std::optional<JobRecord>> StateStore::job(JobId id) {
    auto query = state_->db.query(fmt::format("SELECT {} FROM jobs WHERE id = ?", kJobColumns));
    query.bind(static_cast<std::int64_t>(id.value()));
    TRY(auto jobs, state_->read_jobs(std::move(query)));
    if (jobs.empty()) return std::optional<JobRecord>();
    return std::optional<JobRecord>(std::move(jobs.front()));
}

Result<std::optional<JobRecord>> StateStore::last_job(ScopeId scope, JobKind kind) {
    auto query = state_->db.query(
        fmt::format("SELECT {} FROM jobs WHERE scope = ? AND kind = ? ORDER BY id DESC LIMIT 1", kJobColumns));
    query.bind(static_cast<std::int64_t>(scope.value())).bind(to_string(kind));
    TRY(auto jobs, state_->read_jobs(std::move(query)));
    if (jobs.empty()) return std::optional<JobRecord>();
    return std::optional<JobRecord>(std::move(jobs.front()));
}

Result<std::vector<JobRecord>> StateStore::running_jobs() {
    return state_->read_jobs(
        state_->db.query(fmt::format("SELECT {} FROM jobs WHERE state = 'running' ORDER BY id", kJobColumns)));
}

Result<std::vector<JobRecord>> StateStore::latest_jobs(std::size_t limit) {
    auto query = state_->db.query(fmt::format(
        "SELECT {} FROM jobs WHERE id IN (SELECT max(id) FROM jobs GROUP BY scope) ORDER BY id DESC LIMIT ?",
        kJobColumns));
    query.bind(static_cast<std::int64_t>(limit));
    return state_->read_jobs(std::move(query));
}

Status StateStore::State::write(const JobRecord& job) {
    auto query =
        db.query("UPDATE jobs SET state = ?, finished_at = ?, done = ?, total = ?, report = ?, error = ? WHERE id = ?");
    query.bind(to_string(job.state))
        .bind(job.finished_at)
        .bind(static_cast<std::int64_t>(job.done))
        .bind(static_cast<std::int64_t>(job.total))
        .bind(encode_report(job.report))
        .bind(job.error)
        .bind(static_cast<std::int64_t>(job.id.value()));
    return query.run();
}

Result<std::vector<JobRecord>> StateStore::State::read_jobs(storage::Database::Query query) {
    std::vector<JobRecord> jobs;
    for (;;) {
        TRY(const bool row, query.step());
        if (!row) return jobs;
        JobRecord job;
        job.id = JobId(static_cast<std::uint64_t>(query.integer(0)));
        TRY(const auto kind, parse_job_kind(query.text(1)));
        job.kind = kind;
        job.repair = query.integer(2) != 0;
        job.scope = ScopeId(static_cast<std::uint32_t>(query.integer(3)));
        job.migration = query.text(4);
        TRY(const auto state, parse_job_state(query.text(5)));
        job.state = state;
        job.started_at = query.integer(6);
        job.finished_at = query.optional_integer(7);
        job.done = static_cast<std::uint64_t>(query.integer(8));
        job.total = static_cast<std::uint64_t>(query.integer(9));
        TRY(auto report, decode_report(query.text(10)));
        job.report = std::move(report);
        job.error = query.text(11);
        jobs.push_back(std::move(job));
    }
}

}  // namespace penumbra::control
