#include "cli/args/command_line.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <iostream>
#include <map>
#include <optional>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "base/input_file.h"
#include "cli/args/completion.h"
#include "cli/args/man_page.h"
#include "cli/args/verbs.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"
#include "config/codec.h"
#include "config/registry.h"

namespace penumbra::cli {

namespace {

/// By Topic.
constexpr std::array kTopics{"Inspect",
                             "Prepare a migration",
                             "Take single steps, and control their jobs",
                             "Let the server take the steps, as a rollout",
                             "Finish, or go back",
                             "When a cluster is lost",
                             "Writes that a cluster rejected",
                             "Values that a repair removed",
                             "Tools"};

std::string overview(std::span<const VerbRow> verbs, const Surroundings& around) {
    std::string out =
        "Penumbra moves tenants between two CQL clusters while applications run, and keeps both in sync for "
        "failover.\n\n"
        "Usage: penumbra VERB [ARGUMENTS] [--admin HOST:PORT] [-o table|json]\n\n"
        "Begin\n"
        "  penumbra init --source HOST --target HOST    write penumbra.yaml\n"
        "  penumbra serve --config penumbra.yaml        run the proxy; point the applications at it\n\n"
        "Move everyone\n"
        "  penumbra run --all --create --prepare        copy, verify, and make the target primary\n"
        "  penumbra complete --all                      stop writing to the source\n"
        "  penumbra cluster retire source               the source can be switched off\n"
        "  penumbra finish                              print what applications must change\n\n"
        "Keep a standby, lose a cluster, come back\n"
        "  penumbra run --all --create --prepare --purpose standby\n"
        "  penumbra failover --all --to target          when the source is lost\n"
        "  penumbra reverse --all                       when it is back\n";
    for (std::size_t topic = 0; topic < kTopics.size(); ++topic) {
        Table table({{""}, {""}});
        for (const auto& row : verbs) {
            if (static_cast<std::size_t>(row.topic) == topic)
                table.add({fmt::format("{:<23}", fmt::format("{} {}", row.words, row.arguments)), row.summary});
        }
        out += fmt::format("\n{}\n{}", kTopics[topic], table.str("  "));
    }
    if (!around.other_verbs.empty()) {
        Table table({{""}, {""}});
        for (const auto& other : around.other_verbs) table.add({fmt::format("{:<23}", other.name), other.summary});
        out += fmt::format("\n"
                           "Without the admin API\n"
                           "{}", table.str("  "));
    }
    out += fmt::format(
        "\n"
        "Options\n"
        "  --admin HOST:PORT      The admin address of `penumbra serve` (or PENUMBRA_ADMIN; default {})\n"
        "                         PENUMBRA_TOKEN is sent if the server requires a token\n"
        "  --admin-ca FILE        CAs that sign the certificate of --admin https://HOST:PORT; --admin-cert and\n"
        "                         --admin-key are the client's (or PENUMBRA_ADMIN_CA, PENUMBRA_ADMIN_CERT, "
        "PENUMBRA_ADMIN_KEY)\n"
        "  -o, --output FORMAT    table or json; json is exactly one document on standard output\n"
        "  -h, --help             Print this help, or that of a verb\n"
        "  --version              Print the version\n\n"
        "NAME is a migration, a tenant that it moves, or a pattern such as 'shop-*', and can be repeated.\n"
        "--all and --tenants-file FILE select migrations too. The FILE - is the standard input or output.\n\n"
        "Exit status: 0 done; 1 refused, failed, or differences left; 2 wrong usage; 3 the admin API is unreachable\n",
        kDefaultAdmin);
    return out;
}

/// " Did you mean `switch`?", or nothing.
std::string suggestion(std::string_view typed, std::vector<std::string> known) {
    const auto nearest = std::min_element(known.begin(), known.end(), [&](const auto& a, const auto& b) {
        return config::edit_distance(typed, a) < config::edit_distance(typed, b);
    });
    if (nearest == known.end() || config::edit_distance(typed, *nearest) > 2) return "";
    return fmt::format(" Did you mean `{}`?", *nearest);
}

/// CLI11 alone reads -1 as 2^64 - 1, 010 as 8, and a number that is too large as the largest.
std::string whole_number(const std::string& text) {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    const bool whole = error == std::errc() && end == text.data() + text.size();
    if (whole && (text.size() == 1 || text.front() != '0')) return {};
    return fmt::format("'{}' is not a non-negative whole number", printable(text));
}

template <typename T>
CLI::Option* add_into(CLI::App& app, const std::string& name, T& into) {
    if constexpr (std::is_same_v<T, bool>) {
        return app.add_flag(name, into);
    } else if constexpr (std::is_same_v<T, std::optional<Nanos>>) {
        return app.add_option_function<std::string>(name, [name, &into](const std::string& text) {
            const auto parsed = config::parse_duration(text);
            if (!parsed) throw CLI::ValidationError(name, printable(parsed.error().what));
            into = parsed.value();
        });
    } else if constexpr (std::is_convertible_v<T, std::optional<std::uint64_t>>) {
        return app.add_option(name, into)->check(whole_number);
    } else {
        return app.add_option(name, into)->allow_extra_args(false);
    }
}

class Parser {
  public:
    Parser(std::span<const VerbRow> verbs, const Surroundings& around) : verbs_(verbs), around_(around) {
        app_.set_help_flag("-h,--help", "Print this help");
        app_.set_version_flag("--version", fmt::format("penumbra {}", around.version));
        app_.require_subcommand(1);
        declare_common(app_);
        for (const auto& help : verbs_) declare(help);
    }

    std::variant<Command, Say> parse(std::span<const std::string> args) {
        if (args.empty()) return Say{Exit::usage, overview(verbs_, around_)};
        if (args.front() == "help") return Say{Exit::done, overview(verbs_, around_)};
        std::vector<std::string> reversed(args.rbegin(), args.rend());
        try {
            app_.parse(std::move(reversed));
        } catch (const CLI::CallForVersion& asked) {
            return Say{Exit::done, fmt::format("{}\n", asked.what())};
        } catch (const CLI::CallForHelp&) {
            return help();
        } catch (const CLI::Error& wrong) {
            return complain(wrong.what());
        }
        if (command_.to.empty() && command_.verb == Verb::switch_) return complain("--to PHASE is missing");
        if (!command_.tenants_path.empty()) {
            auto file = TenantsFile::read(command_.tenants_path);
            if (!file) return complain("--tenants-file: " + file.error().what);
            command_.tenants_file = std::move(file).value();
        }
        if (const auto wrong = settle_selection(); !wrong.empty()) return complain(wrong);
        if (!command_.password_file.empty()) {
            auto password = read_secret_file(command_.password_file, {.standard_input = &std::cin});
            if (!password) return complain("--password-file: " + password.error().what);
            command_.password = std::move(password).value();
        }
        if (command_.verb == Verb::run) {
            if (command_.to.empty() && !command_.purpose.empty())
                command_.to = command_.purpose == "standby" ? "shadow_sync" : "target_primary";
            if (command_.max_p99 && !command_.soak) return complain("--max-p99 requires --soak");
        }
        if (command_.verb == Verb::failover && command_.cluster.empty())
            return complain("name the surviving cluster: --to target or --to source");
        if (command_.rest && (!command_.tenants.empty() || command_.tenants_file))
            return complain("give either tenants or --rest");
        if (command_.verb == Verb::migration_edit && changes_nothing(command_))
            return complain("nothing to change: name tenants or tables, or give --purpose");
        // An outage leaves no time for a reason. The audit log gets the verdict.
        if (command_.force && command_.verb != Verb::failover &&
            command_.reason.find_first_not_of(" \t\n") == std::string::npos) {
            return complain("--force requires --reason TEXT, which is kept in the audit log");
        }
        if ((command_.verb == Verb::undo_restore || command_.verb == Verb::undo_drop) &&
            command_.all != command_.entries.empty())
            return complain("give either --entry ID or --all");
        command_.repair |= command_.discard_newer;
        if (command_.detach && !command_.report_file.empty())
            return complain("--report is written when the verify ends, so it does not work with --detach");
        if (command_.verb == Verb::set_aside_drop && command_.entries.empty() && !command_.all)
            return complain("give --entry ID or --all");
        if (command_.verb == Verb::set_aside_drop && command_.confirm.empty() && !command_.dry_run)
            return complain("dropped writes never reach the cluster: --confirm NAME is missing");
        if (command_.verb == Verb::job_pace && !command_.rate && !command_.parallelism)
            return complain("give --rate ROWS, --parallelism N, or both");
        if (command_.verb == Verb::completion) return Say{Exit::done, completion_script(command_.shell).value_or("")};
        if (command_.verb == Verb::man) return Say{Exit::done, man_page(declared(), around_.version)};
        choose_admin();
        return std::move(command_);
    }

    std::vector<DeclaredVerb> declared() const {
        std::vector<DeclaredVerb> verbs;
        for (const auto& help : verbs_) {
            const bool names = help.takes != Takes::nothing && help.takes != Takes::word;
            DeclaredVerb verb{help.words,
                              help.arguments,
                              help.summary,
                              help.more,
                              options_of(*subcommands_.at(help.verb)),
                              help.verb == Verb::tenant_show    ? DeclaredVerb::Names::tenants
                              : help.verb == Verb::debug_bundle ? DeclaredVerb::Names::files
                              : is_cluster_verb(help.verb)      ? DeclaredVerb::Names::clusters
                              : names                           ? DeclaredVerb::Names::migrations
                                                                : DeclaredVerb::Names::none};
            verbs.push_back(std::move(verb));
        }
        for (const auto& other : around_.other_verbs) {
            verbs.insert(verbs.end(), other.parts.begin(), other.parts.end());
            if (other.parts.empty()) verbs.push_back({other.name, "", other.summary, "", {}});
        }
        return verbs;
    }

  private:
    /// Sets Command::name or Command::runs_for_each. Returns what is wrong with the selection, or nothing.
    std::string settle_selection() {
        auto& command = command_;
        if (takes_ == Takes::nothing) return {};
        if (takes_ == Takes::word) return command.name.empty() ? "the name is empty" : "";
        if (std::ranges::find(command.names, "") != command.names.end()) return "the name is empty";
        // The file of `migration edit` has the new tenants.
        const bool has_file = command.tenants_file && command.verb != Verb::migration_edit;
        const bool has_names = !command.names.empty() || has_file;
        const bool has_all = command.all && !takes_entries(command.verb);
        if (has_names && has_all) return "give either names, patterns and --tenants-file, or --all";
        const bool may_omit = takes_ == Takes::each_or_all || command.wave > 0 ||
                              (takes_ == Takes::each_or_server && command.verb != Verb::at_risk_drop);
        if (!has_names && !has_all && !may_omit) {
            return takes_entries(command.verb) ? "NAME is required; '*' selects all migrations"
                                               : "NAME is required, or --tenants-file FILE, or --all";
        }
        const bool is_one = command.names.size() == 1 && !is_pattern(command.names[0]) && !has_file;
        if (takes_ == Takes::selection) {
            const bool has_waves = command.wave > 0 || command.soak || command.create || command.dry_run;
            if (is_one && command.verb == Verb::run && !has_waves) command.name = command.names[0];
            return {};
        }
        if (is_one) command.name = command.names[0];
        command.runs_for_each = !is_one && (has_names || takes_ != Takes::each_or_server);
        if (command.runs_for_each && !command.entries.empty()) return "--entry requires the name of one migration";
        if (command.runs_for_each && !command.report_file.empty()) return "--report requires the name of one migration";
        if (command.runs_for_each && command.verb == Verb::migration_edit && command.purpose.empty())
            return "tenants and tables change in one migration at a time";
        return {};
    }

    void declare_selection(CLI::App& app, const VerbRow& row) {
        if (row.takes == Takes::nothing || row.takes == Takes::word) return;
        app.add_option("NAME", command_.names,
                       "A migration, a tenant that one moves, or a pattern such as 'shop-*'; repeatable")
            ->option_text(" ");
        if (row.verb != Verb::migration_edit)
            add(app, {"--tenants-file FILE", &Command::tenants_path, "The same as NAME for each tenant of a file"});
        add(app, {"--all", &Command::all, takes_entries(row.verb) ? "All entries" : "All migrations"});
        add(app, {"--verbose", &Command::verbose, "With several migrations, print the details of each"});
    }

    static std::vector<DeclaredOption> options_of(const CLI::App& app) {
        std::vector<DeclaredOption> options;
        for (const auto* option : app.get_options()) {
            if (option->get_positional() || option == app.get_help_ptr()) continue;
            DeclaredOption one;
            for (const auto& name : option->get_snames()) one.names.push_back("-" + name);
            for (const auto& name : option->get_lnames()) one.names.push_back("--" + name);
            if (option->get_expected_max() > 0) one.value = option->get_option_text();
            one.help = option->get_description();
            // CLI11 keeps what IsMember takes in the type's name alone: "TEXT:{table,json}".
            const auto type = option->get_type_name();
            auto at = type.find('{');
            while (at != std::string::npos && type[at] != '}') {
                const auto end = type.find_first_of(",}", at + 1);
                if (end == std::string::npos) break;
                one.choices.push_back(type.substr(at + 1, end - at - 1));
                at = end;
            }
            options.push_back(std::move(one));
        }
        return options;
    }

    static bool changes_nothing(const Command& edit) {
        return edit.tenants.empty() && edit.add_tenants.empty() && edit.remove_tenants.empty() && edit.tables.empty() &&
               edit.excluded_tables.empty() && !edit.tenants_file && edit.purpose.empty();
    }
    static const char* group_summary(std::string_view group) {
        if (group == "migration") return "Create, edit, delete, list and show migrations";
        if (group == "tenant") return "Discover, list and show tenants";
        if (group == "journal") return "Show pending writes";
        if (group == "debug") return "Collect diagnostics for a support ticket";
        if (group == "job") return "Watch, pause, resume and stop a copy or verify, or change its pace";
        if (group == "at-risk") return "List and drop writes that a failover could not apply exactly";
        if (group == "cluster") return "Adopt a rebuilt cluster, or retire a lost one";
        if (group == "rollout") return "List, show, pause, resume and cancel the rollouts of `penumbra run`";
        if (group == "roles") return "Compare and copy roles, memberships and grants";
        if (group == "undo") return "Values that a repair removed";
        if (group == "rejected") return "Writes that a cluster rejected";
        return "Compare and copy schemas, and report schema changes";
    }

    void declare_common(CLI::App& app, const std::vector<std::string>& formats = {"table", "json"}) {
        app.get_formatter()->column_width(30);
        app.get_formatter()->label("REQUIRED", "");
        app.add_option(
               "--admin", command_.admin,
               fmt::format("The admin address of `penumbra serve` (or PENUMBRA_ADMIN; default {})", kDefaultAdmin))
            ->option_text("HOST:PORT");
        constexpr const char* kTls = "With --admin https://HOST:PORT";
        auto& tls = command_.admin_tls;
        app.add_option("--admin-ca", tls.ca, "CAs that sign the server's certificate (default: the system's)")
            ->option_text("FILE")
            ->group(kTls);
        app.add_option("--admin-cert", tls.certificate, "Client certificate, in place of PENUMBRA_TOKEN")
            ->option_text("FILE")
            ->group(kTls);
        app.add_option("--admin-key", tls.key, "Key of the client certificate")->option_text("FILE")->group(kTls);
        app.add_option("--admin-server-name", tls.server_name,
                       "Name in the server's certificate, if it is not HOST")
            ->option_text("NAME")
            ->group(kTls);
        const auto take_format = [this](const std::string& text) {
            command_.format = text == "json" ? Format::json : text == "html" ? Format::html : Format::table;
        };
        app.add_option_function<std::string>("-o,--output", take_format, "Output format (default: table)")
            ->option_text(fmt::format("{}", fmt::join(formats, "|")))
            ->check(CLI::IsMember(formats));
    }

    void declare(const VerbRow& help) {
        CLI::App* at = &app_;
        const std::string_view words = help.words;
        const auto space = words.find(' ');
        if (space != std::string_view::npos) {
            const std::string group(words.substr(0, space));
            auto*& known = groups_[group];
            if (!known) {
                known = app_.add_subcommand(group, group_summary(group));
                known->require_subcommand(1);
                declare_common(*known);
            }
            at = known;
        }
        const auto action = words.substr(space == std::string_view::npos ? 0 : space + 1);
        auto* verb = at->add_subcommand(std::string(action), help.summary);
        subcommands_[help.verb] = verb;
        verb->footer(help.more);
        verb->parse_complete_callback([this, &help, action] {
            command_.verb = help.verb;
            command_.action = action;
            takes_ = help.takes;
        });
        declare_selection(*verb, help);
        for (const auto& option : help.options) add(*verb, option);
        std::vector<std::string> formats{"table", "json"};
        if (help.verb == Verb::check) formats.emplace_back("html");
        declare_common(*verb, formats);
    }

    void add(CLI::App& app, const Option& option) {
        const auto space = option.usage.find(' ');
        const std::string name(option.usage.substr(0, space));
        auto* added = std::visit([&](auto member) { return add_into(app, name, command_.*member); }, option.member);
        added->description(option.help);
        if (space != std::string_view::npos) added->option_text(std::string(option.usage.substr(space + 1)));
        if (!name.starts_with('-')) added->required()->option_text(" ");
        if (const auto* choices = std::get_if<Option::OneOf>(&option.allowed)) added->check(CLI::IsMember(*choices));
        if (const auto* range = std::get_if<Option::Range>(&option.allowed))
            added->check(CLI::Range(range->least, range->most));
    }

    Say help() const {
        if (app_.get_subcommands().empty()) return {Exit::done, overview(verbs_, around_)};
        return {Exit::done, app_.help()};
    }

    /// The verb as far as it was understood: "penumbra migration".
    std::string understood(const CLI::App*& deepest) const {
        std::string words = "penumbra";
        deepest = &app_;
        while (!deepest->get_subcommands().empty()) {
            deepest = deepest->get_subcommands().front();
            words += " " + deepest->get_name();
        }
        return words;
    }

    Say complain(std::string what) const {
        const CLI::App* deepest = nullptr;
        const auto words = understood(deepest);
        std::vector<std::string> known;
        for (const auto* verb : deepest->get_subcommands([](const CLI::App*) { return true; }))
            known.push_back(verb->get_name());
        const auto left = app_.remaining(true);
        if (deepest == &app_) {
            for (const auto& other : around_.other_verbs) known.push_back(other.name);
        }
        if (!known.empty() && !left.empty() && !left.front().starts_with('-')) {
            what = fmt::format("there is no verb `{}`.{}", left.front(), suggestion(left.front(), known));
        } else if (!known.empty() && left.empty() && deepest != &app_) {
            what = fmt::format("`{}` requires one of: {}", words, fmt::join(known, ", "));
        }
        return {Exit::usage, fmt::format("penumbra: {}\nTry `{} --help`.\n", what, words)};
    }

    void choose_admin() {
        if (!command_.admin.empty()) {
            command_.admin_from = AdminFrom::flag;
        } else if (!around_.admin_variable.empty()) {
            command_.admin = around_.admin_variable;
            command_.admin_from = AdminFrom::variable;
        } else {
            command_.admin = kDefaultAdmin;
        }
    }

    const std::span<const VerbRow> verbs_;
    const Surroundings& around_;
    Command command_;
    Takes takes_ = Takes::nothing;
    CLI::App app_{"", "penumbra"};
    std::map<std::string, CLI::App*> groups_;     ///< "migration", "tenant", "schema", ...; owned by app_
    std::map<Verb, const CLI::App*> subcommands_;  ///< owned by app_
};

}  // namespace

std::variant<Command, Say> parse_command_line(std::span<const std::string> args, std::span<const VerbRow> verbs,
                                              const Surroundings& around) {
    return Parser(verbs, around).parse(args);
}

std::vector<DeclaredVerb> declared_verbs(std::span<const VerbRow> verbs, const Surroundings& around) {
    return Parser(verbs, around).declared();
}

}  // namespace penumbra::cli
