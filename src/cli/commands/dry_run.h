#pragma once

#include <string>
#include <string_view>

#include "cli/commands/session.h"

/// The dry runs whose answer is one sentence. Exit::refused: the command would be refused.
namespace penumbra::cli {

Exit tell_preview(Session& session, bool is_allowed, const std::string& sentence);

/// Prints the server's answer to a dry run.
Exit tell_preview(Session& session, const Result<Reply>& reply);

/// Sends the command's own request as a dry run.
Exit preview(Session& session, Request request);

/// For a request without a body. The `member` of `document` has the server's reason to refuse it, or null.
Exit preview_from(Session& session, const boost::json::value& document, std::string_view member,
                  const std::string& if_allowed);

}  // namespace penumbra::cli
