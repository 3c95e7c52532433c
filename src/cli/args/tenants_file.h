#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace penumbra::cli {

struct ListedTenant {
    std::string name;
    std::size_t line = 0;
};

/// A list of tenants as people save it: one a line, CSV, or the output of cqlsh or `tenant discover`, in UTF-8 or
/// UTF-16. Every error is Errc::invalid_argument and names the line and the cause.
class TenantsFile {
  public:
    /// A file without a tenant is refused, because no tenant would mean all tenants.
    static Result<TenantsFile> read(const std::string& path);
    static Result<TenantsFile> of(std::string path, std::string_view bytes);

    /// Each tenant once, in the order of the file. `column` is the tenant column: it marks a header, and it chooses
    /// among several columns.
    Result<std::vector<ListedTenant>> tenants(std::string_view column) const;
    const std::string& path() const { return path_; }

  private:
    struct Line {
        std::string text;
        std::size_t number = 0;
    };
    using Fields = std::vector<std::string>;

    Error error_at(std::size_t line, std::string_view cause) const;
    /// `separator`: '\0' if the line is one field.
    Result<Fields> fields_of(const Line& line, char separator) const;
    Result<std::vector<ListedTenant>> from_cqlsh(std::string_view column) const;
    Result<std::vector<ListedTenant>> from_discovery() const;
    /// The rows after the line with the number `header`.
    Result<std::vector<ListedTenant>> from_columns(std::size_t header, char separator, std::size_t columns,
                                                   std::size_t chosen) const;
    Result<std::vector<ListedTenant>> from_lines() const;
    Result<std::vector<ListedTenant>> listed(std::string_view column) const;

    std::string path_;
    std::vector<Line> lines_;      ///< trimmed, without empty lines and comments
    std::vector<Line> all_lines_;  ///< with them, because they may be part of a quoted value
};

/// The tenant itself if it is a valid name for a migration. Otherwise a valid name that no other tenant gets.
std::string migration_name_for(std::string_view tenant);

}  // namespace penumbra::cli
