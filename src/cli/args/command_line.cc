#include "cli/args/command_line.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <fstream>
#include <map>
#include <optional>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "cli/args/completion.h"
#include "cli/args/man_page.h"
#include "cli/args/verbs.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"
#include "config/codec.h"

namespace penumbra::cli {

namespace {

std::string overview(const Surroundings& around) {
    std::string out =
        "Penumbra migrates tenants between two CQL clusters without downtime, and keeps both in sync for failover.\n"
        "Start with `penumbra init`.\n\n"
        "Usage: penumbra VERB [ARGUMENTS] [--admin HOST:PORT] [-o table|json]\n";
    const auto section = [&](std::string_view title, std::initializer_list<Verb> verbs) {
        Table table({{""}, {""}});
        const auto all = verb_helps();
        for (const auto verb : verbs) {
            const auto help =
                std::find_if(all.begin(), all.end(), [&](const VerbHelp& one) { return one.verb == verb; });
            table.add({fmt::format("{:<21}", fmt::format("{} {}", help->words, help->arguments)), help->summary});
        }
        out += fmt::format("\n{}\n{}", title, table.str("  "));
    };
    section("Inspect", {Verb::status, Verb::top, Verb::fleet, Verb::check, Verb::rehearse, Verb::migration_list,
                    Verb::migration_show, Verb::tenant_discover, Verb::tenant_list, Verb::tenant_show, Verb::audit,
                    Verb::schema_report,
                    Verb::schema_diff, Verb::roles_diff, Verb::journal_status});
    section("Migrate, in this order",
            {Verb::schema_copy, Verb::roles_copy, Verb::migration_create, Verb::switch_, Verb::copy, Verb::verify});
    section("Let the server take those steps, as a rollout", {Verb::run, Verb::rollout_list, Verb::rollout_show,
                                                               Verb::rollout_pause, Verb::rollout_resume,
                                                               Verb::rollout_cancel});
    section("Before a migration begins", {Verb::migration_edit, Verb::migration_delete});
    section("While a copy or verify runs",
            {Verb::jobs, Verb::job_watch, Verb::job_pause, Verb::job_resume, Verb::job_stop, Verb::job_pace});
    section("Finish, or go back", {Verb::complete, Verb::finish, Verb::reverse, Verb::cancel, Verb::cleanup});
    section("When a cluster is lost",
            {Verb::failover, Verb::at_risk_list, Verb::at_risk_drop, Verb::cluster_adopt, Verb::cluster_retire});
    section("Writes that a cluster rejected", {Verb::set_aside_list, Verb::set_aside_export, Verb::set_aside_retry,
                                               Verb::set_aside_resync, Verb::set_aside_drop});
    section("Values that a repair removed", {Verb::undo_list, Verb::undo_export, Verb::undo_restore, Verb::undo_drop});
    section("Tools", {Verb::debug_bundle, Verb::completion, Verb::man});
    if (!around.other_verbs.empty()) {
        Table table({{""}, {""}});
        for (const auto& other : around.other_verbs) table.add({fmt::format("{:<21}", other.name), other.summary});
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
        "NAME may also be a tenant, if exactly one migration moves it.\n\n"
        "Example: move one tenant\n"
        "  penumbra migration create acme --tenant 5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10\n"
        "  penumbra switch acme --to shadow_async      send writes to both clusters\n"
        "  penumbra copy acme                          copy the existing rows\n"
        "  penumbra switch acme --to shadow_sync\n"
        "  penumbra verify acme                        compare both clusters, cell by cell\n"
        "  penumbra switch acme --to target_primary    make the target primary; `reverse` undoes it\n"
        "  penumbra complete acme                      stop writing to the source\n"
        "  penumbra finish                             list what is left on the source\n\n"
        "Exit status: 0 done; 1 refused, failed, or differences left; 2 wrong usage; 3 the admin API is unreachable\n",
        kDefaultAdmin);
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

/// " Did you mean `switch`?", or nothing.
std::string suggestion(std::string_view typed, std::vector<std::string> known) {
    const auto nearest = std::min_element(known.begin(), known.end(), [&](const auto& a, const auto& b) {
        return edit_distance(typed, a) < edit_distance(typed, b);
    });
    if (nearest == known.end() || edit_distance(typed, *nearest) > 2) return "";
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

class Parser {
  public:
    explicit Parser(const Surroundings& around) : around_(around) {
        app_.set_help_flag("-h,--help", "Print this help");
        app_.set_version_flag("--version", fmt::format("penumbra {}", around.version));
        app_.require_subcommand(1);
        declare_common(app_);
        for (const auto& help : verb_helps()) declare(help);
    }

    std::variant<Command, Say> parse(std::span<const std::string> args) {
        if (args.empty()) return Say{Exit::usage, overview(around_)};
        if (args.front() == "help") return help_for(args.subspan(1));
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
        if (!tenants_file_.empty()) {
            auto file = TenantsFile::read(tenants_file_);
            if (!file) return complain("--tenants-file: " + file.error().what);
            command_.tenants_file = std::move(file).value();
        }
        if (std::ranges::find(command_.names, "") != command_.names.end()) return complain("the name is empty");
        const bool names_none = command_.names.empty() && !command_.tenants_file;
        const bool names_one =
            command_.names.size() == 1 && command_.names[0].find('*') == std::string::npos && !command_.tenants_file;
        if (changes_many(command_.verb)) {
            if (names_none) return complain("NAME is required");
            if (names_one) command_.name = command_.names[0];
        }
        if (dwell_) command_.dwell = *dwell_;
        if (!password_file_.empty()) {
            std::ifstream file(password_file_);
            if (!std::getline(file, command_.password)) return complain("--password-file: the file is empty or cannot "
                                                                        "be read");
            if (command_.password.ends_with('\r')) command_.password.pop_back();
        }
        if (command_.verb == Verb::run) {
            if (command_.to.empty()) command_.to = "target_primary";
            if (command_.max_p99 && !command_.soak) return complain("--max-p99 requires --soak");
            if (names_none && command_.wave == 0)
                return complain("give NAME, --tenants-file FILE, or --wave N for all migrations, N at a time");
            if (names_one && command_.wave == 0 && !command_.soak && !command_.create && !command_.dry_run)
                command_.name = command_.names[0];
        }
        if (command_.verb == Verb::failover) {
            if (command_.cluster.empty()) return complain("name the surviving cluster: --to target or --to source");
            if (command_.all != names_none)
                return complain("give either names, patterns and --tenants-file, or --all");
        }
        if (command_.verb == Verb::at_risk_drop && command_.all != command_.name.empty())
            return complain("give either NAME or --all");
        if (command_.rest && (!command_.tenants.empty() || command_.tenants_file))
            return complain("give either tenants or --rest");
        if (command_.verb == Verb::migration_edit && changes_nothing(command_))
            return complain("nothing to change: name tenants or tables");
        if (command_.force && command_.reason.find_first_not_of(" \t\n") == std::string::npos) {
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
        if (command_.name.empty() && wants_name(command_.verb) && command_.verb != Verb::run &&
            !changes_many(command_.verb))
            return complain("the name is empty");
        if (command_.verb == Verb::completion) return Say{Exit::done, completion_script(shell_).value_or("")};
        if (command_.verb == Verb::man) return Say{Exit::done, man_page(declared(), around_.version)};
        choose_admin();
        return std::move(command_);
    }

    std::vector<DeclaredVerb> declared() const {
        std::vector<DeclaredVerb> verbs;
        for (const auto& help : verb_helps()) {
            const auto* app = &app_;
            const std::string_view words = help.words;
            for (std::size_t at = 0; at < words.size();) {
                const auto end = std::min(words.find(' ', at), words.size());
                app = app->get_subcommand(std::string(words.substr(at, end - at)));
                at = end + 1;
            }
            const bool names = wants_name(help.verb) || is_set_aside(help.verb) || is_at_risk(help.verb) ||
                               help.verb == Verb::failover || help.verb == Verb::audit;
            DeclaredVerb verb{help.words,
                              help.arguments,
                              help.summary,
                              help.more,
                              options_of(*app),
                              help.verb == Verb::tenant_show        ? DeclaredVerb::Names::tenants
                              : help.verb == Verb::debug_bundle     ? DeclaredVerb::Names::files
                              : help.verb == Verb::migration_create ? DeclaredVerb::Names::none
                              : is_rollout_verb(help.verb)          ? DeclaredVerb::Names::none
                              : is_cluster_verb(help.verb)          ? DeclaredVerb::Names::clusters
                              : names                               ? DeclaredVerb::Names::migrations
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
               edit.excluded_tables.empty() && !edit.tenants_file;
    }
    static bool wants_name(Verb verb) {
        return verb != Verb::status && verb != Verb::top && verb != Verb::check && verb != Verb::rehearse &&
               verb != Verb::migration_list && verb != Verb::tenant_list && !is_schema(verb) && verb != Verb::jobs &&
               verb != Verb::journal_status && verb != Verb::finish && verb != Verb::fleet && !is_set_aside(verb) &&
               verb != Verb::debug_bundle && verb != Verb::completion && verb != Verb::man && verb != Verb::failover &&
               !is_at_risk(verb) && !is_cluster_verb(verb) && !is_roles_verb(verb) && verb != Verb::rollout_list &&
               verb != Verb::tenant_discover && verb != Verb::audit;
    }
    /// The other verbs that change something declare --dry-run with a help text of their own.
    static bool has_plain_dry_run(Verb verb) {
        constexpr std::array kVerbs{Verb::migration_delete, Verb::run,           Verb::rehearse,        Verb::copy,
                                    Verb::verify,           Verb::job_pause,     Verb::job_resume,      Verb::job_stop,
                                    Verb::job_pace,         Verb::undo_restore,  Verb::undo_drop,       Verb::at_risk_drop,
                                    Verb::set_aside_retry,  Verb::set_aside_drop, Verb::set_aside_resync};
        return std::ranges::find(kVerbs, verb) != kVerbs.end() || verb == Verb::rollout_pause ||
               verb == Verb::rollout_resume || verb == Verb::rollout_cancel;
    }
    static bool is_schema(Verb verb) {
        return verb == Verb::schema_report || verb == Verb::schema_diff || verb == Verb::schema_copy;
    }
    static bool is_set_aside(Verb verb) {
        return verb == Verb::set_aside_list || verb == Verb::set_aside_export || verb == Verb::set_aside_retry ||
               verb == Verb::set_aside_resync || verb == Verb::set_aside_drop;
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

    std::variant<Command, Say> help_for(std::span<const std::string> words) {
        if (words.empty()) return Say{Exit::done, overview(around_)};
        std::vector<std::string> args(words.begin(), words.end());
        args.push_back("--help");
        return parse(args);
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

    void declare(const VerbHelp& help) {
        CLI::App* at = &app_;
        const std::string_view words = help.words;
        const auto space = words.find(' ');
        if (space != std::string_view::npos) {
            const std::string group(words.substr(0, space));
            auto*& known = groups_[group];
            if (!known) {
                known = app_.add_subcommand(group, group_summary(group));
                known->require_subcommand(1);
                if (group == "rejected") known->alias("set-aside");  // its name of before
                declare_common(*known);
            }
            at = known;
        }
        auto* verb = at->add_subcommand(std::string(words.substr(space == std::string_view::npos ? 0 : space + 1)),
                                        help.summary);
        verb->footer(help.more);
        verb->parse_complete_callback([this, &help] { command_.verb = help.verb; });
        if (help.verb == Verb::run) {
            verb->add_option("NAME", command_.names,
                             "A migration, a tenant that one moves, or a pattern such as 'shop-*'; with --wave and "
                             "without any NAME, all of them")
                ->option_text(" ");
        } else if (is_rollout_verb(help.verb) && wants_name(help.verb)) {
            verb->add_option("ID", command_.name, "The rollout's number")->required()->option_text(" ");
        } else if (changes_many(help.verb)) {
            verb->add_option("NAME", command_.names,
                             "A migration, a tenant that one moves, or a pattern such as 'shop-*'; repeatable")
                ->option_text(" ");
            verb->add_option("--tenants-file", tenants_file_, "The same as NAME for each tenant of a file")
                ->option_text("FILE");
        } else if (wants_name(help.verb)) {
            const bool tenant = help.verb == Verb::tenant_show;
            const bool fresh = help.verb == Verb::migration_create;
            verb->add_option(help.arguments, command_.name,
                             tenant  ? "The tenant"
                             : fresh ? "The name of the new migration"
                                     : "The migration, or a tenant that only it moves")
                ->required()
                ->option_text(" ");
        }
        if (is_set_aside(help.verb) || help.verb == Verb::at_risk_list || help.verb == Verb::audit) {
            verb->add_option("NAME", command_.name, "The migration, or a tenant that only it moves (default: all)")
                ->option_text(" ");
        }
        declare_own(*verb, help.verb);
        if (has_plain_dry_run(help.verb))
            verb->add_flag("--dry-run", command_.dry_run, "Show what would happen and change nothing");
        std::vector<std::string> formats{"table", "json"};
        if (help.verb == Verb::check) formats.emplace_back("html");
        declare_common(*verb, formats);
    }

    void declare_own(CLI::App& app, Verb verb) {
        switch (verb) {
            case Verb::status:
            case Verb::top:
            case Verb::check:
            case Verb::migration_list:
            case Verb::migration_show:
            case Verb::migration_delete:
            case Verb::tenant_list:
            case Verb::tenant_show:
            case Verb::audit:
            case Verb::jobs:
            case Verb::job_watch:
            case Verb::job_pause:
            case Verb::job_resume:
            case Verb::job_stop:
            case Verb::schema_report:
            case Verb::schema_diff:
            case Verb::journal_status:
            case Verb::finish:
            case Verb::fleet:
            case Verb::set_aside_list:
            case Verb::undo_list:
            case Verb::undo_export:
            case Verb::set_aside_export:
            case Verb::at_risk_list:
            case Verb::rollout_list:
            case Verb::rollout_show:
            case Verb::rollout_pause:
            case Verb::rollout_resume:
            case Verb::rollout_cancel:
            case Verb::man:
                return;
            case Verb::failover:
                add_failover(app);
                return;
            case Verb::tenant_discover:
                app.add_flag("--all-keys", command_.all_keys, "List more than a million partition keys of a table");
                add_duration(app, "--timeout", command_.timeout, "Print partial results after this time, such as 1m");
                return;
            case Verb::cleanup:
                app.add_flag("--dry-run", command_.dry_run, "Show the cluster, tables and rows, and delete nothing");
                app.add_option("--confirm", command_.confirm, "The migration's name, in place of the prompt")
                    ->option_text("NAME");
                app.add_flag("--delete-counters", command_.delete_counters,
                             "Also delete counters that cannot be used again afterwards");
                app.add_flag("--force", command_.force, "Delete in spite of what the dry run objects; requires --reason");
                app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
                app.add_flag("--detach", command_.detach, "Start the job and return at once");
                add_pace(app);
                return;
            case Verb::at_risk_drop:
                app.add_option("NAME", command_.name, "The migration")->option_text(" ");
                app.add_flag("--all", command_.all, "The entries of all migrations");
                return;
            case Verb::cluster_adopt:
                app.add_flag("--force", command_.force,
                             "Adopt it although it is a migration's primary; requires --reason");
                [[fallthrough]];
            case Verb::cluster_retire:
                app.add_option("SIDE", command_.cluster, "source or target")
                    ->required()
                    ->option_text(" ")
                    ->check(CLI::IsMember({"source", "target"}));
                app.add_flag("--dry-run", command_.dry_run, "Show the affected migrations and change nothing");
                app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
                return;
            case Verb::undo_restore:
            case Verb::undo_drop:
                app.add_flag("--all", command_.all, "All entries of the migration");
                app.add_option("--entry", command_.entries, "One entry; repeatable")
                    ->option_text("ID")
                    ->allow_extra_args(false);
                return;
            case Verb::debug_bundle:
                app.add_option("FILE", command_.file, "The archive to write, such as penumbra.tar.gz")
                    ->required()
                    ->option_text(" ");
                app.add_option("--log", command_.log, "The server's log, if it is a file; its end is included")
                    ->option_text("FILE");
                return;
            case Verb::completion:
                app.add_option("SHELL", shell_, "bash, zsh or fish")
                    ->required()
                    ->option_text(" ")
                    ->check(CLI::IsMember({"bash", "zsh", "fish"}));
                return;
            case Verb::schema_copy:
                app.add_flag("--dry-run", command_.dry_run, "Show the statements and change nothing");
                return;
            case Verb::roles_copy:
                app.add_flag("--dry-run", command_.dry_run, "Show the statements and change nothing");
                app.add_flag("--overwrite-passwords", command_.overwrite_passwords,
                             "Also copy the password hashes of roles that exist there");
                [[fallthrough]];
            case Verb::roles_diff:
                app.add_option("--to", command_.cluster, "The cluster that should get the roles (default: target)")
                    ->option_text("SIDE")
                    ->check(CLI::IsMember({"source", "target"}));
                return;
            case Verb::set_aside_drop:
                app.add_flag("--all", command_.all, "All entries");
                app.add_option("--confirm", command_.confirm, "The migration's name, as confirmation")
                    ->option_text("NAME");
                [[fallthrough]];
            case Verb::set_aside_retry:
            case Verb::set_aside_resync:
                app.add_option("--entry", command_.entries, "One entry; repeatable (default: all)")
                    ->option_text("ID")
                    ->allow_extra_args(false);
                app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
                return;
            case Verb::migration_edit:
                add_texts(app, "--add-tenant", command_.add_tenants, "T", "Add a tenant; repeatable");
                add_texts(app, "--remove-tenant", command_.remove_tenants, "T", "Remove a tenant; repeatable");
                [[fallthrough]];
            case Verb::migration_create: {
                const bool fresh = verb == Verb::migration_create;
                add_texts(app, "--tenant", command_.tenants, "T",
                          fresh ? "A tenant that moves; repeatable (default: all)"
                                : "Move these tenants instead; repeatable");
                app.add_option("--tenants-file", tenants_file_, "The same as --tenant for each tenant of a file")
                    ->option_text("FILE");
                add_texts(app, "--table", command_.tables, "PATTERN",
                          fresh ? "Tables that move, as keyspace.table with * for any; repeatable (default: *.*)"
                                : "Move these tables instead; repeatable");
                add_texts(app, "--exclude-table", command_.excluded_tables, "PATTERN",
                          fresh ? "Tables to exclude, even if --table matches them; repeatable"
                                : "Exclude these tables instead; repeatable");
                app.add_flag("--dry-run", command_.dry_run, "Show which tables would move, and change nothing");
                if (!fresh) return;
                app.add_flag("--rest", command_.rest, "Move everything outside other migrations, including future "
                                                      "tenants");
                app.add_flag("--after-cleanup", command_.after_cleanup,
                             "Another Penumbra has cleaned these tenants up on the target");
                return;
            }
            case Verb::verify:
                add_repair(app);
                add_extent(app);
                [[fallthrough]];
            case Verb::copy:
                app.add_flag("--detach", command_.detach, "Start the job and return at once");
                [[fallthrough]];
            case Verb::job_pace:
                add_pace(app);
                return;
            case Verb::run:
                app.add_option("--until", command_.to, "The phase to end in (default: target_primary)")
                    ->option_text("PHASE")
                    ->check(CLI::IsMember({"shadow_async", "shadow_sync", "target_primary"}));
                app.add_option("--tenants-file", tenants_file_, "The same as NAME for each tenant of a file")
                    ->option_text("FILE");
                app.add_flag("--create", command_.create, "Create a migration for each tenant that has none");
                app.add_option("--wave", command_.wave, "Migrations per wave (default: 5)")
                    ->option_text("N")
                    ->check(whole_number)
                    ->check(CLI::Range(1, 50));
                add_duration(app, "--soak", command_.soak,
                             "Watch each wave for this time, such as 1h, before the next one begins");
                app.add_option("--allow-errors", command_.allowed_errors,
                               "Client errors that a wave may have during its soak before it is reversed (default: 0)")
                    ->option_text("N")
                    ->check(whole_number);
                add_duration(app, "--max-p99", command_.max_p99,
                             "Reverse a wave whose p99 during its soak is higher, such as 50ms");
                app.add_option("--copy-batch", command_.copy_batch,
                               "Copy and verify this many migrations together before their waves switch")
                    ->option_text("N")
                    ->check(whole_number)
                    ->check(CLI::Range(1, 1000));
                add_texts(app, "--window", command_.windows, "HH:MM-HH:MM",
                          "Switch to target_primary only at this time of day, in UTC; repeatable");
                app.add_flag("--detach", command_.detach, "Start the rollout and do not follow it");
                app.add_flag("--wait", command_.wait, "Wait at a closed gate until it opens");
                add_duration(app, "--timeout", command_.timeout,
                             "Return a migration to its former phase if it is not done after this time, such as 30m");
                add_repair(app);
                add_pace(app);
                return;
            case Verb::rehearse:
                app.add_option("--cql", command_.cql, "Where applications connect (default: the proxy's `listen`)")
                    ->option_text("HOST:PORT");
                app.add_option("--user", command_.user, "A user who may create a keyspace, if the cluster requires a "
                                                        "login")
                    ->option_text("NAME");
                app.add_option("--password-file", password_file_, "A file with the user's password")
                    ->option_text("FILE");
                app.add_option("--cql-ca", command_.cql_ca,
                               "Use TLS, and verify the proxy's certificate with these CAs")
                    ->option_text("FILE");
                app.add_option("--rate", command_.rate, "Requests per second (default: 500)")
                    ->option_text("N")
                    ->check(whole_number)
                    ->check(CLI::Range(1, 100000));
                add_duration(app, "--dwell", dwell_,
                             "Time under load before and after the phases change (default: 2s)");
                add_duration(app, "--max-wait", command_.max_wait, "Exit status 1 if a request waits longer");
                app.add_flag("--clean", command_.clean, "Only remove what a killed rehearsal left");
                return;
            case Verb::switch_:
                app.add_option("--to", command_.to, "The phase to go to")
                    ->option_text("PHASE")
                    ->check(
                        CLI::IsMember({"source_only", "shadow_async", "shadow_sync", "target_primary", "target_only"}));
                [[fallthrough]];
            case Verb::reverse:
            case Verb::complete:
            case Verb::cancel:
                app.add_flag("--dry-run", command_.dry_run,
                             "Show the gates and change nothing; exit status 1 when it would be refused");
                app.add_flag("--force", command_.force, "Override closed gates; requires --reason");
                app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
                return;
        }
    }

    static void add_texts(CLI::App& app, const char* flag, std::vector<std::string>& into, const char* what,
                          const char* help) {
        app.add_option(flag, into, help)->option_text(what)->allow_extra_args(false);
    }
    static void add_duration(CLI::App& app, const char* flag, std::optional<Nanos>& into, const char* help) {
        const auto take = [flag, &into](const std::string& text) {
            const auto parsed = config::parse_duration(text);
            if (!parsed) throw CLI::ValidationError(flag, printable(parsed.error().what));
            into = parsed.value();
        };
        app.add_option_function<std::string>(flag, take, help)->option_text("DURATION");
    }
    void add_failover(CLI::App& app) {
        app.add_option("NAME", command_.names, "A migration, a tenant, or a pattern such as 'shop-*'")
            ->option_text(" ");
        app.add_option("--tenants-file", tenants_file_, "The same as NAME for each tenant of a file")
            ->option_text("FILE");
        app.add_flag("--all", command_.all, "All migrations");
        app.add_option("--to", command_.cluster, "The surviving cluster")
            ->option_text("target|source")
            ->check(CLI::IsMember({"target", "source"}));
        app.add_flag("--dry-run", command_.dry_run, "Show the verdicts and change nothing");
        app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
    }
    void add_repair(CLI::App& app) {
        app.add_flag("--repair", command_.repair, "Make the shadow equal to the primary where they differ");
        app.add_flag("--discard-newer", command_.discard_newer,
                     "Repair, and also remove values that are newer on the shadow");
    }
    void add_extent(CLI::App& app) {
        app.add_option("--sample", command_.sample_percent, "Compare a random share of the partitions; opens no gate")
            ->option_text("PERCENT")
            ->check(whole_number)
            ->check(CLI::Range(1, 100));
        app.add_flag("--restart", command_.restart, "Start over instead of resuming an interrupted verify");
        app.add_option("--report", command_.report_file, "Write the result as JSON, and as an HTML page beside it")
            ->option_text("FILE");
    }
    void add_pace(CLI::App& app) {
        app.add_option("--rate", command_.rate, "Maximum rows read per second; 0: no limit (default: the server's)")
            ->option_text("ROWS")
            ->check(whole_number);
        app.add_option("--parallelism", command_.parallelism,
                       "Maximum concurrent token ranges, up to 64; 0: automatic (default: the server's)")
            ->option_text("N")
            ->check(whole_number)
            ->check(CLI::Range(0, 64));
    }

    Say help() const {
        if (app_.get_subcommands().empty()) return {Exit::done, overview(around_)};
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

    const Surroundings& around_;
    Command command_;
    std::string tenants_file_;
    std::string shell_;
    std::string password_file_;
    std::optional<Nanos> dwell_;
    CLI::App app_{"", "penumbra"};
    std::map<std::string, CLI::App*> groups_;  ///< "migration", "tenant", "schema", ...; owned by app_
};

}  // namespace

std::variant<Command, Say> parse_command_line(std::span<const std::string> args, const Surroundings& around) {
    return Parser(around).parse(args);
}

std::vector<DeclaredVerb> declared_verbs(const Surroundings& around) {
    return Parser(around).declared();
}

}  // namespace penumbra::cli
