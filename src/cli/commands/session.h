#pragma once

#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <boost/config/helper_macros.hpp>

#include "cli/args/command_line.h"
#include "cli/client/admin_client.h"
#include "cli/environment/surroundings.h"
#include "cli/render/render.h"

/// Declares the Reply of a `std::variant<Reply, Exit>`, or returns its Exit from the enclosing function.
#define REPLY_OR_EXIT(declaration, ...) REPLY_OR_EXIT_AS(BOOST_JOIN(asked_, __LINE__), declaration, __VA_ARGS__)
#define REPLY_OR_EXIT_AS(asked, declaration, ...)                          \
    auto asked = (__VA_ARGS__);                                            \
    if (std::holds_alternative<Exit>(asked)) return std::get<Exit>(asked); \
    declaration = std::get<Reply>(std::move(asked))

namespace penumbra::cli {

/// Whether the reply says only that the server, or the leader of its fleet, is away.
bool is_outage(const Result<Reply>& reply);

/// The context of one command: its arguments, its server and its output. It reports failed requests to the user.
class Session {
  public:
    Session(Command command, AdminAddress address, const Surroundings& around, std::ostream& out, std::ostream& err);
    Session(const Session&) = delete;

    const Command& command() const { return command_; }
    const AdminClient& client() const { return client_; }
    const Surroundings& around() const { return around_; }
    const Glyphs& glyphs() const { return glyphs_; }
    std::ostream& out() const { return out_; }
    std::ostream& err() const { return err_; }

    /// Adds the tenants of --tenants-file to the command. Returns an exit status if that fails.
    std::optional<Exit> take_tenants_file();

    /// Returns an exit status if the request failed. The user was told then.
    std::variant<Reply, Exit> ask(const Request& request);
    /// The same, but a refusal that has `member` is returned too. It is the report of work that is partly done.
    std::variant<Reply, Exit> ask_for_report(const Request& request, std::string_view member);
    /// The same for a request that the caller has sent.
    std::variant<Reply, Exit> accept(Result<Reply> reply, Method method);
    /// Outlasts a restart or a change of leader. The request must be safe to repeat.
    Result<Reply> send_patiently(const Request& request);

    /// Whether somebody is there to answer prompt().
    bool is_attended() const { return around_.terminal.input_is_terminal && around_.input != nullptr; }
    /// Returns the line that the user types.
    std::string prompt(const std::string& question);
    /// Prompts, and returns an exit status unless the user types `word`.
    std::optional<Exit> confirm(const std::string& question, const std::string& word);
    /// What the user has been shown, as the API's member "expect". Null if nothing.
    const boost::json::value& expectation() const { return expectation_; }
    void expect(boost::json::value shown) { expectation_ = std::move(shown); }
    /// Makes the server refuse the request if what was shown no longer holds.
    Request as_shown(Request request) const;

    void print(const Reply& reply, const std::string& for_people);
    /// Prints nothing with `-o json`, whose output is one document.
    void tell(const std::string& for_people);
    /// These three report a failure: the server refused, the client refuses, or the server did not answer.
    Exit refused(const Reply& reply);
    Exit refuse(std::string_view code, const std::string& message, std::string_view remedy);
    Exit unreachable(const Error& error, Method method);

  private:
    /// True, after a pause, if the reply is an outage and the caller should try again. The first outage sets `until`.
    bool waits_out(const Result<Reply>& reply, std::optional<SteadyTime>& until);

    Command command_;
    std::vector<ListedTenant> listed_;  ///< of --tenants-file
    AdminClient client_;
    const Surroundings& around_;
    bool has_answered_ = false;
    boost::json::value expectation_;
    const Glyphs glyphs_ = Glyphs::of(around_.terminal.utf8);
    std::ostream& out_;
    std::ostream& err_;
};

}  // namespace penumbra::cli
