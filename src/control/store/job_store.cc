#include "control/store/job_store.h"

#include <algorithm>
#include <set>

#include "control/store/record_rows.h"

namespace penumbra::control {

namespace {
/// Above this number of running jobs, one scan is faster than single reads.
constexpr std::size_t kMaxSingleReads = 64;
}  // namespace

Status JobStore::open(Batch& batch) {
    TRY(const auto last_id, read_number(rows_.routing(), kLastJobId));
    has_all_ = last_id == 0;
    const auto index = rows_with_prefix(rows_.routing(), kRunningJobNotes);
    if (index.size() > kMaxSingleReads) {
        TRY(load_all());
    }
    for (const auto& [key, value] : index) {
        TRY(const auto job, find(JobId(parse_number(key.substr(kRunningJobNotes.size())).value_or(0))));
        if (!job || job->state != JobState::running) batch.add({key});
    }
    return ok();
}

Status JobStore::remember(const Rows& rows) {
    TRY(const auto jobs, jobs_in(rows, rows_.routing()));
    for (const auto& job : jobs) jobs_.try_emplace(job.id, job);
    return ok();
}

Status JobStore::load_all() {
    if (has_all_) return ok();
    TRY(const auto rows, rows_.backend().scan(kJobRows));
    TRY(remember(rows));
    has_all_ = true;
    return ok();
}

void JobStore::put(Batch& batch, const Rows& before, JobRecord job) {
    if (job.state != JobState::running) job.pace = {};
    auto changes = difference(before, rows_of(job));
    // A batch in steps must store the job's end before it removes the job from the index.
    std::ranges::sort(changes, {}, &RowChange::key);
    for (auto& change : changes) batch.add(std::move(change));
    batch.on_commit.emplace_back([this, stored = std::move(job)] { jobs_[stored.id] = stored; });
}

Result<JobId> JobStore::create(Batch& batch, JobRecord job) {
    TRY(const auto id, rows_.next(batch, kLastJobId));
    job.id = JobId(id);
    put(batch, {}, std::move(job));
    return JobId(id);
}

Status JobStore::update(Batch& batch, JobId id, const std::function<void(JobRecord&)>& change) {
    TRY(auto job, find(id));
    if (!job) return ok();
    const auto before = rows_of(*job);
    change(*job);
    put(batch, before, std::move(*job));
    return ok();
}

Status JobStore::prune(Batch& batch, WallMicros cutoff, std::size_t limit,
                       const std::function<bool(routing::ScopeId)>& exists) {
    TRY(load_all());
    std::set<std::pair<routing::ScopeId, JobKind>> seen;
    for (const auto& [id, job] : jobs_) {
        const bool is_last = seen.emplace(job.scope, job.kind).second && exists(job.scope);
        if (is_last || job.state == JobState::running || job.finished_at.value_or(job.started_at) >= cutoff) continue;
        if (limit-- == 0) break;
        batch.replace(rows_of(job), {});
        batch.on_commit.emplace_back([this, expired = id] { jobs_.erase(expired); });
    }
    return ok();
}

std::vector<JobRecord> JobStore::running() const {
    std::vector<JobRecord> found;
    for (const auto& [id, job] : jobs_) {
        if (job.state == JobState::running) found.push_back(job);
    }
    std::ranges::reverse(found);
    return found;
}

Result<std::optional<JobRecord>> JobStore::find(JobId id) {
    if (!has_all_ && !jobs_.contains(id)) {
        TRY(const auto row, rows_.backend().get(row_key(kJobRows, id.value())));
        TRY(remember(row));
    }
    const auto found = jobs_.find(id);
    return found == jobs_.end() ? std::nullopt : std::optional(found->second);
}

Result<std::optional<JobRecord>> JobStore::last(routing::ScopeId scope, JobKind kind) {
    TRY(load_all());
    for (const auto& [id, job] : jobs_) {
        if (job.scope == scope && job.kind == kind) return std::optional(job);
    }
    return std::optional<JobRecord>();
}

Result<std::vector<JobRecord>> JobStore::latest(std::size_t limit) {
    TRY(load_all());
    std::set<routing::ScopeId> seen;
    std::vector<JobRecord> found;
    for (const auto& [id, job] : jobs_) {
        if (found.size() == limit) break;
        if (seen.insert(job.scope).second) found.push_back(job);
    }
    return found;
}

void fail_job(JobRecord& job, std::string_view why, WallMicros now) {
    job.state = JobState::failed;
    job.finished_at = now;
    job.error = why;
    job.pace = {};
}

}  // namespace penumbra::control
