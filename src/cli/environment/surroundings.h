#pragma once

#include <functional>
#include <iosfwd>
#include <string>
#include <vector>

#include "base/clock.h"
#include "cli/environment/declared.h"
#include "cli/environment/rehearsed_tenant.h"

/// The verbs that talk to a running `penumbra serve`: src/admin/openapi.json.
namespace penumbra::cli {

/// What the process ends with.
enum class Exit : int {
    done = 0,
    refused = 1,      ///< the server refused, the job failed, or differences are left
    usage = 2,        ///< the command line is wrong
    unreachable = 3,  ///< nobody answered on the admin address
};

/// What the streams are connected to.
struct Terminal {
    bool errors_are_terminal = false;  ///< progress goes there: a bar that redraws itself, or plain lines
    bool input_is_terminal = false;    ///< somebody is there to be asked
    bool utf8 = false;
    std::size_t width = 80;
    bool takes_screens = false;  ///< input and output are one that can be written all over: `top` is live
    bool colours = false;

    /// Of this process: isatty, TIOCGWINSZ, LC_ALL, LC_CTYPE, LANG.
    static Terminal detect();
};

/// The row of a verb that needs no admin API, such as serve, convert or plan.
struct OtherVerb {
    std::string name;
    std::string summary;
    std::vector<DeclaredVerb> parts{};  ///< its own verbs and options; empty: neither
    /// Gets the words after the name, and returns the exit status.
    std::function<int(const std::vector<std::string>&, std::ostream& out, std::ostream& err)> run{};
    /// If set, the row takes only some command lines, and leaves the others to the verbs of the admin API.
    bool (*takes)(const std::vector<std::string>&) = nullptr;
};

/// What goes with an admin address that begins with https://.
struct AdminTls {
    std::string ca;  ///< files; empty: the CAs that the system trusts
    std::string certificate, key;
    std::string server_name;  ///< that the server's certificate has; empty: that of the address
};

/// A token of the server's admin-tokens.
struct AdminToken {
    std::string text;
    /// What to say if the server asks for another token. Empty: the server's own words.
    std::string refusal{};

    /// Of PENUMBRA_TOKEN_FILE. A bad file matters only when a server asks for a token, so its error is the refusal.
    static AdminToken from_file(const std::string& path);
};

struct Surroundings {
    std::string version;
    std::vector<OtherVerb> other_verbs;
    Terminal terminal;
    std::istream* input = nullptr;       ///< null: nobody is asked
    MakeRehearsedTenant rehearse{};      ///< applications for `rehearse`, which this module cannot play
    std::string admin_variable;          ///< the value of PENUMBRA_ADMIN, empty when it is not set
    AdminToken token;                    ///< PENUMBRA_TOKEN or PENUMBRA_TOKEN_FILE
    AdminTls admin_tls;                  ///< PENUMBRA_ADMIN_CA, _CERT, _KEY and _SERVER_NAME
    Nanos answer_timeout = Seconds(60);  ///< for one request; a switch waits for the requests in flight
    Nanos poll_interval = Millis(250);   ///< between two looks at a job
    Nanos patience = Seconds(30);        ///< a job's server may be away for so long: a restart takes a copy up again
    Nanos gate_patience = Seconds(60);   ///< `rehearse` waits so long where the server opens a gate by itself
    Nanos quiet_time = Seconds(1);       ///< no progress is shown before
    Nanos line_interval = Seconds(5);    ///< between two lines of progress where there is no terminal
};

}  // namespace penumbra::cli
