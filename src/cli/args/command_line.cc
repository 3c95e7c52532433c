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
        "--all and --tenants-file FILE select migrations too.\n\n"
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
        if (!tenants_file_.empty()) {
            auto file = TenantsFile::read(tenants_file_);
            if (!file) return complain("--tenants-file: " + file.error().what);
            command_.tenants_file = std::move(file).value();
        }
        if (const auto wrong = settle_selection(); !wrong.empty()) return complain(wrong);
        if (dwell_) command_.dwell = *dwell_;
        if (!password_file_.empty()) {
            std::ifstream file(password_file_);
            if (!std::getline(file, command_.password)) return complain("--password-file: the file is empty or cannot "
                                                                        "be read");
            if (command_.password.ends_with('\r')) command_.password.pop_back();
        }
        if (command_.verb == Verb::run) {
            if (command_.to.empty()) command_.to = command_.purpose == "standby" ? "shadow_sync" : "target_primary";
            if (command_.max_p99 && !command_.soak) return complain("--max-p99 requires --soak");
        }
        if (command_.verb == Verb::failover && command_.cluster.empty())
            return complain("name the surviving cluster: --to target or --to source");
        if (command_.rest && (!command_.tenants.empty() || command_.tenants_file))
            return complain("give either tenants or --rest");
        if (command_.verb == Verb::migration_edit && changes_nothing(command_))
            return complain("nothing to change: name tenants or tables, or give --purpose");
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
        if (command_.verb == Verb::completion) return Say{Exit::done, completion_script(shell_).value_or("")};
        if (command_.verb == Verb::man) return Say{Exit::done, man_page(declared(), around_.version)};
        choose_admin();
        return std::move(command_);
    }

    std::vector<DeclaredVerb> declared() const {
        std::vector<DeclaredVerb> verbs;
        for (const auto& help : verbs_) {
            const auto* app = &app_;
            const std::string_view words = help.words;
            for (std::size_t at = 0; at < words.size();) {
                const auto end = std::min(words.find(' ', at), words.size());
                app = app->get_subcommand(std::string(words.substr(at, end - at)));
                at = end + 1;
            }
            const bool names = help.takes != Takes::nothing && help.takes != Takes::word;
            DeclaredVerb verb{help.words,
                              help.arguments,
                              help.summary,
                              help.more,
                              options_of(*app),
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
        if (row.takes == Takes::nothing) return;
        if (row.takes == Takes::word) {
            app.add_option(row.arguments, command_.name,
                           row.verb == Verb::tenant_show        ? "The tenant"
                           : row.verb == Verb::migration_create ? "The name of the new migration"
                                                                : "The rollout's number")
                ->required()
                ->option_text(" ");
            return;
        }
        app.add_option("NAME", command_.names,
                       "A migration, a tenant that one moves, or a pattern such as 'shop-*'; repeatable")
            ->option_text(" ");
        if (row.verb != Verb::migration_edit) {
            app.add_option("--tenants-file", tenants_file_, "The same as NAME for each tenant of a file")
                ->option_text("FILE");
        }
        app.add_flag("--all", command_.all, takes_entries(row.verb) ? "All entries" : "All migrations");
        app.add_flag("--verbose", command_.verbose, "With several migrations, print the details of each");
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
    /// The other verbs that change something declare --dry-run with a help text of their own.
    static bool has_plain_dry_run(Verb verb) {
        constexpr std::array kVerbs{Verb::migration_delete, Verb::run,           Verb::rehearse,        Verb::copy,
                                    Verb::verify,           Verb::job_pause,     Verb::job_resume,      Verb::job_stop,
                                    Verb::job_pace,         Verb::undo_restore,  Verb::undo_drop,       Verb::at_risk_drop,
                                    Verb::set_aside_retry,  Verb::set_aside_drop, Verb::set_aside_resync};
        return std::ranges::find(kVerbs, verb) != kVerbs.end() || verb == Verb::rollout_pause ||
               verb == Verb::rollout_resume || verb == Verb::rollout_cancel;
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
                if (group == "rejected") known->alias("set-aside");  // its name of before
                declare_common(*known);
            }
            at = known;
        }
        auto* verb = at->add_subcommand(std::string(words.substr(space == std::string_view::npos ? 0 : space + 1)),
                                        help.summary);
        verb->footer(help.more);
        verb->parse_complete_callback([this, &help] {
            command_.verb = help.verb;
            takes_ = help.takes;
        });
        declare_selection(*verb, help);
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
            case Verb::at_risk_drop:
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
                app.add_option("--confirm", command_.confirm,
                               "The migration's name, or the number of several, in place of the prompt")
                    ->option_text("NAME");
                app.add_flag("--delete-counters", command_.delete_counters,
                             "Also delete counters that cannot be used again afterwards");
                app.add_flag("--force", command_.force, "Delete in spite of what the dry run objects; requires --reason");
                app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
                app.add_flag("--detach", command_.detach, "Start the job and return at once");
                add_pace(app);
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
                app.add_option("--confirm", command_.confirm,
                               "The migration's name, or the number of several, as confirmation")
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
                add_purpose(app);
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
                app.add_option("--until", command_.to,
                               "The phase to end in (default: target_primary; with --purpose standby, shadow_sync)")
                    ->option_text("PHASE")
                    ->check(CLI::IsMember({"shadow_async", "shadow_sync", "target_primary"}));
                app.add_flag("--create", command_.create,
                             "Create a migration for each tenant that has none; with --all, one for all the rest");
                app.add_flag("--prepare", command_.prepare, "First run `schema copy` and `roles copy`");
                add_purpose(app);
                app.add_flag("--preloaded", command_.preloaded,
                             "The target was loaded another way: verify and repair in place of the copy");
                app.add_flag("--allow-empty", command_.allow_empty, "Succeed even if no tenant matches a row");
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
                app.add_flag("--wait", command_.wait,
                             "Wait at a closed gate until it opens, unless users would gain rights");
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
        app.add_option("--to", command_.cluster, "The surviving cluster")
            ->option_text("target|source")
            ->check(CLI::IsMember({"target", "source"}));
        app.add_flag("--dry-run", command_.dry_run, "Show the verdicts and change nothing");
        app.add_option("--reason", command_.reason, "The reason, for the audit log")->option_text("TEXT");
    }
    void add_purpose(CLI::App& app) {
        app.add_option("--purpose", command_.purpose, "A move leaves the source; a standby keeps both clusters in step")
            ->option_text("move|standby")
            ->check(CLI::IsMember({"move", "standby"}));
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
    std::string tenants_file_;
    std::string shell_;
    std::string password_file_;
    std::optional<Nanos> dwell_;
    CLI::App app_{"", "penumbra"};
    std::map<std::string, CLI::App*> groups_;  ///< "migration", "tenant", "schema", ...; owned by app_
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
