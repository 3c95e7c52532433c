#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

namespace penumbra::cli {

/// Takes out of a server's documents what stays with the operator: secrets, quoted values, samples of rows, and the
/// names of tenants, which are values of a column. A tenant gets a number instead, the same in every document. So
/// does a migration that is named after a tenant.
class Redactor {
  public:
    /// `secrets` are hidden wherever they stand.
    explicit Redactor(std::vector<std::string> secrets);
    /// First of all: from the answer to GET /v1/migrations.
    void learn_tenants(const boost::json::value& migrations);
    /// From the answer to GET /v1/audit, which also names the tenants of deleted migrations.
    void learn_former_tenants(const boost::json::value& audit);

    boost::json::value document(boost::json::value document) const;
    /// Lines of a log, or metrics.
    std::string lines(std::string_view text) const;

  private:
    void redact(boost::json::value& value, std::string_view name) const;
    std::string sentence(std::string_view text) const;
    void learn(const std::string& migration, const std::string& tenant);
    /// A word of fewer than `shortest` bytes is replaced only where it is marked as a migration.
    std::string without_tenants(std::string_view text, std::size_t shortest) const;

    std::vector<std::string> secrets_;
    std::map<std::string, std::string, std::less<>> tenants_;  ///< and what stands for them
    std::vector<std::string> odd_tenants_;                     ///< that are more than one word
};

/// What of this machine matters to a server's speed and limits, one fact a line.
std::string machine_facts();

/// The last lines of a file or of "-", at most so many bytes. Empty where it cannot be read.
std::string last_lines(const std::string& path, std::size_t bytes);

}  // namespace penumbra::cli
