#include "control/store/state_store.h"

#include <charconv>
#include <system_error>

#include <fmt/format.h>

#include "control/store/etcd_rows.h"
#include "control/store/failover_records.h"
#include "control/store/file_rows.h"
#include "control/store/records.h"
#include "control/store/state_parts.h"
#include "etcd/client.h"
#include "etcd/json_fields.h"

namespace penumbra::control {

using routing::Epoch;
using routing::Phase;
using routing::ScopeId;

StateStore::StateStore(std::unique_ptr<State> state) : state_(std::move(state)) {}
StateStore::StateStore(StateStore&&) noexcept = default;
StateStore::~StateStore() = default;

std::string to_string(const StatePlace& place) {
    if (place.etcd) return to_string(*place.etcd);
    const auto path = std::filesystem::absolute(place.directory).lexically_normal();
    return path.has_filename() ? path.string() : path.parent_path().string();
}

Result<StateStore> StateStore::open(const StatePlace& place) {
    const auto open_once = [&]() -> Result<StateStore> {
        TRY(auto directory, storage::StateDirectory::open(place.directory));
        TRY(auto state, State::open(std::move(directory), place));
        TRY(state->check_not_moved(place));
        return StateStore(std::move(state));
    };
    auto opened = open_once();
    // A full disk must not keep a process from coming up: what is kept for this is given up.
    if (!opened && opened.error().code == Errc::io && storage::DiskRoom(place.directory).give_up()) return open_once();
    return opened;
}

Result<std::unique_ptr<StateStore::State>> StateStore::State::open(std::shared_ptr<storage::StateDirectory> directory,
                                                                   const StatePlace& place) {
    std::unique_ptr<RowKeeper> keeper;
    if (place.etcd) {
        TRY(keeper, EtcdRows::open(*place.etcd, *directory, place.journal_is_lost));
    } else {
        TRY(keeper, FileRows::open(directory->path() / "state.db"));
    }
    auto state = std::make_unique<State>(std::move(directory), std::move(keeper));
    using enum StatePlace::Succession;
    const bool lacks_journal =
        place.succession == taken_over || (place.succession == continued && state->keeper->was_elsewhere());
    if (lacks_journal) {
        TRY(state->doubt_shadows("the journal of another proxy may have had pending writes"));
    }
    if (lacks_journal || state->keeper->was_cut_off()) {
        TRY(state->in_steps(
            "INSERT INTO notes (key, value) SELECT 'verify_outdated:' || id, 'penumbra did not end in good order, so "
            "that a request may have reached one cluster only' FROM migrations WHERE verify_state <> 'none' AND "
            "'verify_outdated:' || id NOT IN (SELECT key FROM notes) LIMIT 100"));
    }
    return state;
}

void StateStore::when_lost(std::function<void(const Error&)> tell) {
    state_->keeper->when_lost(std::move(tell));
}

storage::DiskRoom& StateStore::disk() {
    return state_->directory->room();
}

Result<StateStore::Rest> StateStore::rest() {
    Rest rest;
    auto query = state_->db.query(
        "SELECT key, value FROM notes WHERE key IN ('default_phase', 'default_since', 'tenant_column', 'epoch')");
    for (;;) {
        TRY(const bool row, query.step());
        if (!row) return rest;
        const auto key = query.text(0);
        const auto value = query.text(1);
        if (key == "tenant_column") {
            rest.tenant_column = value;
        } else if (key == "default_phase") {
            TRY(rest.phase, routing::parse_phase(value));
        } else {
            std::int64_t number = 0;
            const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
            if (error != std::errc() || end != value.data() + value.size() || number < 0) {
                return fail(Errc::corrupt,
                            fmt::format("state store: the note {} is '{}', which is no number; put back a copy of "
                                        "state.db from before it was changed",
                                        key, value.substr(0, 80)));
            }
            if (key == "epoch") {
                rest.epoch = Epoch(static_cast<std::uint64_t>(number));
            } else {
                rest.since = number;
            }
        }
    }
}

Result<StateStore::Rest> StateStore::begin(Phase phase, std::string_view tenant_column, WallMicros now) {
    TRY(auto transaction, state_->db.begin());
    TRY(auto rest, this->rest());
    if (rest.phase == phase && rest.tenant_column == tenant_column && rest.epoch.value() > 0) return rest;
    if (rest.phase && rest.tenant_column != tenant_column) {
        auto query = state_->db.query("SELECT 1 FROM migrations LIMIT 1");
        TRY(const bool any, query.step());
        if (any) {
            return fail(
                Errc::conflict,
                fmt::format("the migrations of this state directory go by the tenant column '{}', and --tenant-column "
                            "says '{}'",
                            rest.tenant_column, tenant_column));
        }
    }
    const auto set = [this](std::string_view key, std::string_view value) {
        auto query = state_->db.query("INSERT OR REPLACE INTO notes (key, value) VALUES (?, ?)");
        return query.bind(key).bind(value).run();
    };
    TRY(set("default_phase", routing::to_string(phase)));
    TRY(set("default_since", std::to_string(now)));
    TRY(set("tenant_column", tenant_column));
    TRY(const auto epoch, state_->next_epoch());
    TRY(transaction.commit());
    return Rest{phase, std::string(tenant_column), now, epoch};
}

Status StateStore::mark_interrupted(WallMicros now) {
    TRY(state_->in_steps(
        "DELETE FROM notes WHERE key IN (SELECT notes.key FROM notes JOIN jobs ON notes.key = 'job_pace:' || jobs.id "
        "WHERE state = 'running' AND kind = 'verify' LIMIT 100)"));
    TRY(state_->in_steps(
        fmt::format("UPDATE jobs SET state = 'failed', finished_at = {}, error = 'cut off by a restart; run it again' "
                    "WHERE id IN (SELECT id FROM jobs WHERE state = 'running' AND kind = 'verify' LIMIT 100)",
                    now)));
    TRY(
        state_->in_steps(fmt::format("UPDATE migrations SET verify_state = 'failed', verify_finished_at = {} "
                                     "WHERE id IN (SELECT id FROM migrations WHERE verify_state = 'running' LIMIT 100)",
                                     now)));
    return state_->in_steps(
        "UPDATE audit SET outcome = 'interrupted' "
        "WHERE id IN (SELECT id FROM audit WHERE outcome = 'started' LIMIT 100)");
}

Result<Epoch> StateStore::State::next_epoch() {
    auto query = db.query(
        "INSERT INTO notes (key, value) VALUES ('epoch', '1') "
        "ON CONFLICT (key) DO UPDATE SET value = CAST(CAST(value AS INTEGER) + 1 AS TEXT) RETURNING CAST(value AS "
        "INTEGER)");
    TRY(const bool row, query.step());
    if (!row) return fail(Errc::internal, "state store: no epoch came back");
    const Epoch epoch(static_cast<std::uint64_t>(query.integer(0)));
    TRY(query.run());
    return epoch;
}

Result<std::string> StateStore::State::note(std::string_view key) {
    auto query = db.query("SELECT value FROM notes WHERE key = ?");
    query.bind(key);
    TRY(const bool row, query.step());
    return row ? query.text(0) : std::string();
}

Status StateStore::State::write_note(std::string_view key, std::string_view text) {
    if (text.empty()) {
        auto query = db.query("DELETE FROM notes WHERE key = ?");
        return query.bind(key).run();
    }
    auto query = db.query("INSERT OR REPLACE INTO notes (key, value) VALUES (?, ?)");
    return query.bind(key).bind(text).run();
}

Status StateStore::State::in_steps(const std::string& sql) {
    for (;;) {
        TRY(auto transaction, db.begin());
        TRY(db.execute(sql));
        if (db.changes() == 0) return ok();
        TRY(transaction.commit());
    }
}

Status StateStore::State::run_for(std::string_view sql, ScopeId scope) {
    auto query = db.query(sql);
    return query.bind(static_cast<std::int64_t>(scope.value())).run();
}

Result<sync::Observations::Seen> StateStore::observations() {
    TRY(const auto text, state_->note("observations"));
    return decode_observations(text);
}

Status StateStore::set_observations(const sync::Observations::Seen& seen) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->write_note("observations", encode_observations(seen)));
    return transaction.commit();
}

Result<ClusterRecords> StateStore::clusters() {
    TRY(const auto text, state_->note("clusters"));
    return decode_clusters(text);
}

Result<ClusterRecords> StateStore::peek_clusters(const etcd::Options& etcd) {
    etcd::Client client(etcd);
    TRY(auto addresses, etcd::look_up(etcd));
    client.set_addresses(std::move(addresses));
    TRY(const auto row, client.get(fmt::format("/penumbra/{}/rows/notes/clusters", etcd.name)));
    boost::system::error_code absent;
    return decode_clusters(etcd::text(boost::json::parse(row.value, absent), "value"));
}

Status StateStore::set_clusters(const ClusterRecords& records) {
    TRY(auto transaction, state_->db.begin());
    TRY(state_->write_note("clusters", encode_clusters(records)));
    return transaction.commit();
}

Result<FailoverRecord> StateStore::failover() {
    TRY(const auto text, state_->note("failover"));
    return decode_failover(text);
}

Result<Epoch> StateStore::set_failover(FailoverRecord record) {
    TRY(auto transaction, state_->db.begin());
    TRY(record.epoch, state_->next_epoch());
    TRY(state_->write_note("failover", encode_failover(record)));
    TRY(transaction.commit());
    return record.epoch;
}

}  // namespace penumbra::control
