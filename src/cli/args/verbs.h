#pragma once

#include <cstdint>
#include <functional>

#include "cli/args/command_line.h"

namespace penumbra::cli {

class Session;

/// The sections of `penumbra --help`, in their order.
enum class Topic : std::uint8_t { inspect, prepare, steps, rollouts, end, outage, rejected, undo, tools };

/// What a verb takes besides its flags. Migrations are selected by names, tenants, patterns, --tenants-file or --all.
enum class Takes : std::uint8_t {
    nothing,         ///< or an argument that the verb declares with its flags
    word,            ///< the name of a new migration, a tenant, or a rollout's number
    each,            ///< migrations; the verb runs once for each
    each_or_all,     ///< the same, and without a selection it takes all
    each_or_server,  ///< the same, and without a selection it runs once, for the whole server
    selection,       ///< migrations, which the verb handles together
};

/// An option or a required argument. The type of its member decides how the value is parsed.
struct Option {
    using OneOf = std::vector<std::string>;
    struct Range {
        int least, most;
    };
    template <typename... T>
    using MemberOf = std::variant<T Command::*...>;

    std::string_view usage;  ///< "--force", "--rate ROWS", or "SIDE" for an argument
    MemberOf<bool, std::string, std::uint64_t, std::optional<std::uint64_t>, std::optional<Nanos>,
             std::vector<std::string>, std::vector<std::uint64_t>>
        member;
    const char* help;
    std::variant<std::monostate, OneOf, Range> allowed{};
};

using Handler = std::function<Exit(Session&)>;

/// One verb. The parser, `--help`, completion and the man page come from these rows.
struct VerbRow {
    Verb verb;
    Topic topic;
    Takes takes;
    Handler run;        ///< null if the parser itself answers
    const char* words;  ///< as typed
    const char* arguments;
    const char* summary;
    const char* more;  ///< what to know before using it, and examples
    std::vector<Option> options{};
};

}  // namespace penumbra::cli
