// Many migrations, some at a time: `penumbra run --wave 5 --soak 1h`.
#include <algorithm>
#include <ctime>
#include <future>
#include <mutex>
#include <ostream>
#include <set>
#include <sstream>
#include <streambuf>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/session.h"
#include "cli/commands/soak.h"
#include "cli/commands/waves.h"
#include "cli/render/health.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr std::size_t kUsualWave = 5;
constexpr Nanos kNoProgress = std::chrono::hours(24 * 365);

/// "a, b, c and 4 more"
std::string some_of(const std::vector<std::string>& names) {
    constexpr std::size_t kShown = 8;
    const std::vector<std::string> shown(names.begin(),
                                         names.begin() + static_cast<std::ptrdiff_t>(std::min(kShown, names.size())));
    const auto all = fmt::format("{}", fmt::join(shown, ", "));
    return names.size() > kShown ? fmt::format("{} and {} more", all, names.size() - kShown) : all;
}

std::string first_line(const std::string& text) {
    constexpr std::string_view kProgram = "penumbra: ";
    const auto from = text.starts_with(kProgram) ? kProgram.size() : 0;
    return text.substr(from, text.find('\n') - from);
}

/// Whole lines for a stream that several threads write to.
class Lines final : public std::streambuf {
  public:
    Lines(std::ostream& out, std::mutex& mutex) : out_(out), mutex_(mutex) {}

  private:
    int overflow(int next) override {
        if (next == traits_type::eof()) return traits_type::not_eof(next);
        line_ += static_cast<char>(next);
        if (next == '\n') {
            const std::lock_guard lock(mutex_);
            out_ << line_ << std::flush;
            line_.clear();
        }
        return next;
    }
    std::ostream& out_;
    std::mutex& mutex_;
    std::string line_;
};

/// How one migration of a wave ended.
struct Ended {
    std::string name;
    Exit exit = Exit::done;
    std::string said;  ///< on standard error
    std::string warning;
};

}  // namespace

/// One `penumbra run` with many migrations: what it has done so far.
class Session::Run {
  public:
    explicit Run(Session& session) : self_(session), command_(session.command_), around_(session.around_) {}

    Exit go() {
        auto asked = self_.ask({Method::get, "/v1/migrations"});
        if (const auto* end = std::get_if<Exit>(&asked)) return *end;
        auto chosen = choose(list(std::get<Reply>(asked).document, "migrations"), command_.names);
        if (const auto end = make_missing(chosen)) return *end;
        if (chosen.migrations.empty()) {
            return self_.refuse(
                "not_found", "there is no migration yet",
                "`penumbra migration create NAME --tenant T` makes one, and --tenants-file FILE --create "
                "one for each tenant of a file.");
        }
        for (const auto& one : chosen.migrations) {
            if (text(one, "phase") == command_.to) there_.insert(text(one, "name"));
        }
        const double soak = command_.soak ? std::chrono::duration<double>(*command_.soak).count() : 0;
        const auto plan = plan_waves(chosen.migrations, command_.to, command_.wave ? command_.wave : kUsualWave, soak,
                                     std::time(nullptr));
        self_.tell(fmt::format("{} to {} in {}{}{}\n", counted(chosen.migrations.size() - plan.there, "migration"),
                               command_.to, counted(plan.waves.size(), "wave"),
                               soak > 0 ? fmt::format(", each watched for {}", duration(soak)) : "",
                               plan.there ? fmt::format("; {} there already", plan.there) : ""));
        if (command_.dry_run) return show(plan);
        errors_ = ErrorWatch(errors());
        Exit end = Exit::done;
        for (std::size_t i = 0; i < plan.waves.size(); ++i) {
            if (end != Exit::done) {
                left_.insert(left_.end(), plan.waves[i].begin(), plan.waves[i].end());
                continue;
            }
            self_.tell(fmt::format("\nWave {} of {}: {}\n", i + 1, plan.waves.size(), some_of(plan.waves[i])));
            end = wave(plan.waves[i]);
        }
        summary(end, plan.there);
        return end;
    }

  private:
    /// What names no migration: a new one for each tenant, if that was asked for.
    std::optional<Exit> make_missing(Chosen& chosen) {
        if (chosen.unknown.empty()) return std::nullopt;
        const auto is_pattern = [](const std::string& one) { return one.find('*') != std::string::npos; };
        if (!command_.create || std::ranges::any_of(chosen.unknown, is_pattern)) {
            std::vector<std::string> shown;
            shown.reserve(chosen.unknown.size());
            for (const auto& one : chosen.unknown) shown.push_back(printable(one));
            return self_.refuse("not_found", fmt::format("no migration is called, or moves, {}", some_of(shown)),
                                "`penumbra migration list` shows what there is; --create makes one for each tenant.");
        }
        // The server checks every tenant before the first migration is created.
        json::array made;
        if (const auto end = create_each(chosen.unknown, true, made)) return end;
        if (!command_.dry_run) {
            if (const auto end = create_each(chosen.unknown, false, made)) return end;
        }
        chosen.migrations.insert(chosen.migrations.end(), made.begin(), made.end());
        self_.tell(fmt::format("{} {}made\n", counted(made.size(), "migration"), command_.dry_run ? "would be " : ""));
        return std::nullopt;
    }

    std::optional<Exit> create_each(const std::vector<std::string>& tenants, bool dry_run, json::array& made) {
        made.clear();
        for (const auto& tenant : tenants) {
            json::object body{{"name", migration_name_for(tenant)}, {"tenants", json::array{tenant}}};
            if (dry_run) body["dry_run"] = true;
            auto reply = self_.ask({Method::post, "/v1/migrations", std::move(body)});
            if (const auto* end = std::get_if<Exit>(&reply)) return *end;
            const auto& migration = std::get<Reply>(reply).document;
            // A draft lists every table, which is too much to keep for thousands of tenants.
            made.push_back(json::object{{"name", text(migration, "name")}, {"phase", text(migration, "phase")}});
        }
        return std::nullopt;
    }

    Exit show(const Waves& plan) {
        json::array waves;
        for (const auto& names : plan.waves) {
            waves.push_back(json::array(names.begin(), names.end()));
            self_.tell(fmt::format("Wave {} of {}: {}\n", waves.size(), plan.waves.size(), fmt::join(names, ", ")));
        }
        self_.tell("Nothing was changed.\n");
        if (command_.format == Format::json) {
            self_.out_ << json::object{{"until", command_.to},
                                       {"dry_run", true},
                                       {"there_before", plan.there},
                                       {"planned_waves", std::move(waves)}}
                       << '\n';
        }
        return Exit::done;
    }

    /// Each on a thread of its own, as `penumbra run NAME`.
    Exit wave(const std::vector<std::string>& names) {
        auto around = around_;
        around.quiet_time = kNoProgress;  // their bars would draw over one another: see tell_progress()
        around.input = nullptr;
        std::vector<std::future<Ended>> under_way;
        under_way.reserve(names.size());
        for (const auto& name : names) {
            under_way.push_back(std::async(std::launch::async, [this, &around, name] {
                auto command = command_;
                command.name = name;
                command.tenants_file.reset();
                command.format = Format::table;
                std::ostringstream nowhere, said;
                Lines lines(self_.out_, printing_);
                std::ostream out(&lines);
                const bool shown = command_.format == Format::table;
                Session one(std::move(command), self_.client_.address(), around, shown ? out : nowhere, said);
                one.part_of_more_ = true;
                const auto exit = one.run();
                return Ended{name, exit, said.str(), one.warning_};
            }));
        }
        auto end = Exit::done;
        json::array results;
        for (auto& one : under_way) {
            while (one.wait_for(around_.line_interval * 6) != std::future_status::ready) tell_progress(names);
            auto ended = one.get();
            const bool arrived = ended.exit == Exit::done;
            if (arrived) self_.err_ << ended.warning;
            if (!arrived) {
                self_.err_ << ended.said;
                end = std::max(end, ended.exit);
            }
            results.push_back(json::object{{"name", ended.name},
                                           {"arrived", arrived},
                                           {"why", arrived ? json::value() : json::value(first_line(ended.said))}});
        }
        json::object report{{"migrations", std::move(results)}, {"trouble", nullptr}};
        if (end == Exit::done && command_.soak) {
            if (const auto trouble = soak(names, *command_.soak)) {
                report["trouble"] = *trouble;
                self_.err_ << fmt::format("penumbra: stopped while the wave was watched: {}\n{}", *trouble, remedy_);
                end = Exit::refused;
            }
        }
        waves_.push_back(std::move(report));
        return end;
    }

    void tell_progress(const std::vector<std::string>& names) {
        for (const auto& name : names) {
            const auto look = self_.client_.send({Method::get, migration(name)});
            if (!look || look.value().refused()) continue;
            const auto& document = look.value().document;
            if (text(document, "phase") == command_.to) continue;
            const std::lock_guard lock(printing_);
            self_.err_ << fmt::format("{}: {}, {}\n", name, text(document, "phase"), summary_or_next(document))
                       << std::flush;
        }
    }

    /// What went wrong meanwhile, if anything did.
    std::optional<std::string> soak(const std::vector<std::string>& names, Nanos left) {
        const auto& clock = Clock::system();
        // An earlier call was ended while it watched them: the rest is left. Told by two machines' clocks.
        if (std::ranges::all_of(names, [&](const auto& name) { return there_.contains(name); })) {
            double since = 1e9;
            for (const auto& name : names) {
                const auto look = self_.client_.send({Method::get, migration(name)});
                since = look ? std::min(since, seconds_since_switch(look.value().document, std::time(nullptr))) : 0;
            }
            left -= std::chrono::duration_cast<Nanos>(std::chrono::duration<double>(std::max(since, 0.0)));
            left = std::max(left, Nanos(0));
        }
        const auto until = clock.now() + left;
        self_.tell(fmt::format("All are in {}; watching them for {}\n", command_.to,
                               duration(std::chrono::duration<double>(left).count())));
        errors_.begin(errors());
        GateWatch gates(around_.soak_interval, around_.gate_patience);
        auto answered = clock.now();
        for (;;) {
            auto trouble = look_at(names, gates);
            if (trouble) {
                answered = clock.now();
                if (!trouble.value().empty()) return std::move(trouble).value();
            } else if (clock.now() - answered > around_.patience) {
                remedy_ = "Is `penumbra serve` running? Its log tells.\n";
                return fmt::format("{} does not answer: {}", to_string(self_.client_.address()), trouble.error().what);
            }
            const auto now = clock.now();
            if (now >= until) return std::nullopt;
            std::this_thread::sleep_for(std::min<Nanos>(around_.soak_interval, until - now));
        }
    }

    /// Empty: all is well. An error: the server did not answer.
    Result<std::string> look_at(const std::vector<std::string>& names, GateWatch& gates) {
        const bool to_target = command_.to == "target_primary";
        for (const auto& name : names) {
            TRY(const auto look, self_.client_.send({Method::get, migration(name)}));
            if (is_outage(look)) return fail(Errc::unavailable, text(look.document, "error/message"));
            const auto phase = text(look.document, "phase");
            if (phase != command_.to) {
                remedy_ = fmt::format("`penumbra audit {}` shows who changed it and why.\n", name);
                return fmt::format("{} is in {} and no longer in {}", name, phase, command_.to);
            }
            if (const auto rejected = count(look.document, "set_aside"); rejected > 0) {
                remedy_ = fmt::format("`penumbra rejected list {}` shows them.\n", name) + way_back(name);
                return fmt::format("a cluster rejected {} of {}", counted(rejected, "write"), name);
            }
            // The step that an engineer may want next: back where the target answers, otherwise forward.
            Request step{Method::post, migration(name) + (to_target ? "/reverse" : "/switch"), {{"dry_run", true}}};
            if (!to_target) step.body["to"] = text(look.document, "next");
            TRY(const auto change, self_.client_.send(step));
            if (const auto closed = gates.look(name, change.document, Clock::system().now())) {
                remedy_ = fmt::format("`penumbra migration show {}` names the next step.\n", name) + way_back(name);
                return fmt::format("a gate of {} has closed: {}", name, *closed);
            }
        }
        if (const auto seen = errors_.seen(errors(), command_.allowed_errors)) {
            remedy_ =
                "`penumbra top` shows which cluster is in trouble, `penumbra check` which statements one refuses.\n" +
                way_back(names.front());
            return fmt::format("applications got errors: {}", *seen);
        }
        return std::string();
    }

    std::string way_back(const std::string& name) const {
        return command_.to == "target_primary"
                   ? fmt::format("`penumbra reverse {}` lets the source answer again.\n", name)
                   : "";
    }

    ErrorCounts errors() const {
        const auto metrics = self_.client_.fetch("/metrics");
        return metrics ? errors_in(metrics.value()) : ErrorCounts();
    }

    void summary(Exit end, std::size_t there) {
        if (command_.format == Format::json) {
            self_.out_ << json::serialize(json::object{{"until", command_.to},
                                                       {"done", end == Exit::done},
                                                       {"there_before", there},
                                                       {"waves", std::move(waves_)},
                                                       {"not_begun", json::array(left_.begin(), left_.end())}})
                       << std::endl;
        } else if (end == Exit::done) {
            self_.out_ << fmt::format("\nAll are in {}.\n", command_.to) << std::flush;
        }
        if (end == Exit::done) return;
        if (!left_.empty()) self_.err_ << fmt::format("Not begun: {}\n", some_of(left_));
        self_.err_ << "The same command goes on from here.\n";
    }

    static std::string migration(const std::string& name) {
        return fmt::format("/v1/migrations/{}", path_segment(name));
    }

    Session& self_;
    const Command& command_;
    const Surroundings& around_;
    std::mutex printing_;  // guards the session's streams while a wave is under way
    ErrorWatch errors_{{}};
    std::string remedy_;           ///< for the trouble that was found
    std::set<std::string> there_;  ///< were in the phase before this run
    json::array waves_;
    std::vector<std::string> left_;
};

Exit Session::run_waves() {
    return Run(*this).go();
}

}  // namespace penumbra::cli
