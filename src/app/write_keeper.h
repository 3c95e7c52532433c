#pragma once

#include <memory>
#include <optional>
#include <set>

#include "proxy/proxy.h"
#include "sync/evidence/last_writes.h"

namespace penumbra::app {

/// Keeps the sync::RecentWrites of this process, and passes them on to the next one. Outside a fleet it also announces
/// the written tables, in a file. Lives on the control shard.
class WriteKeeper {
  public:
    /// `directory` is null in a fleet. Otherwise the consequences of a crash must be stored already. Blocks on the
    /// disk.
    static Result<std::unique_ptr<WriteKeeper>> open(const storage::StateDirectory* directory, std::size_t shards,
                                                     const Clock& clock);
    WriteKeeper(const WriteKeeper&) = delete;

    sync::RecentWrites& writes() { return writes_; }
    /// The arguments must outlive stop().
    void start(proxy::ProxyContext& context, proxy::Proxy& proxy, Shard& background);
    /// Returns when the file has the tables that have been written so far.
    Task<Status> await_announcement();
    /// Call it when nothing writes any more.
    Task<void> stop();

  private:
    using Ids = std::set<routing::ScopeId>;

    WriteKeeper(std::unique_ptr<storage::WriteMemory> memory, const Clock& clock) : writes_(std::move(memory), clock) {}

    Task<void> follow_load();
    Task<void> expire(Shard* background);
    void request(routing::ScopeId id);
    Task<void> announce();

    sync::RecentWrites writes_;
    proxy::ProxyContext* context_ = nullptr;
    proxy::Proxy* proxy_ = nullptr;
    std::optional<sync::LastWritesFile> file_;
    bool knows_earlier_tables_ = true;
    /// What the file has now and after the running write. Nothing while there is no file, which stands for all tables.
    std::optional<Ids> announced_;
    Ids requested_;
    Notifier tables_changed_;
    Notifier file_changed_;
    Log log_{"penumbra"};
    LogLimit failures_{Seconds(60)};
    Gate gate_;
    StopSignal stop_;
    std::optional<Worker> disk_;
};

}  // namespace penumbra::app
