#include <thread>

#include <fmt/format.h>

#include "base/inject.h"
#include "control/store/etcd_rows.h"
#include "control/store/failover_records.h"
#include "control/store/records.h"
#include "control/store/state_parts.h"

namespace penumbra::control {

using routing::Epoch;
using routing::ScopeId;

namespace {

std::vector<std::string> texts_of(const std::vector<routing::TablePattern>& patterns) {
    std::vector<std::string> texts;
    texts.reserve(patterns.size());
    for (const auto& pattern : patterns) texts.push_back(pattern.text());
    return texts;
}

Result<std::vector<routing::TablePattern>> patterns_of(std::string_view json) {
    TRY(const auto texts, decode_texts(json));
    std::vector<routing::TablePattern> patterns;
    for (const auto& text : texts) {
        TRY(auto pattern, routing::TablePattern::parse(text));
        patterns.push_back(std::move(pattern));
    }
    return patterns;
}

constexpr std::string_view kMigrationColumns =
    "id, name, tenants, allow, deny, phase, epoch, created_at, shadow_since, copy_state, copy_rows, copy_finished_at, "
    "verify_state, verify_rows, "
    "verify_differences, verify_started_at, verify_finished_at, last_from, last_to, last_wait_nanos, last_held, "
    "last_at, (SELECT value FROM notes WHERE key = 'copy_outdated:' || id), "
    "(SELECT value FROM notes WHERE key = 'verify_outdated:' || id), "
    // A version that kept no note of it, or a process that died, has left the reason with the job alone.
    "COALESCE((SELECT value FROM notes WHERE key = 'copy_error:' || migrations.id), "
    "(SELECT error FROM jobs WHERE scope = migrations.id AND kind = 'copy' ORDER BY jobs.id DESC LIMIT 1)), "
    "COALESCE((SELECT value FROM notes WHERE key = 'verify_error:' || migrations.id), "
    "(SELECT error FROM jobs WHERE scope = migrations.id AND kind = 'verify' ORDER BY jobs.id DESC LIMIT 1)), "
    "(SELECT value FROM notes WHERE key = 'whole_partitions:' || id), "
    "(SELECT value FROM notes WHERE key = 'sync:' || id)";

/// A migration without this note splits partitions, as all did before the note existed.
std::string whole_partitions_note(ScopeId id) {
    return fmt::format("whole_partitions:{}", id.value());
}

Result<Migration> read_migration(const storage::Database::Query& row) {
    Migration migration;
    migration.id = ScopeId(static_cast<std::uint32_t>(row.integer(0)));
    migration.name = row.text(1);
    TRY(auto tenants, decode_texts(row.text(2)));
    migration.scope.tenants = std::move(tenants);
    TRY(auto allow, patterns_of(row.text(3)));
    migration.scope.allow = std::move(allow);
    TRY(auto deny, patterns_of(row.text(4)));
    migration.scope.deny = std::move(deny);
    migration.scope.splits_partitions = row.text(26).empty();
    TRY(const auto phase, routing::parse_phase(row.text(5)));
    migration.phase = phase;
    migration.epoch = Epoch(static_cast<std::uint64_t>(row.integer(6)));
    migration.created_at = row.integer(7);
    migration.shadow_since = row.optional_integer(8);
    TRY(migration.sync, decode_sync(row.text(27)));
    TRY(const auto copy_state, parse_copy_state(row.text(9)));
    migration.copy = {copy_state, static_cast<std::uint64_t>(row.integer(10)), row.optional_integer(11), row.text(22)};
    TRY(const auto verify_state, parse_verify_state(row.text(12)));
    migration.verify = {verify_state,
                        static_cast<std::uint64_t>(row.integer(13)),
                        static_cast<std::uint64_t>(row.integer(14)),
                        row.optional_integer(15),
                        row.optional_integer(16),
                        row.text(23)};
    if (copy_state == CopyState::failed) migration.copy.error = row.text(24);
    if (verify_state == VerifyState::failed) migration.verify.error = row.text(25);
    if (const auto at = row.optional_integer(21)) {
        TRY(const auto from, routing::parse_phase(row.text(17)));
        TRY(const auto to, routing::parse_phase(row.text(18)));
        migration.last_switch =
            LastSwitch{from, to, Nanos(row.integer(19)), static_cast<std::uint64_t>(row.integer(20)), *at};
    }
    return migration;
}

void bind_last_switch(storage::Database::Query& query, const std::optional<LastSwitch>& last) {
    if (!last) {
        for (int i = 0; i < 5; ++i) query.bind(std::optional<std::int64_t>());
        return;
    }
    query.bind(routing::to_string(last->from))
        .bind(routing::to_string(last->to))
        .bind(static_cast<std::int64_t>(last->wait.count()))
        .bind(static_cast<std::int64_t>(last->held_requests))
        .bind(last->at);
}

}  // namespace

namespace {

Result<std::vector<Migration>> migrations_in(storage::Database& db) {
    auto query = db.query(fmt::format("SELECT {} FROM migrations ORDER BY id", kMigrationColumns));
    std::vector<Migration> all;
    for (;;) {
        TRY(const bool row, query.step());
        if (!row) return all;
        auto migration = read_migration(query);
        if (!migration) return fail(std::move(migration).error().in(fmt::format("migration '{}'", query.text(1))));
        all.push_back(std::move(migration).value());
    }
}

}  // namespace

Result<std::vector<Migration>> StateStore::peek(const std::filesystem::path& directory) {
    TRY(auto db, storage::Database::open_to_read(directory / "state.db"));
    return migrations_in(db);
}

Result<std::vector<Migration>> StateStore::peek(const etcd::Options& etcd, storage::StateDirectory& directory) {
    TRY(auto db, EtcdRows::look(etcd, directory));
    return migrations_in(db);
}

Result<std::vector<Migration>> StateStore::migrations() {
    return migrations_in(state_->db);
}

Result<Migration> StateStore::create(Migration migration) {
    TRY(auto transaction, state_->db.begin());
    TRY(migration.epoch, state_->next_epoch());
    {
        auto query = state_->db.query(
            "INSERT INTO migrations (name, tenants, allow, deny, phase, epoch, created_at, copy_state, copy_rows, "
            "verify_state, "
            "verify_rows, verify_differences) VALUES (?, ?, ?, ?, ?, ?, ?, 'none', 0, 'none', 0, 0)");
        query.bind(migration.name)
            .bind(encode_texts(migration.scope.tenants))
            .bind(encode_texts(texts_of(migration.scope.allow)))
            .bind(encode_texts(texts_of(migration.scope.deny)))
            .bind(routing::to_string(migration.phase))
            .bind(static_cast<std::int64_t>(migration.epoch.value()))
            .bind(migration.created_at);
        TRY(query.run());
    }
    migration.id = ScopeId(static_cast<std::uint32_t>(state_->db.last_id()));
    TRY(state_->write_note(whole_partitions_note(migration.id), migration.scope.splits_partitions ? "" : "yes"));
    TRY(transaction.commit());
    return migration;
}

Result<Epoch> StateStore::set_scope(const Migration& migration) {
    TRY(auto transaction, state_->db.begin());
    TRY(const auto epoch, state_->next_epoch());
    {
        auto query = state_->db.query("UPDATE migrations SET tenants = ?, allow = ?, deny = ?, epoch = ? WHERE id = ?");
        query.bind(encode_texts(migration.scope.tenants))
            .bind(encode_texts(texts_of(migration.scope.allow)))
            .bind(encode_texts(texts_of(migration.scope.deny)))
            .bind(static_cast<std::int64_t>(epoch.value()))
            .bind(static_cast<std::int64_t>(migration.id.value()));
        TRY(query.run());
    }
    TRY(state_->write_note(whole_partitions_note(migration.id), migration.scope.splits_partitions ? "" : "yes"));
    TRY(transaction.commit());
    return epoch;
}

Result<Epoch> StateStore::advance(const Migration& migration, Work work, std::optional<Epoch> decided) {
    TRY(auto transaction, state_->db.begin());
    TRY(const auto epoch, decided ? Result<Epoch>(*decided) : state_->next_epoch());
    {
        auto query = state_->db.query(
            "UPDATE migrations SET phase = ?, epoch = ?, shadow_since = ?, last_from = ?, last_to = ?, last_wait_nanos "
            "= ?, "
            "last_held = ?, last_at = ? WHERE id = ? RETURNING id");
        query.bind(routing::to_string(migration.phase))
            .bind(static_cast<std::int64_t>(epoch.value()))
            .bind(migration.shadow_since);
        bind_last_switch(query, migration.last_switch);
        query.bind(static_cast<std::int64_t>(migration.id.value()));
        TRY(const bool known, query.step());
        if (!known) return fail(Errc::not_found, fmt::format("state store: migration '{}' is gone", migration.name));
        TRY(query.run());
    }
    TRY(state_->write_note(fmt::format("sync:{}", migration.id.value()), encode_sync(migration.sync)));
    if (work != Work::keep) {
        TRY(state_->run_for("DELETE FROM portions WHERE scope = ?", migration.id));
    }
    if (work == Work::forget_all) {
        Migration fresh;
        fresh.id = migration.id;
        TRY(state_->write_record_of(JobKind::copy, fresh));
        TRY(state_->write_record_of(JobKind::verify, fresh));
    }
    // A test makes the disk slow here, while the fence is up: requests that the fence does not hold then show.
    if (INJECT("control.slow_disk")) std::this_thread::sleep_for(Millis(300));
    TRY(transaction.commit());
    return epoch;
}

Status StateStore::State::doubt_shadows(const std::string& why) {
    constexpr std::size_t kPerTransaction = 100;  // etcd's limit is 128
    TRY(auto all, migrations_in(db));
    std::erase_if(all, [](const Migration& one) { return !routing::is_shadowed(one.phase); });
    while (!all.empty()) {
        TRY(auto transaction, db.begin());
        for (std::size_t n = 0; n < kPerTransaction && !all.empty(); ++n, all.pop_back()) {
            auto& sync = all.back().sync;
            sync.doubt = why;
            sync.doubt_since = Clock::system().wall_micros();
            TRY(write_note(fmt::format("sync:{}", all.back().id.value()), encode_sync(sync)));
        }
        TRY(transaction.commit());
    }
    return ok();
}

Status StateStore::set_sync(ScopeId id, const SyncRecord& record) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->write_note(fmt::format("sync:{}", id.value()), encode_sync(record)));
    return transaction.commit();
}

Status StateStore::set_last_switch(ScopeId id, const LastSwitch& last) {
    TRY(auto transaction, state_->db.begin());
    auto query = state_->db.query(
        "UPDATE migrations SET last_from = ?, last_to = ?, last_wait_nanos = ?, last_held = ?, last_at = ? WHERE id = "
        "?");
    bind_last_switch(query, last);
    TRY(query.bind(static_cast<std::int64_t>(id.value())).run());
    return transaction.commit();
}

Result<Epoch> StateStore::remove(ScopeId id) {
    TRY(auto transaction, state_->db.begin());
    TRY(const auto epoch, state_->next_epoch());
    TRY(state_->run_for("DELETE FROM portions WHERE scope = ?", id));
    TRY(state_->run_for("DELETE FROM migrations WHERE id = ?", id));
    TRY(state_->write_outdated(id, JobKind::copy, ""));
    TRY(state_->write_outdated(id, JobKind::verify, ""));
    TRY(state_->write_error(id, JobKind::copy, ""));
    TRY(state_->write_error(id, JobKind::verify, ""));
    TRY(state_->write_note(whole_partitions_note(id), ""));
    TRY(transaction.commit());
    return epoch;
}

Status StateStore::State::write_outdated(ScopeId id, JobKind kind, std::string_view why) {
    return write_note(fmt::format("{}_outdated:{}", to_string(kind), id.value()), why);
}

Status StateStore::State::write_error(ScopeId id, JobKind kind, std::string_view why) {
    return write_note(fmt::format("{}_error:{}", to_string(kind), id.value()), why);
}

Status StateStore::State::write_record_of(JobKind kind, const Migration& migration) {
    const auto id = static_cast<std::int64_t>(migration.id.value());
    TRY(write_outdated(migration.id, kind,
                       kind == JobKind::copy ? migration.copy.outdated : migration.verify.outdated));
    TRY(write_error(migration.id, kind, kind == JobKind::copy ? migration.copy.error : migration.verify.error));
    switch (kind) {
        case JobKind::copy: {
            auto query =
                db.query("UPDATE migrations SET copy_state = ?, copy_rows = ?, copy_finished_at = ? WHERE id = ?");
            query.bind(to_string(migration.copy.state))
                .bind(static_cast<std::int64_t>(migration.copy.rows))
                .bind(migration.copy.finished_at)
                .bind(id);
            return query.run();
        }
        case JobKind::verify: {
            auto query = db.query(
                "UPDATE migrations SET verify_state = ?, verify_rows = ?, verify_differences = ?, "
                "verify_started_at = ?, "
                "verify_finished_at = ? WHERE id = ?");
            query.bind(to_string(migration.verify.state))
                .bind(static_cast<std::int64_t>(migration.verify.rows))
                .bind(static_cast<std::int64_t>(migration.verify.differences))
                .bind(migration.verify.started_at)
                .bind(migration.verify.finished_at)
                .bind(id);
            return query.run();
        }
    }
    return ok();
}

}  // namespace penumbra::control
