#include <fmt/format.h>

#include "control/store/records.h"
#include "control/store/state_parts.h"

namespace penumbra::control {

using routing::Phase;

namespace {

std::optional<std::int64_t> signed_of(std::optional<std::uint64_t> value) {
    if (!value) return std::nullopt;
    return static_cast<std::int64_t>(*value);
}

Result<std::optional<Phase>> optional_phase(const std::string& text) {
    if (text.empty()) return std::optional<Phase>();
    TRY(const auto phase, routing::parse_phase(text));
    return std::optional<Phase>(phase);
}

}  // namespace

Result<std::uint64_t> StateStore::begin_audit(const AuditEntry& entry) {
    TRY(auto transaction, state_->db.begin());
    auto query = state_->db.query(
        "INSERT INTO audit (at, migration, command, from_phase, to_phase, gates, forced, reason, outcome, error, "
        "epoch, wait_nanos, held) "
        "VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?)");
    query.bind(entry.at)
        .bind(entry.migration)
        .bind(entry.command)
        .bind(entry.from ? routing::to_string(*entry.from) : std::string_view())
        .bind(entry.to ? routing::to_string(*entry.to) : std::string_view())
        .bind(encode_gates(entry.gates))
        .bind(std::int64_t{entry.forced})
        .bind(entry.reason)
        .bind(entry.outcome)
        .bind(entry.error)
        .bind(signed_of(entry.epoch))
        .bind(entry.wait ? std::optional<std::int64_t>(entry.wait->count()) : std::nullopt)
        .bind(static_cast<std::int64_t>(entry.held_requests));
    TRY(query.run());
    const auto id = state_->db.last_id();
    if (!entry.by.empty()) {
        // In `notes`, so that a state directory stays readable for versions that do not know of it.
        auto note = state_->db.query("INSERT INTO notes (key, value) VALUES (?, ?)");
        TRY(note.bind(fmt::format("audit_by:{}", id)).bind(entry.by).run());
    }
    TRY(transaction.commit());
    return static_cast<std::uint64_t>(id);
}

Status StateStore::end_audit(const AuditEntry& entry) {
    TRY(auto transaction, state_->db.begin());
    auto query = state_->db.query(
        "UPDATE audit SET gates = ?, outcome = ?, error = ?, epoch = ?, wait_nanos = ?, held = ? WHERE id = ?");
    query.bind(encode_gates(entry.gates))
        .bind(entry.outcome)
        .bind(entry.error)
        .bind(signed_of(entry.epoch))
        .bind(entry.wait ? std::optional<std::int64_t>(entry.wait->count()) : std::nullopt)
        .bind(static_cast<std::int64_t>(entry.held_requests))
        .bind(static_cast<std::int64_t>(entry.id));
    TRY(query.run());
    return transaction.commit();
}

Result<std::vector<AuditEntry>> StateStore::audit(std::optional<std::string_view> migration, std::size_t limit) {
    auto query = state_->db.query(fmt::format(
        "SELECT id, at, migration, command, from_phase, to_phase, gates, forced, reason, outcome, error, epoch, "
        "wait_nanos, held, (SELECT value FROM notes WHERE key = 'audit_by:' || audit.id) "
        "FROM audit {} ORDER BY id DESC LIMIT ?",
        migration ? "WHERE migration = ?" : ""));
    if (migration) query.bind(*migration);
    query.bind(static_cast<std::int64_t>(limit));
    std::vector<AuditEntry> entries;
    for (;;) {
        TRY(const bool row, query.step());
        if (!row) return entries;
        AuditEntry entry;
        entry.id = static_cast<std::uint64_t>(query.integer(0));
        entry.at = query.integer(1);
        entry.migration = query.text(2);
        entry.command = query.text(3);
        TRY(entry.from, optional_phase(query.text(4)));
        TRY(entry.to, optional_phase(query.text(5)));
        TRY(entry.gates, decode_gates(query.text(6)));
        entry.forced = query.integer(7) != 0;
        entry.reason = query.text(8);
        entry.outcome = query.text(9);
        entry.error = query.text(10);
        if (const auto epoch = query.optional_integer(11)) entry.epoch = static_cast<std::uint64_t>(*epoch);
        if (const auto wait = query.optional_integer(12)) entry.wait = Nanos(*wait);
        entry.held_requests = static_cast<std::uint64_t>(query.integer(13));
        entry.by = query.text(14);
        entries.push_back(std::move(entry));
    }
}

}  // namespace penumbra::control
