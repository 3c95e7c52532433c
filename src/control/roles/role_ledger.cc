#include "control/roles/role_ledger.h"

#include <cstdint>
#include <ranges>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "control/store/book.h"
#include "control/store/records.h"
#include "control/store/rows.h"
#include "schema/role_change.h"

namespace penumbra::control {

namespace {

std::string encode_role(const std::string& role, const RoleRecord& record) {
    if (record == RoleRecord()) return {};
    return encode_texts({role, record.is_own ? "own" : "", record.same_password[0], record.same_password[1],
                         fmt::to_string(fmt::join(record.had[0], " ")), fmt::to_string(fmt::join(record.had[1], " "))});
}

std::set<std::string> split_grant_keys(std::string_view text) {
    std::set<std::string> keys;
    for (const auto key : std::views::split(text, ' ')) keys.emplace(std::string_view(key));
    return keys;
}

}  // namespace

HashPair hash_pair(const std::string& on_source, const std::string& on_target) {
    if (on_source.empty() || on_target.empty()) return {};
    return {schema::fingerprint_of(on_source), schema::fingerprint_of(on_target)};
}

Task<Status> RoleLedger::load() {
    if (is_loaded_ || !book_) co_return ok();
    const auto turn = co_await turns_.take(SIZE_MAX);
    if (is_loaded_) co_return ok();
    AWAIT_VALUE(const auto notes, book_->on_store(&StateStore::role_notes));
    for (const auto& [name, note] : notes) {
        const auto texts = decode_texts(note).value_or(std::vector<std::string>());
        if (texts.size() < 6) co_return fail(Errc::corrupt, fmt::format("the note {}{} is damaged", kRoleNotes, name));
        records_[texts[0]] = {
            texts[1] == "own", {texts[2], texts[3]}, {split_grant_keys(texts[4]), split_grant_keys(texts[5])}};
    }
    is_loaded_ = true;
    co_return ok();
}

Task<void> RoleLedger::save() {
    if (unsaved_.empty() || !book_) co_return;
    const auto turn = co_await turns_.take(SIZE_MAX);
    auto roles = std::exchange(unsaved_, {});
    if (roles.empty()) co_return;
    // A role's name may be longer than a key.
    std::map<std::string, std::string> notes;
    for (const auto& role : roles) notes[schema::fingerprint_of(role)] = encode_role(role, of(role));
    const auto saved = co_await book_->on_store(&StateStore::set_role_notes, notes);
    if (saved) co_return;
    unsaved_.merge(roles);
    log_.warn("cannot store what is known about the roles; retrying with their next check",
              {kv("error", saved.error())});
}

RoleRecord RoleLedger::of(const std::string& role) const {
    const auto found = records_.find(role);
    return found == records_.end() ? RoleRecord() : found->second;
}

void RoleLedger::put(const std::string& role, RoleRecord record) {
    if (record == of(role)) return;
    unsaved_.insert(role);
    if (record == RoleRecord()) {
        records_.erase(role);
        noted_at_.erase(role);
    } else {
        records_[role] = std::move(record);
    }
}

void RoleLedger::note(const std::string& role, RoleRecord record) {
    put(role, std::move(record));
    if (records_.contains(role)) noted_at_[role] = Shard::here().now();
}

bool RoleLedger::was_noted_since(const std::string& role, SteadyTime time) const {
    const auto found = noted_at_.find(role);
    return found != noted_at_.end() && found->second >= time;
}

}  // namespace penumbra::control
