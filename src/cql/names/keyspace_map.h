#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace penumbra::cql {

/// One direction of a KeyspaceMap.
class Renaming {
  public:
    /// The keyspace's name on the other side. Nothing if it has none, because another keyspace has taken its name.
    std::optional<std::string_view> operator()(std::string_view name) const;
    bool changes(std::string_view name) const { return (*this)(name) != name; }

  private:
    friend class KeyspaceMap;
    std::map<std::string, std::string, std::less<>> names_;  ///< an empty value: no name
};

/// The names that the applications' keyspaces have on the target. It is one to one, so it may swap or chain names.
/// Immutable; any thread.
class KeyspaceMap {
  public:
    /// Reads comma-separated SOURCE=TARGET pairs. Names are exact, as in system_schema.
    static Result<KeyspaceMap> parse(std::string_view text);

    bool empty() const { return pairs_.empty(); }
    /// The target's name by the applications' name.
    const std::map<std::string, std::string>& pairs() const { return pairs_; }
    /// For parse(). Equal maps have equal texts.
    std::string text() const;
    const Renaming& to_target() const { return to_target_; }
    /// A keyspace of the target that has no name here is *hidden*.
    const Renaming& to_source() const { return to_source_; }

  private:
    std::map<std::string, std::string> pairs_;
    Renaming to_target_;
    Renaming to_source_;
};
using KeyspaceMapPtr = std::shared_ptr<const KeyspaceMap>;

/// Whether a keyspace's name may contain the character.
bool is_name_character(char c);

}  // namespace penumbra::cql
