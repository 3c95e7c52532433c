#include "config/registry.h"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <map>
#include <utility>

#include <boost/algorithm/string/case_conv.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/assert.h"
#include "base/input_file.h"
#include "config/codec.h"
#include "config/flags.h"
#include "config/settings_file.h"

namespace penumbra::config {

namespace {

void wrap(std::string& out, std::string_view text, std::size_t indent, std::size_t width) {
    std::size_t column = indent;
    bool first = true;
    while (!text.empty()) {
        const auto word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(text.size(), word.size() + 1));
        if (!first && column + 1 + word.size() > width) {
            out += '\n';
            out.append(indent, ' ');
            column = indent;
            first = true;
        }
        if (!first) {
            out += ' ';
            ++column;
        }
        out += word;
        column += word.size();
        first = false;
    }
}

}  // namespace

Failure AnySetting::out_of_range(std::string_view text) const {
    return fail(Errc::invalid_argument, fmt::format("'{}' is out of range: {}", text, range_text()));
}

std::string AnySetting::range_text() const {
    const auto [min, max, choices] = range();
    std::string text = min.empty() ? "" : "at least " + min;
    if (!max.empty()) text += (text.empty() ? "at most " : ", at most ") + max;
    for (const auto& choice : choices) text += (text.empty() ? "one of " : ", ") + choice;
    return text;
}

void Registry::add(AnySetting& setting) {
    ASSERT(find(setting.name()) == nullptr);
    setting.group_ = group_;
    all_.push_back(&setting);
}

AnySetting* Registry::find(std::string_view name) const {
    const auto found =
        std::ranges::find(all_, name, [](const AnySetting* setting) { return std::string_view(setting->name()); });
    return found == all_.end() ? nullptr : *found;
}

std::string Registry::nearest(std::string_view name) const {
    // tenant_column for tenant-column is the slip that everybody makes, so it costs nothing.
    std::string plain(name);
    std::ranges::replace(plain, '_', '-');
    std::size_t best = std::max<std::size_t>(2, plain.size() / 3) + 1;
    std::string nearest;
    const auto consider = [&](const std::string& candidate) {
        const auto distance = edit_distance(plain, candidate);
        if (distance >= best) return;
        best = distance;
        nearest = candidate;
    };
    for (const auto* setting : all_) consider(setting->name());
    return nearest;
}

Registry::Named Registry::named_by(std::string_view name) const {
    if (auto* setting = find(name)) return {setting, false};
    constexpr std::string_view kFile = "-file";
    if (!name.ends_with(kFile)) return {};
    auto* setting = find(name.substr(0, name.size() - kFile.size()));
    return setting && setting->secret() ? Named{setting, true} : Named{};
}

std::string Registry::environment_variable(const AnySetting& setting) {
    std::string variable = "PENUMBRA_";
    for (const char one : setting.name())
        variable += one == '-' || one == '.' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(one)));
    return variable;
}

Status Registry::set(std::string_view name, std::string_view text, std::string origin) {
    const auto named = named_by(name);
    ASSERT(named.setting != nullptr);
    if (named.in_file) {
        TRY(const auto secret, read_secret_file(text, {.is_read_again = true}));
        TRY(named.setting->assign(secret));
    } else if (const auto assigned = named.setting->assign(text); !assigned) {
        // Only choices can refuse a text. They are declared in lower case, and people write LOCAL_QUORUM.
        const bool is_choice = named.setting->kind() == Codec<std::string>::kKind;
        if (!is_choice || !named.setting->assign(boost::to_lower_copy(std::string(text)))) return assigned;
    }
    named.setting->origin_ = std::move(origin);
    return ok();
}

Status Registry::read_yaml(std::string_view text, std::string_view file_name) {
    TRY(const auto entries, read_entries(text, file_name));
    // The search for the nearest name is slow, and a wrong file may have thousands of unknown ones.
    constexpr std::size_t kMostProblems = 20;
    std::vector<std::string> problems;
    const auto wrong = [&](std::string what) { problems.push_back(std::move(what)); };
    std::map<const AnySetting*, int> seen;
    for (const auto& entry : entries) {
        if (problems.size() == kMostProblems) {
            wrong(fmt::format("{}:{}: the rest of the file is not checked", file_name, entry.line));
            break;
        }
        const auto at = [&](int column) { return fmt::format("{}:{}:{}", file_name, entry.line, column); };
        const auto named = named_by(entry.name);
        if (!named.setting) {
            const auto meant = nearest(entry.name);
            wrong(fmt::format(
                "{}: unknown setting '{}'; {}", at(entry.name_column), entry.name,
                meant.empty() ? "`penumbra serve --help` lists them all" : fmt::format("did you mean '{}'?", meant)));
            continue;
        }
        const auto [earlier, fresh] = seen.emplace(named.setting, entry.line);
        if (!fresh) {
            wrong(
                fmt::format("{}: '{}' is already set on line {}", at(entry.name_column), entry.name, earlier->second));
            continue;
        }
        if (const auto done = set(entry.name, entry.text, fmt::format("{}:{}", file_name, entry.line)); !done)
            wrong(fmt::format("{}: {}: {}", at(entry.column), entry.name, done.error().what));
    }
    if (!problems.empty()) return fail(Errc::invalid_argument, fmt::to_string(fmt::join(problems, "\n")));
    return ok();
}

Status Registry::read_environment() {
    for (const auto* setting : all_) {
        if (!setting->secret()) continue;
        const auto variable = environment_variable(*setting);
        const char* value = std::getenv(variable.c_str());  // NOLINT(concurrency-mt-unsafe): before threads start
        if (value && *value) {
            TRY(set(setting->name(), value, variable));
        }
    }
    return ok();
}

Status Registry::load(const std::vector<std::string>& flags) {
    flags_ = flags;
    TRY(const auto given, parse_flags(*this, flags));
    std::string file;
    for (const auto& [name, value] : given) {
        if (name == "config") file = value;
    }
    if (!file.empty()) {
        TRY(const auto text, read_settings_file(file));
        TRY(read_yaml(text, file));
    }
    TRY(read_environment());
    for (const auto& [name, value] : given) {
        if (name == "config") continue;
        if (const auto done = set(name, value, "--" + name); !done) return fail(done.error().in("--" + name));
    }
    return check_required();
}

Registry::Changes Registry::adopt(const Registry& next) {
    Changes changes;
    for (auto* setting : all_) {
        const auto* other = next.find(setting->name());
        ASSERT(other != nullptr);
        if (setting->text() == other->text()) continue;
        if (!setting->live()) {
            changes.need_restart.push_back(setting->name());
            continue;
        }
        const auto assigned = setting->assign(other->text());
        ASSERT(assigned.has_value());  // what it printed, within the same limits
        setting->origin_ = other->origin_;
        changes.adopted.push_back(setting->name());
    }
    return changes;
}

Status Registry::check_required() const {
    std::string missing;
    for (const auto* setting : all_) {
        if (setting->required() && setting->origin().empty())
            missing += fmt::format("{}--{} {}", missing.empty() ? "" : ", ", setting->name(), setting->kind());
    }
    if (missing.empty()) return ok();
    return fail(Errc::invalid_argument,
                fmt::format("missing: {} (as a flag, or by the same name in the file of --config)", missing));
}

std::string Registry::help(std::size_t width) const {
    constexpr std::size_t kIndent = 34;
    std::string out;
    std::string group = "\n";  // no title is like this
    for (const auto* setting : all_) {
        if (setting->group_ != group) {
            group = setting->group_;
            out += fmt::format("{}{}:\n", out.empty() ? "" : "\n", group.empty() ? "Settings" : group);
        }
        auto head = fmt::format("  --{} {}", setting->name(), setting->kind());
        if (head.size() + 2 > kIndent) {
            head += '\n';
            head.append(kIndent, ' ');
        } else {
            head.append(kIndent - head.size(), ' ');
        }
        out += head;
        std::string facts;
        const auto fact = [&](std::string_view text) { facts += (facts.empty() ? "" : "; ") + std::string(text); };
        if (setting->required()) {
            fact("required");
        } else if (!setting->secret() && !setting->default_text().empty()) {
            fact("default " + setting->default_text());
        }
        if (const auto range = setting->range_text(); !range.empty()) fact(range);
        if (setting->secret())
            fact(fmt::format("or --{}-file PATH, or {}", setting->name(), environment_variable(*setting)));
        wrap(out, setting->help() + (facts.empty() ? "" : " [" + facts + "]"), kIndent, width);
        out += '\n';
    }
    return out;
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
    for (std::size_t i = 1; i <= a.size(); ++i) {
        std::size_t diagonal = row[0];
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const auto above = row[j];
            row[j] = std::min({above + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)});
            diagonal = above;
        }
    }
    return row[b.size()];
}

}  // namespace penumbra::config
