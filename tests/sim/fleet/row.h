#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/application/client.h"
#include "sim/os/simulation.h"
#include "sim/world/history.h"
#include "sim/world/site.h"

namespace penumbra::sim::incidents {

inline constexpr const char* kRowsTable =
    "CREATE TABLE shop.cells (tenant_id text, id int, n int, PRIMARY KEY ((tenant_id, id)))";
/// The tenant of the one migration, which has the same name.
inline constexpr const char* kMovingTenant = "acme";
inline constexpr const char* kStillTenant = "birch";

/// No write reaches a cluster later than this after its client has sent it: fleet::kRequestLife, and the time that a
/// proxy may hold it.
inline constexpr Seconds kLatestWrite{20};

struct SentWrite {
    Nanos began;
    bool is_moving;  ///< of kMovingTenant
    bool is_conditional;
    std::optional<Nanos> arrived = {};  ///< at the first cluster
    std::optional<Host> sender = {};    ///< the proxy from which it arrived there
};

/// What all rows have sent.
struct Requests {
    std::map<std::string, SentWrite, std::less<>> writes;  ///< by their text, which never repeats
    int succeeded = 0;
    std::vector<std::string> errors;  ///< each begins with the name of its proxy
    Nanos longest{};
};

/// One row with its only client, which therefore knows what it may read. It reports `wrong_read` and `late_answer`.
/// A request blocks, and waits for the one before it. After a write of unknown outcome it also waits for kLatestWrite.
class Row {
  public:
    Row(std::string tenant, int id, const std::vector<Endpoint>& proxies, Requests& requests, rounds::History& history);

    /// Each takes the number of a proxy, and returns false after an error.
    bool read(std::size_t proxy);
    bool insert(std::size_t proxy);
    /// An INSERT with a timestamp that is older than every other write of the row, so it has no effect.
    bool insert_hidden(std::size_t proxy);
    /// A conditional DELETE whose condition is always true. Only the primary gets its text.
    bool erase(std::size_t proxy);
    /// Stands for a DELETE that reached the primary alone, because its proxy died.
    void erase_on(rounds::Site& primary);

    bool is_moving() const { return tenant_ == kMovingTenant; }
    bool is_free() const { return elapsed() >= free_at_; }
    /// The proxy that sent the last write to the clusters.
    std::optional<Host> last_sender() const { return last_write_ != nullptr ? last_write_->sender : std::nullopt; }
    const std::string& name() const { return name_; }
    /// The value on one cluster. 0 is a row that does not exist.
    int value_on(rounds::Site& site) const;

  private:
    void take_turn();
    Result<ResultSet> send(std::size_t proxy, const std::string& text);
    bool write(std::size_t proxy, const std::string& text, int value);
    std::string select() const { return "SELECT n FROM shop.cells WHERE " + where_; }

    const std::string tenant_;
    const int id_;
    const std::string name_;
    const std::string where_;
    Requests& requests_;
    rounds::History& history_;
    std::deque<rounds::Client> clients_;  ///< one for each proxy
    std::set<int> may_read_{0};
    int writes_ = 0;
    const SentWrite* last_write_ = nullptr;
    Nanos free_at_{};
};

}  // namespace penumbra::sim::incidents
