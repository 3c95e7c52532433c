#include "sync/guard/loss_guard.h"

#include <fmt/format.h>

#include "base/inject.h"

namespace penumbra::sync {

namespace {

/// Error::detail. No server sends a negative code.
constexpr std::int32_t kHeldBack = -2;

}  // namespace

bool LossGuard::has_same_nodes(routing::Side side) const {
    return !node_changes_ || checks_[static_cast<std::size_t>(side)].begun == node_changes_(side);
}

bool LossGuard::is_checked(routing::Side side) const {
    const std::lock_guard lock(mutex_);
    return has_same_nodes(side) && checks_[static_cast<std::size_t>(side)].unanswered.empty();
}

bool LossGuard::is_checked(routing::Side side, const std::string& keyspace, const TokenRange& range) const {
    if (INJECT("sync.trust_returned_primary")) return true;
    const std::lock_guard lock(mutex_);
    const auto& unanswered = checks_[static_cast<std::size_t>(side)].unanswered;
    const auto found = unanswered.find(keyspace);
    return has_same_nodes(side) && (found == unanswered.end() || (found->second & TokenSet(range)).empty());
}

void LossGuard::end_check(routing::Side side, std::uint64_t begun, const std::map<std::string, TokenSet>& unanswered) {
    const std::lock_guard lock(mutex_);
    auto& check = checks_[static_cast<std::size_t>(side)];
    if (check.begun == begun && check.unanswered == unanswered) return;
    check = {begun, unanswered};
    changed_.notify();
}

bool LossGuard::knows_replication(routing::Side side, const cql::Schema& schema, const std::string& keyspace) const {
    const std::lock_guard lock(mutex_);
    const auto& known = schemas_[static_cast<std::size_t>(side)];
    if (!known) return !node_changes_;
    const auto before = known->keyspaces().find(keyspace);
    const auto now = schema.keyspaces().find(keyspace);
    return before == known->keyspaces().end() || now == schema.keyspaces().end() || before->second == now->second;
}

void LossGuard::set_schema(routing::Side side, cql::SchemaPtr schema) {
    const std::lock_guard lock(mutex_);
    auto& known = schemas_[static_cast<std::size_t>(side)];
    if (known == schema) return;
    known = std::move(schema);
    changed_.notify();
}

Treatment LossGuard::limit_of(routing::ScopeId scope, const Extent::TableName& table, cql::Token token) const {
    const std::lock_guard lock(mutex_);
    const auto found = limits_.find(scope);
    if (found == limits_.end() || !found->second.of_rows) return Treatment::overwrite;
    return found->second.of_rows(table, token);
}

bool LossGuard::holds_back(routing::ScopeId scope, const Extent::TableName& table, cql::Token token) const {
    const std::lock_guard lock(mutex_);
    const auto found = limits_.find(scope);
    return found != limits_.end() && !found->second.is_partial && found->second.of_rows &&
           found->second.of_rows(table, token) < Treatment::overwrite;
}

bool LossGuard::may_have_lost(routing::Side shadow, routing::ScopeId scope, const Extent::TableName& table,
                              cql::Token token) const {
    // In this order, because the limits are set before a check ends.
    if (!is_checked(shadow, table.first, TokenRange::of(token))) return true;
    const std::lock_guard lock(mutex_);
    const auto found = limits_.find(scope);
    return found != limits_.end() && found->second.lost_on_shadow.contains(table, token);
}

bool LossGuard::was_interrupted(routing::ScopeId scope, const Extent::TableName& table, cql::Token token) const {
    const std::lock_guard lock(mutex_);
    const auto found = limits_.find(scope);
    if (found == limits_.end()) return false;
    const auto& tokens = found->second.in_flight.tokens_of(table);
    return tokens.contains(token) && !(~tokens).empty();
}

void LossGuard::set_limits(routing::ScopeId scope, Limits limits) {
    const std::lock_guard lock(mutex_);
    if (limits.of_rows || !limits.in_flight.empty() || !limits.lost_on_shadow.empty()) {
        limits_[scope] = std::move(limits);
    } else if (limits_.erase(scope) == 0) {
        return;
    }
    changed_.notify();
}

Error held_back(routing::Side primary) {
    Error error(Errc::unavailable,
                fmt::format("the {} may have lost writes in a restart", routing::to_string(primary)));
    error.detail = kHeldBack;
    return error;
}

bool is_held_back(const Error& error) {
    return error.code == Errc::unavailable && error.detail == kHeldBack;
}

}  // namespace penumbra::sync
