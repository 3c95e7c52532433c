#pragma once

#include <concepts>

#include "cli/args/verbs.h"
#include "cli/commands/session.h"

/// The verbs that are one request and its answer.
namespace penumbra::cli {

using Render = std::function<std::string(const boost::json::value&)>;
/// Whether an answer that is no refusal still ends with exit status 1.
using IsProblem = bool (*)(const boost::json::value&);

/// In `path`, {name} is the command's NAME. {migration} is /migrations/NAME, or empty without a NAME.
Exit run_get(Session& session, const char* path, const Render& render, IsProblem is_problem);

/// The handler of a verb that prints one document. `render` also gets the glyphs and the terminal, if it takes them.
template <typename Renderer>
Handler shows(const char* path, Renderer render, IsProblem is_problem = nullptr) {
    return [=](Session& session) {
        const auto& terminal = session.around().terminal;
        const auto bound = [&](const boost::json::value& document) {
            if constexpr (std::invocable<Renderer, boost::json::value, Glyphs, Terminal>) {
                return render(document, session.glyphs(), terminal);
            } else if constexpr (std::invocable<Renderer, boost::json::value, Glyphs>) {
                return render(document, session.glyphs());
            } else if constexpr (std::invocable<Renderer, boost::json::value, Terminal>) {
                return render(document, terminal);
            } else {
                return render(document);
            }
        };
        return run_get(session, path, bound, is_problem);
    };
}

/// The handler of `penumbra rejected retry`, `resync` or `drop`. `done` says what became of the writes.
Handler orders_rejected(const char* done);

Exit run_check(Session& session);
Exit run_schema_copy(Session& session);
/// The same with further members of the request.
Exit copy_schema_with(Session& session, boost::json::object body);
Exit run_create(Session& session);
Exit run_edit(Session& session);
/// `penumbra migration delete`.
Exit run_delete(Session& session);
/// `penumbra switch`, `reverse`, `complete` and `cancel`.
Exit run_phase_change(Session& session);

}  // namespace penumbra::cli
