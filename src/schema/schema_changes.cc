#include "schema/schema_changes.h"

#include <algorithm>
#include <utility>

#include "base/enum_names.h"

namespace penumbra::schema {

ENUM_NAMES(SchemaChangeRecord::Outcome, same, translated, nothing, refused, failed, unknown, owed);
std::string_view to_string(SchemaChangeRecord::Outcome outcome) {
    return enum_name(outcome, "?");
}

void SchemaChanges::add(SchemaChangeRecord record) {
    if (record.statement.size() > kMaxText) record.statement.resize(kMaxText);
    for (auto& text : record.sent) {
        if (text.size() > kMaxText) text.resize(kMaxText);
    }
    const std::lock_guard lock(mutex_);
    const auto earlier =
        record.id == 0 ? records_.end() : std::ranges::find(records_, record.id, &SchemaChangeRecord::id);
    if (earlier != records_.end()) {
        *earlier = std::move(record);
        return;
    }
    records_.push_back(std::move(record));
    if (records_.size() > kKept) records_.pop_front();
    ++total_;
}

std::vector<SchemaChangeRecord> SchemaChanges::list() const {
    const std::lock_guard lock(mutex_);
    return {records_.begin(), records_.end()};
}

std::uint64_t SchemaChanges::total() const {
    const std::lock_guard lock(mutex_);
    return total_;
}

}  // namespace penumbra::schema
