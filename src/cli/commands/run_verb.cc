#include <algorithm>
#include <array>
#include <map>
#include <ostream>
#include <set>
#include <span>
#include <sstream>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/handlers.h"
#include "cli/commands/job_follower.h"
#include "cli/commands/single_request.h"
#include "cli/commands/waves.h"
#include "cli/render/health.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// "a, b, c and 4 more"
std::string some_of(const std::vector<std::string>& names) {
    constexpr std::size_t kShown = 8;
    const auto all = fmt::format("{}", fmt::join(std::span(names).first(std::min(kShown, names.size())), ", "));
    return names.size() > kShown ? fmt::format("{} and {} more", all, names.size() - kShown) : all;
}

std::vector<std::string> names_in(const json::value& wave) {
    std::vector<std::string> names;
    for (const auto& name : list(wave, "migrations")) names.push_back(text(name, ""));
    return names;
}

json::object rollout_request(const Command& command, const std::vector<std::string>& names) {
    auto body = pace_of(command);
    body["migrations"] = json::array(names.begin(), names.end());
    const auto add_duration = [&](const char* member, const std::optional<Nanos>& value) {
        if (value) body[member] = std::chrono::ceil<Millis>(*value).count();
    };
    add_duration("soak_ms", command.soak);
    add_duration("timeout_ms", command.timeout);
    add_duration("max_p99_ms", command.max_p99);
    if (command.wave > 0) body["wave"] = command.wave;
    if (command.copy_batch > 0) body["copy_batch"] = command.copy_batch;
    if (command.allowed_errors > 0) body["allowed_errors"] = command.allowed_errors;
    if (!command.windows.empty()) body["windows"] = json::array(command.windows.begin(), command.windows.end());
    if (command.wait) body["wait"] = true;
    if (command.preloaded) body["preloaded"] = true;
    if (command.allow_empty) body["allow_empty"] = true;
    if (command.repair) body["repair"] = true;
    if (command.discard_newer) body["discard_newer"] = true;
    if (command.dry_run) body.insert({{"dry_run", true}, {"estimate", true}});
    return body;
}

/// One `penumbra run`. With a single NAME it prints that migration's documents, and otherwise a report of the waves.
class RolloutRun {
  public:
    explicit RolloutRun(Session& session) : self_(session), command_(session.command()) {}

    Exit go() {
        if (const auto end = command_.prepare ? prepare() : std::nullopt) return *end;
        if (const auto end = choose_all()) return *end;
        if (names_.empty() && new_names_.empty()) return show_plan();
        if (const auto end = set_purposes()) return *end;
        auto request = rollout_request(command_, names_);
        // Without a goal, the server follows the purpose of each migration.
        if (!has_two_goals()) request["until"] = goal();
        if (command_.dry_run && !new_names_.empty()) {
            request["would_create"] = json::array(new_names_.begin(), new_names_.end());
            request["new_tenants"] = json::value_from(new_tenants_);
        }
        auto created = self_.send_patiently({Method::post, "/v1/rollouts", std::move(request)});
        if (!created) return self_.unreachable(created.error(), Method::post);
        if (created.value().refused()) return self_.refused(created.value());
        plan_ = rollout_ = created.value().document;
        const auto id = count(plan_, "id");
        if (truth(plan_, "joined"))
            self_.err() << fmt::format("penumbra: rollout {} moves these already, and keeps its own options\n", id);
        if (!is_single()) tell_plan();
        if (command_.dry_run) return show_plan();
        if (command_.detach && id != 0) {
            self_.print(created.value(),
                        fmt::format("Rollout {0} runs; `penumbra rollout show {0}` shows its progress\n", id));
            return Exit::done;
        }
        if (id != 0) {
            if (const auto end = follow()) return *end;
        }
        const auto end = is_single() ? end_of_one() : end_of_many();
        if (end == Exit::done && !standbys_.empty()) warn_of_obstacles();
        return end;
    }

  private:
    bool is_single() const { return !command_.name.empty(); }
    bool is_done() const { return text(rollout_, "state") == "done"; }
    bool has_two_goals() const {
        return command_.to.empty() && !standbys_.empty() && standbys_.size() < names_.size() + new_names_.size();
    }
    /// Of the moves, if there are two goals.
    std::string goal() const {
        if (!command_.to.empty()) return command_.to;
        return standbys_.empty() || has_two_goals() ? "target_primary" : "shadow_sync";
    }
    std::string_view exception() const { return has_two_goals() ? " (standbys keep their primary)" : ""; }

    /// The exit status stays that of the phase. The dry run of a failover checks the gates anew.
    void warn_of_obstacles() {
        std::map<std::string, std::vector<std::string>> by_problem;
        std::uint64_t pending = 0, at_risk = 0;
        for (const auto* shadow : {"target", "source"}) {
            json::array names;
            for (const auto& [name, phase] : standbys_) {
                const bool is_on_target = phase == "target_primary" || command_.to == "target_primary";
                if (is_on_target == (shadow == std::string_view("source"))) names.emplace_back(name);
            }
            if (names.empty()) continue;
            const auto reply = self_.client().send(
                {Method::post, "/v1/failover", {{"to", shadow}, {"dry_run", true}, {"migrations", std::move(names)}}});
            if (!reply || reply.value().refused()) {
                self_.err() << fmt::format("penumbra: warning: the standby was not checked: {}\n",
                                           reply ? text(reply.value().document, "error/message") : reply.error().what);
                continue;
            }
            for (const auto& one : list(reply.value().document, "migrations")) {
                auto problems = obstacles_of(one);
                const auto verdict = text(one, "verdict");
                if (problems.empty() && (verdict == "at_risk" || verdict == "unknown" || verdict == "not_copied"))
                    problems.push_back(text(one, "detail"));
                for (const auto& problem : problems) by_problem[problem].push_back(text(one, "name"));
                pending += count(one, "pending");
                at_risk += count(one, "at_risk");
            }
        }
        if (pending > 0)
            self_.tell(
                fmt::format("Pending for the standby: {}, of which {} at risk. `penumbra status` shows the RPO.\n",
                            counted(pending, "write"), grouped(at_risk)));
        for (const auto& [problem, names] : by_problem)
            self_.err() << fmt::format("penumbra: warning: NOT READY for a failover: {}: {}\n", some_of(names),
                                       problem);
    }

    std::optional<Exit> choose_all() { return is_single() ? choose_one() : choose_many(); }
    bool creates_nothing() const { return command_.dry_run || is_trial_; }

    /// Runs `schema copy` or `roles copy`. `run` tells the first one what is about to start.
    Exit run_part(Verb verb, bool dry_run, const json::object& run, std::ostream& out) {
        Command part;
        part.verb = verb;
        part.dry_run = dry_run;
        part.is_brief = !command_.verbose;
        part.admin_from = command_.admin_from;
        Session own(std::move(part), self_.client().address(), self_.around(), out, self_.err());
        return verb == Verb::schema_copy ? copy_schema_with(own, run) : run_roles(own);
    }

    /// Looks at everything before it changes anything.
    std::optional<Exit> prepare() {
        RolloutRun trial(self_);
        trial.is_trial_ = true;
        if (auto end = trial.choose_all()) return end;
        const json::object run{{"migrations", json::value_from(trial.names_)},
                               {"new_tenants", json::value_from(trial.new_tenants_)},
                               {"new_rest", trial.new_names_.size() > trial.new_tenants_.size()},
                               {"preloaded", command_.preloaded}};
        // Grants require their tables, so the schema goes first.
        constexpr std::array kParts{Verb::schema_copy, Verb::roles_copy};
        auto& out = command_.format == Format::table ? self_.out() : self_.err();
        std::ostringstream findings;
        auto exit = Exit::done;
        for (const auto verb : kParts) {
            if (exit == Exit::unreachable) break;
            if (const auto end = run_part(verb, true, run, findings); end != Exit::done) exit = end;
        }
        if (exit != Exit::done || command_.dry_run) out << findings.str();
        const auto refuse = [&](const std::string& message) {
            self_.refuse(exit == Exit::unreachable ? "unavailable" : "conflict", message,
                         "Do what is left, then repeat the command. `penumbra schema copy` and `penumbra roles copy` "
                         "do what they can of it. Without --prepare the command skips this step.");
            return exit;
        };
        if (exit != Exit::done)
            return refuse("the target is not ready, so nothing was changed and no migration was started");
        if (command_.dry_run) return std::nullopt;
        for (const auto verb : kParts) {
            exit = run_part(verb, false, run, out);
            if (exit == Exit::done) continue;
            return refuse(fmt::format("`penumbra {} copy` did not finish, so no migration was started",
                                      verb == Verb::schema_copy ? "schema" : "roles"));
        }
        return std::nullopt;
    }

    /// A migration of everything that no other one has, unless there is one.
    std::optional<Exit> create_rest() {
        REPLY_OR_EXIT(const auto status, self_.ask({Method::get, "/v1/status"}));
        if (const auto* rest = find(status.document, "rest_migration"); rest && rest->is_string()) return std::nullopt;
        const std::string name = names_.empty() ? "everyone" : "others";
        json::object body{{"name", name}, {"rest", true}, {"dry_run", creates_nothing()}};
        if (!command_.purpose.empty()) body["purpose"] = command_.purpose;
        REPLY_OR_EXIT(const auto reply, self_.ask({Method::post, "/v1/migrations", std::move(body)}));
        (creates_nothing() ? new_names_ : names_).push_back(name);
        if (is_trial_) return std::nullopt;
        without_tenants_.insert(name);
        if (command_.purpose == "standby") standbys_[name] = "source_only";
        self_.tell(fmt::format("The migration {} {}, with {}\n", name,
                               command_.dry_run ? "would be created" : "is created",
                               counted(list(reply.document, "moves").size(), "table")));
        return std::nullopt;
    }

    void take(const json::value& migration) {
        names_.push_back(text(migration, "name"));
        if (list(migration, "tenants").empty()) without_tenants_.insert(names_.back());
        const auto purpose = command_.purpose.empty() ? text(migration, "purpose") : command_.purpose;
        if (purpose == "standby" && text(migration, "phase") != "target_only")
            standbys_[names_.back()] = text(migration, "phase");
        if (!command_.purpose.empty() && text(migration, "purpose") != command_.purpose &&
            text(migration, "phase") != "target_only")
            repurposed_.push_back(names_.back());
    }

    std::optional<Exit> set_purposes() {
        for (const auto& name : repurposed_) {
            const auto reply = self_.ask({Method::post,
                                          migration_path(name) + "/edit",
                                          {{"purpose", command_.purpose}, {"dry_run", command_.dry_run}}});
            if (const auto* end = std::get_if<Exit>(&reply)) return *end;
        }
        return std::nullopt;
    }

    std::optional<Exit> choose_one() {
        REPLY_OR_EXIT(auto asked, self_.ask({Method::get, migration_path(command_.name)}));
        const auto name = text(asked.document, "name");
        const auto phase = text(asked.document, "phase");
        take(asked.document);
        const auto last = command_.to.empty() ? "target_primary" : command_.to;
        if (place_of(phase) <= place_of(last)) return std::nullopt;
        return self_.refuse("conflict", fmt::format("{} is in {}, which comes after {}", name, phase, last),
                            phase == "target_primary" ? fmt::format("`penumbra reverse {}` takes it back.", name) : "");
    }

    std::optional<Exit> choose_many() {
        REPLY_OR_EXIT(auto asked, self_.ask({Method::get, "/v1/migrations"}));
        const auto chosen = choose(list(asked.document, "migrations"), command_.names);
        for (const auto& one : chosen.migrations) take(one);
        if (!chosen.unknown.empty()) return create_missing(chosen.unknown);
        if (command_.all && command_.create) return create_rest();
        if (!names_.empty()) return std::nullopt;
        return self_.refuse("not_found", "there is no migration yet",
                            "`penumbra migration create NAME --tenant T` creates one. With --create, --all creates "
                            "one for everything, and --tenants-file FILE one for each tenant of a file.");
    }

    /// A new migration for each tenant, if that was asked for.
    std::optional<Exit> create_missing(const std::vector<std::string>& tenants) {
        const auto has_star = [](const std::string& one) { return one.find('*') != std::string::npos; };
        if (!command_.create || std::ranges::any_of(tenants, has_star)) {
            return self_.refuse("not_found",
                                fmt::format("no migration has the name or tenant {}", printable(some_of(tenants))),
                                "`penumbra migration list` shows all migrations; --create creates one for each "
                                "tenant.");
        }
        new_tenants_ = tenants;
        // The server checks every tenant before the first migration is created.
        for (const bool dry_run : {true, false}) {
            for (const auto& tenant : tenants) {
                if (creates_nothing() && !dry_run) break;
                const auto name = migration_name_for(tenant);
                json::object body{{"name", name}, {"tenants", json::array{tenant}}};
                if (!command_.purpose.empty()) body["purpose"] = command_.purpose;
                if (dry_run) body["dry_run"] = true;
                REPLY_OR_EXIT(const auto reply, self_.ask({Method::post, "/v1/migrations", std::move(body)}));
                if (command_.purpose == "standby") standbys_[name] = "source_only";
                if (dry_run && !is_trial_) self_.err() << render_unmatched(reply.document);
                if (dry_run == creates_nothing()) (dry_run ? new_names_ : names_).push_back(name);
            }
        }
        if (is_trial_) return std::nullopt;
        self_.tell(fmt::format("{} {}\n", counted(tenants.size(), "migration"),
                               command_.dry_run ? "would be created" : "created"));
        return std::nullopt;
    }

    void tell_plan() {
        const auto there = count(plan_, "there_before");
        const double soak = number(plan_, "soak_ms") / 1000;
        self_.tell(fmt::format("{} to {}{} in {}{}{}\n",
                               counted(names_.size() + new_names_.size() - there, "migration"), goal(), exception(),
                               counted(count(plan_, "waves_total"), "wave"),
                               soak > 0 ? fmt::format(", each watched for {}", duration(soak)) : "",
                               there > 0 ? fmt::format("; {} there already", there) : ""));
        if (const auto id = count(plan_, "id"); id != 0 && !command_.detach)
            self_.tell(fmt::format("Ctrl-C leaves it running; `penumbra rollout cancel {}` ends it.\n", id));
    }

    Exit show_plan() {
        const auto& waves = list(plan_, "waves");
        for (std::size_t i = 0; i < waves.size(); ++i)
            self_.tell(fmt::format("Wave {} of {}: {}\n", i + 1, waves.size(), fmt::join(names_in(waves[i]), ", ")));
        if (const auto* estimate = find_object(plan_, "estimate")) self_.tell(render_estimate(*estimate));
        self_.tell("Nothing was changed.\n");
        if (command_.format == Format::json) {
            self_.out() << json::object{{"until", goal()},
                                        {"dry_run", true},
                                        {"there_before", count(plan_, "there_before")},
                                        {"planned_waves", waves},
                                        {"estimate", member_or_null(plan_, "estimate")},
                                        {"would_create", json::array(new_names_.begin(), new_names_.end())}}
                        << '\n';
        }
        return Exit::done;
    }

    /// Returns nothing when the rollout has ended.
    std::optional<Exit> follow() {
        const auto id = count(plan_, "id");
        const auto& clock = Clock::system();
        ProgressDisplay display(self_.err(), self_.around(), clock.now());
        std::uint64_t after = 0;
        for (Nanos pause = Millis(20);; pause = std::min(pause * 3 / 2, self_.around().poll_interval)) {
            auto asked = self_.ask({Method::get, fmt::format("/v1/rollouts/{}?after={}", id, after)});
            if (const auto* end = std::get_if<Exit>(&asked)) {
                self_.err() << fmt::format("Rollout {} continues on the server. The same command follows it again.\n",
                                           id);
                return *end;
            }
            const bool was_paused = after > 0 && text(rollout_, "state") == "paused";
            rollout_ = std::get<Reply>(std::move(asked)).document;
            for (const auto& event : list(rollout_, "events")) {
                display.clear();
                tell_event(event);
                after = count(event, "number");
            }
            after = std::max<std::uint64_t>(after, 1);
            const auto state = text(rollout_, "state");
            if (state != "running" && state != "paused") return std::nullopt;
            if (state == "paused" && !was_paused)
                display.note(
                    fmt::format("penumbra: rollout {0} is paused; `penumbra rollout resume {0}` resumes it", id));
            show_job(display);
            std::this_thread::sleep_for(pause);
        }
    }

    void tell_event(const json::value& event) {
        const auto kind = text(event, "kind");
        const bool tells_steps = command_.verbose || names_.size() == 1;
        if (const auto* change = find(event, "change")) {
            if (tells_steps) self_.tell(render_change(*change, false, self_.glyphs()));
        } else if (const auto* job = find(event, "job")) {
            if (tells_steps || count(*job, "result/differences") > 0) self_.tell(render_job(*job));
            // A misspelt tenant passes every gate, because both clusters agree that it has no rows.
            if (text(*job, "kind") == "copy" && text(*job, "state") == "done" && count(*job, "result/rows") == 0 &&
                !without_tenants_.contains(text(*job, "migration"))) {
                self_.err() << fmt::format(
                    "penumbra: warning: the copy found no row of {}. Check its tenants' spelling\n",
                    text(*job, "migration"));
                // The suggestion is optional.
                const auto unmatched =
                    self_.client().send({Method::get, migration_path(text(*job, "migration")) + "/unmatched-tenants"});
                if (unmatched) self_.err() << render_unmatched(unmatched.value().document);
            }
        } else if (kind == "waiting") {
            self_.err() << fmt::format("penumbra: waiting: {}\n", text(event, "summary"));
        } else if (!is_single()) {
            self_.tell(fmt::format("{}{}\n", kind == "wave" && tells_steps ? "\n" : "", text(event, "summary")));
        }
    }

    /// The first job of the wave stands for all, because they share their scans.
    void show_job(ProgressDisplay& display) const {
        for (const auto& member : list(rollout_, "members")) {
            if (text(member, "state") != "moving" || count(member, "job") == 0) continue;
            const auto job = self_.client().send({Method::get, fmt::format("/v1/jobs/{}", count(member, "job"))});
            if (job && text(job.value().document, "state") == "running")
                display.show(job.value().document, Clock::system().now());
            return;
        }
    }

    /// With `-o json` it prints the document of the refusal or of the job.
    Exit tell_failure(const json::value& member, Session& session) const {
        if (const auto refusal = member_or_null(member, "refusal"); refusal.is_object()) {
            const auto why = text(member, "why");
            if (const auto cause = text(refusal, "error/message"); why != cause && why.ends_with(cause))
                session.err() << fmt::format("penumbra: {}\n", why.substr(0, why.size() - cause.size() - 1));
            const auto end = session.refused({409, json::serialize(refusal), refusal});
            session.err() << fmt::format("After that, the same command resumes from {}.\n", text(refusal, "from"));
            return end;
        }
        if (const auto id = count(member, "job"); id != 0) {
            REPLY_OR_EXIT(const auto job, session.ask({Method::get, fmt::format("/v1/jobs/{}", id)}));
            if (JobFollower(session).ended(job) != Exit::done) {
                if (differences_left(job.document) > 0 && !command_.repair && !command_.preloaded)
                    session.err() << "With --repair, the same command repairs the differences and continues.\n";
                return Exit::refused;
            }
        }
        return session.refuse(
            text(member, "code"), text(member, "why"),
            fmt::format("`penumbra audit {}` shows the steps that were taken.", text(member, "name")));
    }

    Exit end_of_one() {
        for (const auto& member : list(rollout_, "members")) {
            if (text(member, "state") == "failed") return tell_failure(member, self_);
        }
        if (!is_done()) return self_.refuse("cancelled", "the rollout was " + text(rollout_, "summary"), "");
        REPLY_OR_EXIT(auto migration, self_.ask({Method::get, migration_path(names_.front())}));
        const auto step = next_advice(migration.document);
        const auto phase = text(migration.document, "phase");
        const bool has_stayed = command_.to.empty() && !standbys_.empty() && phase == "shadow_sync";
        self_.print(migration, fmt::format("{} is in {}{}{}\n", names_.front(), phase,
                                           has_stayed ? " as a standby (--until target_primary switches it)" : "",
                                           step.empty() ? "" : "; next: " + step));
        return Exit::done;
    }

    json::array wave_reports() const {
        json::array reports;
        const auto& waves = list(plan_, "waves");
        for (std::size_t i = 0; i < std::min<std::size_t>(count(rollout_, "waves_done"), waves.size()); ++i) {
            json::array results;
            for (const auto& name : names_in(waves[i]))
                results.push_back(json::object{{"name", name}, {"arrived", true}, {"why", nullptr}});
            reports.push_back(json::object{{"migrations", std::move(results)}, {"trouble", nullptr}});
        }
        if (is_done() || list(rollout_, "members").empty()) return reports;
        json::array results;
        for (const auto& member : list(rollout_, "members")) {
            results.push_back(json::object{{"name", text(member, "name")},
                                           {"arrived", text(member, "state") == "arrived"},
                                           {"why", member_or_null(member, "why")}});
        }
        reports.push_back(
            json::object{{"migrations", std::move(results)}, {"trouble", member_or_null(rollout_, "trouble")}});
        return reports;
    }

    void tell_stop(const std::vector<std::string>& left) const {
        if (const auto trouble = text(rollout_, "trouble"); trouble != "-")
            self_.err() << fmt::format("penumbra: stopped during the wave's soak: {}\n", trouble);
        if (text(rollout_, "state") == "cancelled") self_.err() << "penumbra: the rollout was cancelled\n";
        for (const auto& member : list(rollout_, "members")) {
            if (text(member, "state") != "failed") continue;
            // The report is the only JSON document, so a member's failure is told as text.
            Command command;
            command.verb = Verb::run;
            command.name = text(member, "name");
            Session one(std::move(command), self_.client().address(), self_.around(),
                        command_.format == Format::table ? self_.out() : self_.err(), self_.err());
            tell_failure(member, one);
        }
        if (!left.empty()) self_.err() << fmt::format("Not started: {}\n", some_of(left));
        self_.err() << "The same command resumes from here.\n";
    }

    Exit end_of_many() {
        auto reports = wave_reports();
        const auto& waves = list(plan_, "waves");
        std::vector<std::string> left;
        for (auto i = reports.size(); i < waves.size(); ++i) {
            const auto names = names_in(waves[i]);
            if (!truth(waves[i], "prepares")) left.insert(left.end(), names.begin(), names.end());
        }
        if (command_.format == Format::json) {
            self_.out() << json::object{{"until", goal()},
                                        {"done", is_done()},
                                        {"there_before", count(plan_, "there_before")},
                                        {"waves", std::move(reports)},
                                        {"not_begun", json::array(left.begin(), left.end())}}
                        << '\n';
        }
        if (is_done()) self_.tell(fmt::format("\nAll are in {}{}.\n", goal(), exception()));
        if (!is_done()) tell_stop(left);
        return is_done() ? Exit::done : Exit::refused;
    }

    Session& self_;
    const Command& command_;
    bool is_trial_ = false;                 ///< it only chooses, for prepare()
    std::vector<std::string> names_;        ///< of existing migrations
    std::vector<std::string> new_names_;    ///< that --create has checked
    std::vector<std::string> new_tenants_;  ///< that --create gives a migration
    std::vector<std::string> repurposed_;   ///< whose purpose differs from --purpose
    std::set<std::string> without_tenants_;
    std::map<std::string, std::string> standbys_;  ///< with their phases before the rollout
    json::value plan_;                             ///< the rollout as it was created, with its waves
    json::value rollout_;                          ///< as it was seen last
};

}  // namespace

Exit run_rollout(Session& session) {
    return RolloutRun(session).go();
}

}  // namespace penumbra::cli
