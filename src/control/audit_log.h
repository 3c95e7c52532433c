#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "control/coordinator_options.h"
#include "control/store/book.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// The command of a rule's entry is this and the setting's name. Its reason is the value.
inline constexpr std::string_view kRuleCommand = "set ";

/// Writes and reads the audit log. Lives on the control shard.
class AuditLog {
  public:
    explicit AuditLog(Book& book) : book_(book) {}

    Task<Status> append(AuditEntry entry);
    /// For a command that is already carried out: a failure is only logged.
    Task<void> record(AuditEntry entry);
    /// Records each rule whose last entry has another value. A failure is only logged.
    Task<void> record_rules(AcceptedRules rules, WallMicros since);
    /// Oldest first: the entries under this name, and those that belong to no migration.
    Task<Result<std::vector<AuditEntry>>> concerning(std::string migration);
    /// Newest first. The entries of a deleted migration are found by its name.
    Task<Result<std::vector<AuditEntry>>> of(std::string migration, std::size_t limit);
    /// Includes the entries that belong to no migration.
    Task<Result<std::vector<AuditEntry>>> all(std::size_t limit);

  private:
    Book& book_;
    Turnstile rule_turns_;
    Log log_{"control"};
};

}  // namespace penumbra::control
