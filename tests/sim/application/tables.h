#pragma once

#include <deque>
#include <string>
#include <vector>

#include "sim/application/partition.h"
#include "sim/world/features.h"

namespace penumbra::sim::rounds {

inline constexpr std::string_view kTenantColumn = "tenant_id";
/// Tables named streams* have the tenant before the first slash of their key.
inline constexpr std::string_view kTenantRule = "*.streams*=stream:/";
inline const std::vector<std::string> kKeyspaces{"shop", "ref"};

/// The columns besides the key. Every table has the clustering column `id`.
enum class Columns : std::uint8_t { plain, none, collections, counters, statics };

/// How a table's partition key names the tenant.
enum class KeyForm : std::uint8_t {
    tenant,
    tenant_and_bucket,
    prefix,
    other_name,  ///< the tenant under a column name that Penumbra does not know
    other_type,  ///< the tenant column as an int, so no tenant of the round
    no_tenant,
};

/// A table of the application, with the model of its partitions.
struct AppTable {
    std::string keyspace;
    std::string name;
    Columns columns = Columns::plain;
    KeyForm key_form = KeyForm::tenant;
    std::vector<std::string> key_columns = {};
    std::string definition = {};  ///< CREATE TABLE
    Database empty = Database();  ///< has the schema alone
    std::deque<Partition> partitions = {};
    bool has_view = false;
    bool has_index = false;
    bool has_extra_column = false;
    Seconds default_ttl{};
    bool is_in_use = true;  ///< false once it is dropped, or a change of it has an unknown outcome

    std::string full_name() const { return keyspace + "." + name; }
    std::string view_name() const { return full_name() + "_by_n"; }
    /// Restricts the partition key to markers.
    std::string where() const;
    std::string select() const { return "SELECT * FROM " + full_name() + " WHERE " + where(); }
    std::string view_definition() const;
    /// Whether a migration of single tenants moves its rows.
    bool has_tenants() const { return key_form != KeyForm::other_name && key_form != KeyForm::no_tenant; }

    /// Applies DDL or TRUNCATE to the model.
    void change_schema(const std::string& statement);
};

/// The application's tenants and tables. Tables never move in memory.
class Tables {
  public:
    /// Draws the tables that exist before Penumbra starts.
    Tables(const Features& features, Dice& dice);

    /// As the operator names them.
    const std::vector<std::string>& tenants() const { return tenants_; }
    std::string keyspace_definition(const std::string& keyspace) const;
    std::string_view tenant_type() const { return features_.has(Feature::uuid_tenants) ? "uuid" : "text"; }
    std::string literal_of(const std::string& tenant) const;

    /// Adds a table to the model alone.
    AppTable& add(std::string keyspace, std::string name, Columns columns, KeyForm key_form);
    /// Adds a table of a form that the features allow, under a new name.
    AppTable& add_random(Dice& dice);

    const std::deque<AppTable>& all() const { return tables_; }
    std::vector<AppTable*> in_use();
    /// Those of the tables in use, excused ones included.
    std::vector<Partition*> partitions();

  private:
    void add_partitions(AppTable& table) const;

    Features features_;
    std::vector<std::string> tenants_;
    std::deque<AppTable> tables_;
};

}  // namespace penumbra::sim::rounds
