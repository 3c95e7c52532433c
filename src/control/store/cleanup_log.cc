#include "control/store/cleanup_log.h"

#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "control/store/records.h"
#include "cql/types/value.h"

namespace penumbra::control {

namespace {

std::string encode_cleaned(const routing::Scope& scope) {
    return encode_texts({encode_texts(scope.tenants), encode_patterns(scope.allow), encode_patterns(scope.deny)});
}

Result<routing::Scope> decode_cleaned(std::string_view text) {
    TRY(const auto lists, decode_texts(text));
    if (lists.size() < 3) return fail(Errc::corrupt, "state store: a cleanup cannot be read");
    routing::Scope scope;
    TRY(scope.tenants, decode_texts(lists[0]));
    TRY(scope.allow, decode_patterns(lists[1]));
    TRY(scope.deny, decode_patterns(lists[2]));
    return scope;
}

routing::Scope by_spelling_keys(const routing::Scope& scope) {
    routing::Scope keys{{}, scope.allow, scope.deny};
    std::ranges::transform(scope.tenants, std::back_inserter(keys.tenants), spelling_key);
    return keys;
}

/// Whether one of `allow` matches every table that the pattern `text` matches. Only a star matches a star.
bool allows_pattern(const std::vector<routing::TablePattern>& allow, std::string_view text) {
    const auto dot = text.find('.');
    const auto includes = [&](const auto& one) { return one.matches(text.substr(0, dot), text.substr(dot + 1)); };
    return allow.empty() || std::ranges::any_of(allow, includes);
}

/// Whether two spellings name the same rows in every table.
bool is_same_tenant(const std::string& one, const std::string& other, const TableRecords& tables) {
    if (one == other) return true;
    if (spelling_key(one) != spelling_key(other)) return false;
    return std::ranges::all_of(tables, [&](const auto& table) {
        if (table.second.tenant_key.empty()) return true;
        const auto type = tenant_type_of(table.second);
        if (!type) return false;
        const auto first = cql::from_text(*type, one);
        const auto second = cql::from_text(*type, other);
        return !first || (second && first.value() == second.value());
    });
}

/// Whether other migrations have all the rows that the cleanup deleted.
bool leaves_out(const routing::Scope& scope, const routing::Scope& cleaned, const TableRecords& tables) {
    const auto is_spared = [&](const auto& pattern) { return std::ranges::count(cleaned.deny, pattern) > 0; };
    return std::ranges::any_of(scope.except, [&](const routing::Scope& other) {
        const auto is_named = [&](const std::string& tenant) {
            return std::ranges::any_of(other.tenants,
                                       [&](const auto& one) { return is_same_tenant(tenant, one, tables); });
        };
        const auto is_allowed = [&](const auto& pattern) { return allows_pattern(other.allow, pattern.text()); };
        const bool has_tables =
            cleaned.allow.empty() ? allows_pattern(other.allow, "*.*") : std::ranges::all_of(cleaned.allow, is_allowed);
        return has_tables && std::ranges::all_of(other.deny, is_spared) &&
               (other.all_tenants() || (!cleaned.all_tenants() && std::ranges::all_of(cleaned.tenants, is_named)));
    });
}

std::string cleanup_note_name(routing::ScopeId id, WallMicros timestamp) {
    return fmt::format("{}:{}", id.value(), timestamp);
}

}  // namespace

Task<Status> CleanupLog::load() {
    AWAIT_VALUE(const auto notes, book_.on_store(&StateStore::cleanup_notes));
    for (const auto& [name, text] : notes) {
        const auto colon = name.find(':');
        const auto id = parse_number(name.substr(0, colon));
        const auto timestamp = parse_number(name.substr(colon + 1));
        if (!id || !timestamp) co_return fail(Errc::corrupt, "state store: invalid name of a cleanup record: " + name);
        CO_TRY(auto scope, decode_cleaned(text));
        const Key key(routing::ScopeId(static_cast<std::uint32_t>(*id)), static_cast<WallMicros>(*timestamp));
        cleanups_.emplace(key, std::move(scope));
    }
    for (const auto& [id, migration] : book_.all()) book_.set_cleaned(id, cleaned_of(migration));
    co_return ok();
}

Task<Status> CleanupLog::add(Migration migration, WallMicros timestamp) {
    routing::Scope scope;
    scope.tenants = std::move(migration.scope.tenants);
    scope.allow = std::move(migration.scope.allow);
    scope.deny = std::move(migration.scope.deny);
    const auto is_replaced = [&](const auto& one) {
        return one.first.first == migration.id && one.first.second < timestamp && one.second == scope;
    };
    std::map<std::string, std::string> notes;
    for (const auto& one : cleanups_) {
        if (is_replaced(one)) notes[cleanup_note_name(one.first.first, one.first.second)] = "";
    }
    notes[cleanup_note_name(migration.id, timestamp)] = encode_cleaned(scope);
    AWAIT_OK(book_.on_store(&StateStore::set_cleanup_notes, notes));
    std::erase_if(cleanups_, is_replaced);
    cleanups_[Key(migration.id, timestamp)] = std::move(scope);
    co_return ok();
}

std::vector<routing::Scope> CleanupLog::cleaned_of(const Migration& migration) const {
    std::vector<routing::Scope> cleaned;
    if (!routing::is_shadowed(migration.phase) || cleanups_.empty()) return cleaned;
    const auto own = by_spelling_keys(migration.scope);
    for (const auto& [key, scope] : cleanups_) {
        const auto [id, timestamp] = key;
        // A scope of all tenants has left out the migrations before it.
        const bool was_left_out = scope.all_tenants() && migration.id < id;
        if (was_left_out || timestamp > migration.shadow_since || !by_spelling_keys(scope).overlaps(own) ||
            leaves_out(migration.scope, scope, book_.tables()))
            continue;
        cleaned.emplace_back(scope).cleaned_at = timestamp;
    }
    return cleaned;
}

WallMicros CleanupLog::last_of(Migration migration, WallMicros now) const {
    migration.phase = routing::Phase::shadow_async;
    migration.shadow_since = now;
    WallMicros last = 0;
    for (const auto& cleaned : cleaned_of(migration)) {
        const auto is_common = [&](const auto& known) {
            const auto& [keyspace, name] = known.first;
            const bool may_have_rows =
                migration.scope.all_tenants() || migration.scope.splits_partitions || !known.second.tenant_key.empty();
            return may_have_rows && cleaned.covers_table(keyspace, name) &&
                   migration.scope.covers_table(keyspace, name);
        };
        if (std::ranges::any_of(book_.tables(), is_common)) last = std::max(last, cleaned.cleaned_at);
    }
    return last;
}

void CleanupLog::confine(JobRecord& job) const {
    const auto found = cleanups_.find(Key(job.scope, job.started_at));
    if (job.kind != JobKind::cleanup || found == cleanups_.end()) return;
    for (const auto& pattern : found->second.deny) {
        if (std::ranges::count(job.kept_tables, pattern.text()) == 0) job.kept_tables.push_back(pattern.text());
    }
}

}  // namespace penumbra::control
