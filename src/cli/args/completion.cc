#include "cli/args/completion.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

namespace penumbra::cli {

namespace {

constexpr std::string_view kBash = R"(# bash completion of penumbra
_penumbra() {
    local line
    COMPREPLY=()
    while IFS= read -r line; do
        if [[ $line == :files ]]; then
            compopt -o default
            return
        fi
        COMPREPLY+=("${line%%$'\t'*}")
    done < <("${COMP_WORDS[0]}" completion words "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _penumbra penumbra
)";

constexpr std::string_view kZsh = R"(#compdef penumbra
_penumbra() {
    local line
    local -a found
    while IFS= read -r line; do
        if [[ $line == :files ]]; then
            _files
            return
        fi
        found+=("${${line%%$'\t'*}//:/\\:}:${line#*$'\t'}")
    done < <("${words[1]}" completion words "${(@)words[2,CURRENT]}" 2>/dev/null)
    _describe penumbra found
}
if [[ ${funcstack[1]} == _penumbra ]]; then
    _penumbra "$@"
else
    compdef _penumbra penumbra
fi
)";

constexpr std::string_view kFish = R"(# fish completion of penumbra
function __penumbra_complete
    set -l typed (commandline -opc)
    set -l last (commandline -ct)
    set -l found ($typed[1] completion words $typed[2..-1] "$last" 2>/dev/null)
    if test "$found" = :files
        __fish_complete_path "$last"
    else
        printf '%s\n' $found
    end
end
complete -c penumbra -f -a '(__penumbra_complete)'
)";

/// The verb that is typed, as far as its words are there; and how many of the words it took.
const DeclaredVerb* verb_of(std::span<const std::string> typed, std::span<const DeclaredVerb> verbs,
                            std::size_t& taken) {
    const DeclaredVerb* found = nullptr;
    std::string words;
    for (std::size_t i = 0; i < typed.size(); ++i) {
        words += (i == 0 ? "" : " ") + typed[i];
        const auto verb = std::ranges::find(verbs, words, &DeclaredVerb::words);
        if (verb == verbs.end()) continue;
        found = &*verb;
        taken = i + 1;
    }
    return found;
}

const DeclaredOption* option_of(const DeclaredVerb& verb, const std::string& name) {
    const auto found = std::ranges::find_if(
        verb.options, [&](const auto& option) { return std::ranges::find(option.names, name) != option.names.end(); });
    return found == verb.options.end() ? nullptr : &*found;
}

std::string first_sentence(std::string text) {
    std::ranges::replace(text, '\n', ' ');
    return text.substr(0, text.find(". "));
}

}  // namespace

std::optional<std::string> completion_script(std::string_view shell) {
    if (shell == "bash") return std::string(kBash);
    if (shell == "zsh") return std::string(kZsh);
    if (shell == "fish") return std::string(kFish);
    return std::nullopt;
}

std::string complete(std::span<const std::string> typed, std::span<const DeclaredVerb> verbs, const NamesOf& names_of) {
    const std::string last = typed.empty() ? "" : typed.back();
    const auto before = typed.first(typed.size() - (typed.empty() ? 0 : 1));
    std::map<std::string, std::string> offers;
    const auto offer = [&](const std::string& word, const std::string& what) {
        if (word.starts_with(last)) offers.emplace(word, what);
    };
    const auto told = [&] {
        std::string out;
        for (const auto& [word, what] : offers) out += fmt::format("{}\t{}\n", word, what);
        return out;
    };

    std::size_t taken = 0;
    const auto* verb = verb_of(before, verbs, taken);
    if (!verb) {
        std::string words;
        for (const auto& word : before) words += word + " ";
        for (const auto& one : verbs) {
            if (!one.words.starts_with(words)) continue;
            const auto rest = one.words.substr(words.size());
            const auto end = rest.find(' ');
            offer(rest.substr(0, end), end == std::string::npos ? one.summary : rest.substr(0, end) + " ...");
        }
        return told();
    }
    if (before.size() > taken) {
        const auto* option = option_of(*verb, before.back());
        if (option && !option->value.empty()) {
            for (const auto& choice : option->choices) offer(choice, option->help);
            const bool file = option->value == "FILE" || option->value == "PATH" || option->value == "DIR";
            return file ? ":files\n" : told();
        }
    }
    if (last.starts_with('-')) {
        for (const auto& option : verb->options) {
            for (const auto& name : option.names) {
                if (name.starts_with("--")) offer(name, first_sentence(option.help));
            }
        }
        return told();
    }
    // Its own argument comes once, unless it is a list.
    bool named = false;
    for (auto i = taken; i < before.size(); ++i) {
        const auto* option = option_of(*verb, before[i]);
        if (option && !option->value.empty()) {
            ++i;
        } else if (!before[i].starts_with('-')) {
            named = !verb->arguments.ends_with("...");
        }
    }
    if (named || verb->names == DeclaredVerb::Names::none) return "";
    if (verb->names == DeclaredVerb::Names::files) return ":files\n";
    if (verb->names == DeclaredVerb::Names::clusters) {
        for (const auto* side : {"source", "target"}) offer(side, "cluster");
        return told();
    }
    const bool tenants = verb->names == DeclaredVerb::Names::tenants;
    for (const auto& name : names_of(verb->names)) offer(name, tenants ? "tenant" : "migration");
    return told();
}

}  // namespace penumbra::cli
