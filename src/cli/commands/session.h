#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <boost/json.hpp>

#include "cli/args/command_line.h"
#include "cli/client/admin_client.h"
#include "cli/environment/surroundings.h"
#include "cli/render/progress.h"
#include "cli/render/render.h"

namespace penumbra::cli {

/// What was said of a job's pace, as members of a body.
boost::json::object pace_of(const Command& command);

/// The copy or verify of a migration that runs, as the answer of its own.
std::optional<Reply> job_under_way(const boost::json::value& migration);

/// Whether the reply says only that the server, or the leader of its fleet, is away.
bool is_outage(const Result<Reply>& reply);

/// One command against one server. A verb that is one request and its answer is in session.cc; those that take several
/// have a file of their own.
class Session {
  public:
    Session(Command command, AdminAddress address, const Surroundings& around, std::ostream& out, std::ostream& err);
    Session(const Session&) = delete;

    Exit run();

  private:
    /// An answer that can be gone on with, or the exit status: what was wrong is told.
    std::variant<Reply, Exit> ask(const Request& request);

    /// Adds the tenants of --tenants-file to the command. An exit: it ends here.
    std::optional<Exit> take_tenants_file();
    /// There is no way back: the gates and what stays behind are shown, and the name is asked for. An exit: it ends
    /// here.
    std::optional<Exit> confirm();
    void print(const Reply& reply, const std::string& for_people);
    std::string rendered(const boost::json::value& document) const;

    /// Watches a job to its end, and tells how it ended.
    Exit follow(Reply reply);
    /// The job as it ended, or the exit status: it was lost sight of, which is told.
    std::variant<Reply, Exit> watch(Reply reply);
    Exit ended(const Reply& reply);
    Exit lost(std::uint64_t job, ProgressDisplay& display, const Error& error);

    Exit refused(const Reply& reply);
    /// Between two steps: for people alone, since JSON is one document.
    void tell(const std::string& for_people);
    /// We refuse it ourselves; `remedy` is a line of its own.
    Exit refuse(std::string_view code, const std::string& message, std::string_view remedy);
    Exit unreachable(const Error& error, Method method);

    // session_steps.cc
    /// For a rehearsal: to target_primary, with a copy and a verify on the way.
    Exit go_forward();
    /// For a rehearsal: to source_only, one phase at a time. An exit: it is not there, which is told.
    std::optional<Exit> go_back(const std::string& why);
    /// One switch. It waits at gates that open by themselves. An exit: it was refused, which is told.
    std::optional<Exit> step_to(std::string_view phase, const std::string& reason);
    bool is_interrupted() const { return interrupted_ && interrupted_(); }
    /// Sends an order to change the phase, and notes when.
    Result<Reply> change_phase(const Request& request);
    struct PhaseChange {
        std::string from, to;
        SteadyTime begun, ended;
    };
    /// Starts a copy or verify and watches it. An exit: it did not end well, which is told.
    std::optional<Exit> do_job(std::string_view kind);

    // session_run.cc
    Exit run_rollout();
    class Run;

    // session_rehearse.cc
    /// A tenant of our own through every phase and back.
    Exit rehearse();
    class Rehearsal;

    // session_bundle.cc
    Exit bundle();

    // session_top.cc
    Exit top();

    // session_jobs.cc
    Exit copy_or_verify();
    /// The running job, at the pace that was asked for. Empty unless it does what the command asks.
    std::optional<std::variant<Reply, Exit>> join_running(std::string_view kind);
    /// watch, pause, resume, stop, pace.
    Exit order_job();

    // session_retry.cc
    /// True, after a pause, if the reply is an outage and the caller should try again. The first outage sets `until`.
    bool waits_out(const Result<Reply>& reply, std::optional<SteadyTime>& until);
    /// For a request that is safe to repeat.
    Result<Reply> send_patiently(const Request& request);
    /// Starts a copy or verify, or joins the one that runs.
    std::variant<Reply, Exit> start_job(std::string_view kind);
    /// Like watch(), but goes on with a new verify if a restart or a change of leader has ended this one.
    std::variant<Reply, Exit> watch_to_the_end(Reply reply);

    Command command_;
    std::vector<ListedTenant> listed_;  ///< of --tenants-file
    AdminClient client_;
    const Surroundings& around_;
    bool has_answered_ = false;
    std::function<bool()> interrupted_;
    std::vector<PhaseChange> changes_;  ///< that were made
    const Glyphs glyphs_ = Glyphs::of(around_.terminal.utf8);
    std::ostream& out_;
    std::ostream& err_;
};

}  // namespace penumbra::cli
