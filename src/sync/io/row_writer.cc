#include "sync/io/row_writer.h"

#include <algorithm>

#include "cql/protocol/error_message.h"
#include "cql/types/scalars.h"
#include "sync/io/write_batch.h"
#include "sync/rows/expiry.h"

namespace penumbra::sync {

namespace {

WrittenRow written_row(const TableShape& shape, const RowKey& key) {
    return {shape.table().keyspace, shape.table().name, key.partition, key.clustering};
}

Task<Result<cql::Rows>> not_sent(Error why) {
    co_return fail(std::move(why));
}

std::size_t size_of(const Write& write) {
    auto size = write.text.size();
    for (const auto& value : write.values) size += value ? value->size() : 0;
    return size;
}

/// A write that waited in a queue or through an outage must not outlive its original.
std::vector<cql::Cell> values_to_send(const Write& write) {
    auto values = write.values;
    if (const auto ttl = shortened_ttl(write, wall_seconds())) values[*write.ttl_at] = cql::encode_int(*ttl);
    return values;
}

/// What a cluster may be given that does not take the write's own TTL: nothing where no cluster refuses that.
cql::Cell capped_ttl(const Write& write, std::int64_t now_seconds) {
    if (!write.ttl_at) return std::nullopt;
    const auto& ttl = write.values[*write.ttl_at];
    const auto seconds = ttl ? cql::decode_int(*ttl) : Result<std::int32_t>(0);
    if (!seconds || now_seconds + seconds.value() <= kLastExpiry || now_seconds >= kCappedExpiry) return std::nullopt;
    return cql::encode_int(static_cast<std::int32_t>(kCappedExpiry - now_seconds));
}

}  // namespace

Result<WritePermit> RowWriter::permit(const TableShape& shape, const RowKey& key) const {
    auto permitted = options_.evidence.guard->permit(purpose_, written_row(shape, key));
    if (permitted || !is_withheld(permitted.error())) return permitted;
    // The router will never know a dropped table again, so a wait would not end.
    const auto schema = session_.schema();
    if (schema && schema->table(shape.table().keyspace, shape.table().name) == nullptr)
        return fail(Errc::not_found, shape.cql_name() + " was dropped");
    return permitted;
}

Status RowWriter::may_write(const TableShape& shape, const RowKey& key) const {
    auto permitted = permit(shape, key);
    if (!permitted) return fail(std::move(permitted.error()));
    return ok();
}

Task<Status> RowWriter::await_guard(ShapePtr shape, const RowKey* key) {
    WaitNote::Wait wait(options_.note);
    const auto notifiers = guard_notifiers();
    for (;;) {
        if (stop_.requested()) co_return fail(Errc::cancelled, "stopped");
        const auto seen = Notifier::version_of(notifiers);
        auto allowed = may_write(*shape, *key);
        if (allowed || !is_withheld(allowed.error()) || options_.note == nullptr || options_.under_hold)
            co_return allowed;
        wait.say(allowed.error().what);
        co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &stop_);
    }
}

Task<Result<cql::Rows>> RowWriter::send(const KeyedWrite& one, const Write& statement,
                                        cluster::QueryOptions options) const {
    auto permitted = permit(*one.shape, one.key);
    if (!permitted) return not_sent(std::move(permitted.error()));
    return session_.write(std::move(permitted.value()), statement.text, values_to_send(statement), std::move(options));
}

Task<Status> RowWriter::write(KeyedWrite one) {
    auto& write = one.write;
    const Send sending = [this, &one](const Write& statement, cluster::QueryOptions how) {
        return send(one, statement, std::move(how));
    };
    auto options = observed();
    options.consistency = cql::Consistency::local_quorum;
    options.timestamp = write.timestamp;
    ++report_.statements;
    const auto sooner = capped_ttl(write, wall_seconds());
    if (sooner) {
        auto whole = co_await attempt(write, options, TooMuch::try_on, &sending);
        const bool too_late = !whole && cql::has_code(whole.error(), cql::ErrorCode::invalid);
        if (whole) co_return ok();
        if (!too_late) co_return fail(std::move(whole.error()));
        write.values[*write.ttl_at] = sooner;
    }
    const bool is_checked = write.is_checked || options_.under_hold;
    auto done = co_await attempt(std::move(write), std::move(options), TooMuch::try_on, &sending);
    if (done || (is_checked && is_too_old_for_cdc(done.error()))) co_return ok();
    co_return fail(std::move(done.error()));
}

Task<Status> RowWriter::send_together(std::span<const KeyedWrite> writes, cluster::QueryOptions options) const {
    const auto& first = writes.front();
    if (writes.size() == 1) {
        AWAIT_OK(send(first, first.write, std::move(options)));
        co_return ok();
    }
    auto permitted = permit(*first.shape, first.key);
    if (!permitted) co_return fail(std::move(permitted.error()));
    const WriteBatch batch(writes, wall_seconds());
    auto sending = session_.batch(std::move(permitted.value()), batch.statements(), std::move(options));
    co_return co_await std::move(sending);
}

Task<Status> RowWriter::write_once(KeyedWrite one, cql::WriteKind kind) {
    co_return co_await write_once(std::span(&one, 1), kind);
}

Task<Status> RowWriter::write_once(std::span<const KeyedWrite> writes, cql::WriteKind kind) {
    const auto& one = writes.front();
    auto options = observed();
    options.consistency = cql::Consistency::local_quorum;
    options.timestamp = one.write.timestamp;
    report_.statements += writes.size();
    const auto give_up = Deadline::in(Shard::here().clock(), options_.hold_patience);
    auto pause = kFirstPause;
    for (std::size_t n = 1;; ++n) {
        AWAIT_OK(await_guard(one.shape, &one.key));
        options.by = Deadline::in(Shard::here().clock(), options_.request_timeout);
        auto done = co_await send_together(writes, options);
        if (done) co_return ok();
        if (!surely_not_done(done.error(), kind, session_) || n >= options_.attempts ||
            (options_.under_hold && give_up.passed(Shard::here().clock().now())))
            co_return fail(std::move(done.error()));
        ++report_.retries;
        co_await sleep(pause, &stop_);
        pause = std::min(pause * 2, longest_pause());
    }
}

Task<bool> RowWriter::has_changed(ShapePtr shape) {
    const auto& clock = Shard::here().clock();
    auto schema = co_await session_.schema_as_of(clock.now(), Deadline::in(clock, options_.request_timeout));
    if (!schema || !schema.value()) co_return false;
    const auto* table = schema.value()->table(shape->table().keyspace, shape->table().name);
    co_return table == nullptr || std::ranges::any_of(shape->columns(), [table](const cql::ColumnDef& column) {
        const auto* now = table->column(column.name);
        return now == nullptr || !(*now == column);
    });
}

struct RowWriter::Lanes {
    std::shared_ptr<const std::vector<KeyedWrite>> writes;
    Together together = Together::no;
    std::size_t next = 0;
    bool failed = false;
};

Task<Status> RowWriter::lane(RowWriter* self, std::shared_ptr<Lanes> lanes) {
    while (lanes->next < lanes->writes->size() && !lanes->failed) {
        auto writes = std::span(*lanes->writes).subspan(lanes->next);
        const auto now = Shard::here().clock().wall_micros();
        writes = writes.first(lanes->together == Together::yes ? WriteBatch::count(writes, now) : 1);
        lanes->next += writes.size();
        if (writes.size() > 1) {
            // Whatever the reason, each is then tried alone, where a refusal has a name and an outage is waited out.
            const auto fate = co_await self->write_together(writes);
            if (fate == Fate::done) continue;
        }
        for (std::size_t i = 0; i < writes.size() && !lanes->failed; ++i) {
            auto done = co_await self->write_keyed(&writes[i]);
            if (done) continue;
            lanes->failed = true;
            co_return done;
        }
    }
    co_return ok();
}

Task<RowWriter::Fate> RowWriter::write_together(std::span<const KeyedWrite> writes) {
    if (stop_.requested()) co_return Fate::not_done;
    std::size_t size = 0;
    const auto now = wall_seconds();
    for (const auto& one : writes) {
        if (capped_ttl(one.write, now)) co_return Fate::not_done;
        size += size_of(one.write);
    }
    co_await write_bytes().take(size);
    std::vector<WrittenRow> rows;
    rows.reserve(writes.size());
    for (const auto& one : writes) rows.push_back(written_row(*one.shape, one.key));
    auto permitted = options_.evidence.guard->permit(purpose_, rows);
    if (!permitted) {
        write_bytes().give(size);
        co_return Fate::not_done;
    }
    const WriteBatch batch(writes, wall_seconds());
    auto options = observed();
    options.consistency = cql::Consistency::local_quorum;
    options.by = Deadline::in(Shard::here().clock(), options_.request_timeout);
    if (writes.front().write.deletes_row) options.timestamp = writes.front().write.timestamp;
    auto sending = session_.batch(std::move(permitted.value()), batch.statements(), std::move(options));
    auto done = co_await std::move(sending);
    write_bytes().give(size);
    if (!done) {
        ++report_.retries;
        const bool is_refused = classify(done.error()) != Failure::passing ||
                                surely_not_done(done.error(), cql::WriteKind::plain, session_);
        co_return is_refused ? Fate::not_done : Fate::unknown;
    }
    ++answered_;
    report_.statements += writes.size();
    co_return Fate::done;
}

Task<Status> RowWriter::write_together_into(RowWriter* self, std::span<const KeyedWrite> writes,
                                            std::span<Fate> fates) {
    const auto fate = co_await self->write_together(writes);
    std::ranges::fill(fates, fate);
    co_return ok();
}

Task<std::vector<RowWriter::Fate>> RowWriter::write_all_once(std::shared_ptr<const std::vector<KeyedWrite>> writes) {
    std::vector<Fate> fates(writes->size(), Fate::not_done);
    std::vector<Task<Status>> tasks;
    const auto now = Shard::here().clock().wall_micros();
    for (std::size_t begin = 0; begin < writes->size();) {
        const auto rest = std::span(*writes).subspan(begin);
        const auto count = WriteBatch::count(rest, now);
        // One may be alone because it cannot be in a batch.
        if (count > 1)
            tasks.push_back(write_together_into(this, rest.first(count), std::span(fates).subspan(begin, count)));
        begin += count;
    }
    co_await when_all(std::move(tasks));
    co_return fates;
}

Task<Status> RowWriter::write_keyed(const KeyedWrite* one) {
    const auto size = size_of(one->write);
    co_await write_bytes().take(size);
    auto copy = *one;
    auto done = co_await write(std::move(copy));
    write_bytes().give(size);
    if (done) co_return ok();
    // A job goes on with other rows. Who pays what is owed comes back to it.
    const bool refused = classify(done.error()) == Failure::refused ||
                         (options_.note != nullptr && replicas_fail(done.error())) ||
                         (done.error().code == Errc::server && done.error().detail == 0);
    if (!refused) co_return fail(std::move(done.error()).in("writing " + one->shape->cql_name()));
    if (options_.note != nullptr) {
        const bool changed = co_await has_changed(one->shape);
        // What else the statement says is still to be written, in the words of the table as it is now.
        if (changed) co_return fail(std::move(done.error()).in("writing " + one->shape->cql_name()));
    }
    ++report_.refused;
    if (one->is_refused != nullptr) *one->is_refused = true;
    report_.add_sample({one->shape->cql_name(), one->shape->key_text(one->key), "", DifferenceKind::refused}, side_,
                       done.error().what);
    co_return ok();
}

Task<Status> RowWriter::write_all(std::shared_ptr<const std::vector<KeyedWrite>> writes, Together together) {
    auto lanes = std::make_shared<Lanes>();
    lanes->writes = std::move(writes);
    lanes->together = together;
    std::vector<Task<Status>> tasks;
    // Batches count by the writes in them, so that the cluster has as many at once as without.
    const auto at_once =
        together == Together::yes ? options_.writes_in_flight / WriteBatch::kMostPartitions : options_.writes_in_flight;
    const auto count = std::min(std::max<std::size_t>(at_once, 1), lanes->writes->size());
    tasks.reserve(count);
    for (std::size_t i = 0; i < count; ++i) tasks.push_back(lane(this, lanes));
    co_return co_await all_succeed(std::move(tasks));
}

}  // namespace penumbra::sync
