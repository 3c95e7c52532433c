#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "cli/commands/session.h"
#include "cli/render/progress.h"

namespace penumbra::cli {

/// The command's pace, as members of a request.
boost::json::object pace_of(const Command& command);
/// The running job in a migration's document.
std::optional<Reply> job_under_way(const boost::json::value& migration);
Reply as_reply(const boost::json::value& document);

/// Starts or joins a job of the session's migration and shows its progress. It outlasts a restart or a change of
/// leader. An Exit in place of a Reply is a failure that the user was told of.
class JobFollower {
  public:
    /// `interrupted` ends the watching, and may be empty.
    explicit JobFollower(Session& session, std::function<bool()> interrupted = {})
        : session_(session), interrupted_(std::move(interrupted)) {}

    /// Starts a job, or joins the one that runs.
    std::variant<Reply, Exit> start(std::string_view kind);
    /// The dry run of start().
    Exit preview_start(std::string_view kind);
    /// Like start() with a request of the caller, and then follow().
    Exit start_and_follow(const Request& request, std::string_view kind);
    /// Watches the job and reports how it ended. With --detach it returns at once.
    Exit follow(Reply reply);
    /// Returns the job as it ended.
    std::variant<Reply, Exit> watch(Reply reply);
    /// Like watch(), but goes on with a new verify if a restart or a change of leader has ended this one.
    std::variant<Reply, Exit> watch_to_the_end(Reply reply);
    Exit ended(const Reply& reply);
    bool is_interrupted() const { return interrupted_ && interrupted_(); }

  private:
    std::variant<Reply, Exit> start_or_join(const Request& request, std::string_view kind);
    Request request_for(std::string_view kind) const;
    /// The running job. Empty unless it does what the command asks.
    std::optional<boost::json::value> joinable(std::string_view kind);
    /// The same job, at the pace that was asked for.
    std::optional<std::variant<Reply, Exit>> join_running(std::string_view kind);
    Exit lost(std::uint64_t job, ProgressDisplay& display, const Error& error);

    Session& session_;
    const Command& command_ = session_.command();
    const std::function<bool()> interrupted_;
    bool restarts_ = command_.restart;  ///< applies to the first verify only
};

}  // namespace penumbra::cli
