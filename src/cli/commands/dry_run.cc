#include "cli/commands/dry_run.h"

#include <ostream>

#include <fmt/format.h>

#include "cli/text/json_view.h"

namespace penumbra::cli {

Exit tell_preview(Session& session, bool is_allowed, const std::string& sentence) {
    if (session.command().format == Format::json) {
        session.out() << boost::json::object{{"dry_run", true}, {"allowed", is_allowed}, {"summary", sentence}} << '\n';
    } else {
        session.out() << fmt::format("{}{}. Nothing was changed.\n",
                                     is_allowed ? "" : "It would be refused: ", sentence);
    }
    return is_allowed ? Exit::done : Exit::refused;
}

Exit tell_preview(Session& session, const Result<Reply>& reply) {
    if (!reply) return session.unreachable(reply.error(), Method::get);
    const auto& document = reply.value().document;
    const bool lacks_entry = reply.value().status == 404 && !session.command().entries.empty();
    if (reply.value().status == 409 || lacks_entry)
        return tell_preview(session, false, text(document, "error/message"));
    if (reply.value().refused()) return session.refused(reply.value());
    return tell_preview(session, truth(document, "allowed"), text(document, "summary"));
}

Exit preview(Session& session, Request request) {
    request.body["dry_run"] = true;
    return tell_preview(session, session.client().send(request));
}

Exit preview_from(Session& session, const boost::json::value& document, std::string_view member,
                  const std::string& if_allowed) {
    const auto* refusal = find(document, member);
    if (!refusal)
        return session.unreachable({Errc::malformed, "the response lacks " + std::string(member)}, Method::get);
    return tell_preview(session, refusal->is_null(), refusal->is_null() ? if_allowed : text(*refusal, ""));
}

}  // namespace penumbra::cli
