#include "sync/scan/scan.h"

#include <algorithm>
#include <array>
#include <map>
#include <random>
#include <utility>

#include <fmt/format.h>

namespace penumbra::sync {

namespace {

constexpr Nanos kProgressInterval = Millis(250);

/// The scanner and the members of a fleet know only the usual level, so they cannot read for other work.
bool reads_at_usual_level(const WorkOptions& options) {
    return options.read_consistency == cql::Consistency::local_quorum && options.all_replicas == nullptr;
}

/// Murmur3 spreads partitions evenly, so any one range of the ring is a random sample.
TokenSet random_sample(double share) {
    std::random_device seed;
    const cql::Token start(std::uniform_int_distribution(cql::kMinToken.value(), cql::kMaxToken.value() - 1)(seed));
    TokenSet sample(prefix_of({start, cql::kMaxToken}, share));
    if (const auto rest = share - ring_share({start, cql::kMaxToken}); rest > 0) sample.add(prefix_of({}, rest));
    return sample;
}

std::string key_of_hole(const TableShape& shape, const RowStream::Hole& hole) {
    if (hole.partition.empty()) return fmt::format("the partition with token {}", hole.tokens.end.value());
    return shape.key_text({hole.tokens.end, hole.partition, false, hole.slice.fixed});
}

}  // namespace

Scan::Scan(Work& work, ScanOptions options, Reads reads, Handler handler, ProgressMeter* meter)
    : work_(work),
      options_(std::move(options)),
      reads_(reads),
      handler_(std::move(handler)),
      meter_(meter),
      live_tables_(work) {
    work.options.budgets.push_back(options_.pace->budget());
    work.options.budgets.push_back(options_.scanner->budget());
    work.options.pacer = options_.scanner->pacer();
    const auto write_bytes = [] { return std::make_shared<Permits>(RowWriter::kMaxWriteBytes); };
    workers_.push_back({{&Shard::here(), work.pair.from, work.pair.to}, nullptr, write_bytes()});
    for (const auto& helper : options_.helpers)
        workers_.push_back({helper, std::make_shared<StopSignal>(), write_bytes()});
}

Status Scan::add_table(ShapePtr shape) {
    const Checkpoint::TableName name(shape->table().keyspace, shape->table().name);
    auto wanted = options_.sample < 1 ? random_sample(options_.sample) : TokenSet(options_.range);
    if (!options_.rows.is_all()) wanted = wanted & options_.rows.tokens_of(name);
    auto checkpoint = options_.checkpoint ? options_.checkpoint->of(name) : TableCheckpoint();
    TRY(auto scan,
        TableScan::make(std::move(shape), work_.pair.scope.tenants, std::move(wanted), std::move(checkpoint)));
    if (!can_filter(work_.pair.from, *scan.shape())) scan.rule_out(ReadMethod::filter);
    const bool shares_keys = reads_at_usual_level(work_.options);
    auto& table = tables_.emplace_back();
    table.subscription = std::make_shared<Scanner::Subscription>(Scanner::Subscription{
        std::move(scan), work_.pair.primary, reads_, changed_, shares_keys, work_.options.every_replica});
    options_.scanner->subscribe(table.subscription);
    return ok();
}

Task<Status> Scan::run(std::vector<ShapePtr> shapes) {
    const auto first = tables_.size();
    for (auto& shape : shapes) fail_with(add_table(std::move(shape)));
    co_await dispatch();
    is_retrying_ = true;
    co_await dispatch();
    is_retrying_ = false;
    set_active(false);
    for (auto at = first; at < tables_.size(); ++at) options_.scanner->unsubscribe(tables_[at].subscription);
    publish();
    work_.report.read = options_.pace->budget()->counts();
    fail_with(first_unread_);
    co_return status_;
}

void Scan::fail_with(Status status) {
    if (status_) status_ = std::move(status);
}

// ---- dispatching

Task<void> Scan::dispatch() {
    auto next_progress = Shard::here().clock().now();
    bool is_stopped = false;
    const std::array<const Notifier*, 2> notifiers{changed_.get(), &options_.pace->changed()};
    for (;;) {
        const auto seen = Notifier::version_of(notifiers);
        if (work_.stop.requested() && !std::exchange(is_stopped, true)) {
            fail_with(fail(Errc::cancelled, "stopped"));
            for (const auto& worker : workers_) {
                if (worker.stop) worker.helper.shard->post([stop = worker.stop] { stop->request(); });
            }
        }
        const auto allowed = allowed_splits();
        pause_surplus(allowed);
        while (status_ && !work_.stop.requested() && has_room(allowed) && start_next()) continue;

        const auto is_done = [](const Table& table) { return table.scan().is_done(); };
        const bool is_over = is_retrying_ ? retries_.empty() : std::ranges::all_of(tables_, is_done);
        if (running_.empty() && key_reads_ == 0 && (is_over || !status_)) break;
        if (const auto now = Shard::here().clock().now(); now >= next_progress) {
            publish();
            next_progress = now + kProgressInterval;
        }
        const Deadline by{next_progress};
        auto* const stop = is_stopped ? nullptr : &work_.stop;
        co_await Notifier::wait_for_any(notifiers, seen, by, stop);
    }
    co_await gate_.drained();
}

void Scan::set_active(bool is_active) {
    if (std::exchange(is_active_, is_active) == is_active) return;
    if (is_active) {
        options_.scanner->add_job();
    } else {
        options_.scanner->remove_job();
    }
}

Scan::Allowed Scan::allowed_splits() {
    const auto order = options_.pace->now();
    const auto own_limit = is_retrying_ ? 1 : order.parallelism.value_or(options_.parallelism);
    if (work_.is_job()) set_active(!order.paused);
    if (work_.is_job() && order.paused) return {};
    share_ = work_.is_job() ? options_.scanner->share_of_job() : options_.scanner->share_of_resync();
    // The pacer still sees the latency of all requests, so it takes back what the clusters cannot bear.
    const auto members = std::max<std::size_t>(options_.lessor ? options_.lessor->members() : 0, 1);
    const auto in_all = std::min<std::size_t>(own_limit == 0 ? SIZE_MAX : own_limit, members * share_.splits);
    return {std::min(in_all, share_.splits), in_all};
}

void Scan::pause_surplus(Allowed allowed) {
    std::size_t here = 0, in_all = 0;
    for (const auto& running : running_) {
        const bool fits = in_all == 0 || (in_all < allowed.in_all && (running.is_leased || here < allowed.here));
        running.budget->set_paused(!fits);
        in_all += fits ? 1 : 0;
        here += fits && !running.is_leased ? 1 : 0;
    }
}

bool Scan::has_room(Allowed allowed) const {
    const auto here = static_cast<std::size_t>(std::ranges::count(running_, false, &Running::is_leased));
    return here + key_reads_ < allowed.here && running_.size() + key_reads_ < allowed.in_all;
}

/// Each table is sampled first, so that there is an estimate early. Then the tables are read one after another, so that
/// few have an open checkpoint.
bool Scan::start_next() {
    if (is_retrying_) {
        if (retries_.empty()) return false;
        auto retry = std::move(retries_.front());
        retries_.pop_front();
        start(*retry.table, std::move(retry.split));
        return true;
    }
    const auto sample = [this](Table& table) {
        return !table.scan().is_started() && table.key_reads == 0 && start_in(table);
    };
    return std::ranges::any_of(tables_, sample) ||
           std::ranges::any_of(tables_, [this](Table& table) { return start_in(table); });
}

bool Scan::start_in(Table& table) {
    if (auto split = table.scan().next_split()) {
        start(table, std::move(*split));
        return true;
    }
    if (!table.scan().needs_keys() || (table.key_reads > 0 && !table.scan().is_sized())) return false;
    ++table.key_reads;
    ++key_reads_;
    gate_.spawn(list_keys(this, &table));
    return true;
}

void Scan::start(Table& table, Split split) {
    const auto running = running_.emplace(running_.end());
    running->table = &table;
    running->split = std::move(split);
    gate_.spawn(run_split(this, running));
}

Task<void> Scan::list_keys(Scan* self, Table* table) {
    auto listed = co_await self->options_.scanner->share_keys(&self->work_, table->subscription);
    self->fail_with(std::move(listed));
    --table->key_reads;
    --self->key_reads_;
    self->changed_->notify();
}

// ---- one split

Task<void> Scan::run_split(Scan* self, std::list<Running>::iterator running) {
    auto completed = co_await self->complete(&*running);
    const auto read = running->budget->counts();
    running->table->bytes_read += read.total_bytes();
    running->table->scan().count({running->progress.rows, std::ranges::max(read.bytes), running->foreign_bytes});
    self->save_checkpoint(*running->table);
    self->fail_with(std::move(completed));
    self->running_.erase(running);
    self->changed_->notify();
}

Task<Status> Scan::complete(Running* running) {
    auto& table = *running->table;
    auto& split = running->split;
    if (work_.is_job()) {
        AWAIT_VALUE(split.shape, live_tables_.now(table.scan().shape()));
    }
    Nanos read_time{0};
    while (split.shape) {
        table.scan().set_shape(split.shape);
        auto tried = co_await attempt(running);
        read_time = tried.report.read_time;
        if (tried.report.filters_refused > 0) table.scan().rule_out(ReadMethod::filter);
        const bool is_clean = tried.report.is_clean();
        running->foreign_bytes += tried.report.foreign_bytes;
        table.differences += tried.report.differences;
        table.repaired += tried.report.repaired;
        work_.report.add(std::move(tried.report));
        save_position(*running);
        if (tried.status) {
            TokenSet done(split.range);
            for (const auto& unread : tried.unread) {
                done.remove(unread.hole.tokens);
                leave_unread(*running, unread.hole.tokens, unread.side, key_of_hole(*split.shape, unread.hole),
                             unread.hole.why);
            }
            if (!is_clean) break;
            auto rows = running->progress.rows - running->checkpointed_rows;
            for (const auto& range : done.ranges()) table.scan().mark_done(range, std::exchange(rows, 0));
            break;
        }
        const auto error = tried.status.error();
        const bool is_stopping = error.code == Errc::cancelled || error.code == Errc::shutting_down;
        if (!work_.is_job() || is_stopping) co_return fail(error);
        // The statement may have named a column or table that is gone.
        AWAIT_VALUE(auto shape, live_tables_.as_of_now(split.shape));
        if (std::exchange(split.shape, shape) != shape) continue;
        if (classify(error) == Failure::fatal) co_return fail(error);
        leave_unread(*running, split.range, work_.pair.primary, "tokens " + to_string(split.range), error);
        break;
    }
    if (!split.shape) table.scan().abandon();
    if (!is_retrying_) table.scan().finish(split, read_time);
    co_return ok();
}

Task<Scan::Attempt> Scan::attempt(Running* running) {
    if (may_lease(*running)) {
        auto leased = co_await attempt_by_lease(running);
        if (leased) co_return std::move(*leased);
        running->progress.restart();
    }
    co_return co_await attempt_on_worker(running, &running->split, &running->progress);
}

bool Scan::may_lease(const Running& running) const {
    // A page that outlives a tombstone needs a repair, which only this process may make.
    constexpr Seconds kMinTombstoneLife{600};
    constexpr std::size_t kUselessLeasesAllowed = 8;
    const auto& shape = *running.split.shape;
    const auto& table = *running.table;
    if (running.split.is_lookup) return false;
    if (!reads_at_usual_level(work_.options)) return false;
    if (work_.options.has_gaps && work_.options.has_gaps()) return false;  // a member does not see the journal
    // A member does not know that the shadow may have markers with a TTL to replace: see RowMarkers::begin().
    const Observation marker_ttl{Observation::Kind::marker_ttl, shape.table().keyspace, shape.table().name};
    if (reads_ == Reads::primary && work_.options.evidence.observations->contains(marker_ttl)) return false;
    // The leader would find a member's lists equal, although the shadow's may lack their TTLs.
    if (reads_ == Reads::primary && work_.options.repeats_copy &&
        std::ranges::contains(shape.columns(), cql::TypeKind::list,
                              [](const auto& column) { return column.type->kind; }))
        return false;
    return options_.lessor && !is_retrying_ && options_.lessor->members() > 0 && !shape.table().is_counter &&
           (reads_ == Reads::both || shape.tombstone_life() >= kMinTombstoneLife) &&
           table.useless_leases < std::max(kUselessLeasesAllowed, table.leases / 2);
}

Task<std::optional<Scan::Attempt>> Scan::attempt_by_lease(Running* running) {
    using State = Lessor::Result::State;
    auto& table = *running->table;
    running->is_leased = true;
    auto result = co_await options_.lessor->run({&work_, reads_, &running->split, &running->progress, running->budget,
                                                 work_.options.writes_in_flight * share_.writes, table.page_rows});
    running->is_leased = false;
    changed_->notify();
    Attempt done;
    if (work_.stop.requested() && result.state != State::done) {
        done.status = fail(Errc::cancelled, "stopped");
        co_return done;
    }
    if (result.state == State::failed) co_return std::nullopt;
    ++table.leases;
    if (result.state == State::too_many_left || 2 * result.left.size() > result.report.rows) ++table.useless_leases;
    if (result.state == State::too_many_left) co_return std::nullopt;
    table.page_rows = result.page_rows;
    if (!result.left.empty()) {
        auto left = running->split;
        left.partitions = std::move(result.left);
        SplitProgress uncounted;
        done = co_await attempt_on_worker(running, &left, &uncounted);
        // The member has counted these rows.
        done.report.rows = done.report.cells = done.report.future_cells = 0;
        done.report.expired = done.report.collections_without_times = 0;
    }
    done.report.add(std::move(result.report));
    co_return done;
}

Task<Scan::Attempt> Scan::attempt_on_worker(Running* running, const Split* split, SplitProgress* progress) {
    auto& worker = *std::ranges::min_element(workers_, {}, &Worker::splits);
    const auto& own = work_.pair;
    Pair pair{worker.helper.from, worker.helper.to,  own.traffic, own.range_lock,        own.scope_id,
              own.scope,          own.tenant_column, own.primary, own.unknown_timestamp, own.all_read_since};
    auto options = work_.options;
    options.budgets.insert(options.budgets.begin(), running->budget);
    options.write_bytes = worker.write_bytes;
    options.writes_in_flight *= share_.writes;
    auto* const stop = worker.stop ? worker.stop.get() : &work_.stop;
    const auto patience = work_.patience_for_ends;
    Attempt given;
    given.patience_for_ends = patience;
    given.page_rows = running->table->page_rows;
    std::move_only_function<Task<Attempt>()> task = [pair = std::move(pair), options = std::move(options), stop,
                                                     handler = &handler_, split, progress,
                                                     given = std::move(given)]() mutable {
        return attempt_here(std::move(pair), std::move(options), stop, handler, split, progress, std::move(given));
    };
    ++worker.splits;
    auto tried = co_await run_on<Attempt>(*worker.helper.shard, std::move(task));
    --worker.splits;
    work_.patience_for_ends -= patience - tried.patience_for_ends;
    running->table->page_rows = tried.page_rows;
    co_return tried;
}

Task<Scan::Attempt> Scan::attempt_here(Pair pair, WorkOptions options, StopSignal* stop, const Handler* handler,
                                       const Split* split, SplitProgress* progress, Attempt attempt) {
    Work work(std::move(pair), std::move(options), *stop);
    const auto& name = split->shape->cql_name();
    work.patience_for_ends = attempt.patience_for_ends;
    work.from.page_rows(name) = work.to.page_rows(name) = attempt.page_rows;
    SplitRun run(work, *split, progress);
    attempt.status = co_await (*handler)(&run);
    attempt.patience_for_ends = work.patience_for_ends;
    attempt.page_rows = work.from.page_rows(name);
    attempt.report = std::move(work.report);
    attempt.unread = std::move(run.unread);
    co_return attempt;
}

void Scan::leave_unread(const Running& running, const TokenRange& range, routing::Side side, std::string key,
                        const Error& why) {
    const auto& split = running.split;
    if (!work_.is_job()) {
        if (first_unread_) first_unread_ = fail(Error(why).in("reading " + split.shape->cql_name()));
    } else if (is_retrying_) {
        running.table->scan().mark_unread(range);
        ++work_.report.unread;
        work_.report.add_sample({split.shape->cql_name(), std::move(key), "", DifferenceKind::unread}, side, why.what);
    } else if (std::ranges::none_of(retries_, [&](const Retry& retry) {
                   return retry.table == running.table && retry.split.range == range;
               })) {
        auto again = split;
        again.range = range;
        std::erase_if(again.partitions, [&](const PartitionKey& one) { return !range.contains(one.token); });
        retries_.push_back({running.table, std::move(again)});
    }
}

// ---- checkpoint and progress

void Scan::save_position(Running& running) {
    const auto position = running.progress.position();
    if (!position.last || !running.split.shape) return;
    const auto rows = position.rows - std::exchange(running.checkpointed_rows, position.rows);
    running.table->scan().mark_done(running.split, *position.last, rows);
}

void Scan::save_checkpoint(const Table& table) const {
    const auto& definition = table.scan().shape()->table();
    if (options_.checkpoint)
        options_.checkpoint->set({definition.keyspace, definition.name}, table.scan().checkpoint());
}

void Scan::publish() {
    std::map<const Table*, TableScan::Totals> unfinished;
    for (auto& running : running_) {
        save_position(running);
        unfinished[running.table].rows += running.progress.rows;
        unfinished[running.table].bytes += running.budget->counts().total_bytes();
    }
    for (const auto& table : tables_) save_checkpoint(table);
    if (meter_ == nullptr) return;
    std::vector<TableProgress> tables;
    tables.reserve(tables_.size());
    for (const auto& table : tables_) {
        auto& progress = tables.emplace_back(table.scan().progress(unfinished[&table].rows));
        progress.bytes_read = table.bytes_read + unfinished[&table].bytes;
        progress.differences = table.differences;
        progress.repaired = table.repaired;
    }
    meter_->update(Shard::here().clock().now(), options_.pace->now().paused, std::move(tables),
                   options_.pace->budget()->counts());
    if (work_.is_job()) work_.options.note->pace(is_active_ ? options_.scanner->pacer()->why() : std::string());
}

}  // namespace penumbra::sync
