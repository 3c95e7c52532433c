#include <atomic>
#include <csignal>
#include <ostream>
#include <sstream>
#include <thread>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/handlers.h"
#include "cli/commands/phase_stepper.h"
#include "cli/environment/rehearsed_tenant.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

// Always the same, so that what a killed rehearsal left is found by the next one.
constexpr const char* kName = "penumbra-rehearsal";
constexpr const char* kKeyspace = "penumbra_rehearsal";
constexpr const char* kTenant = "7e4ea25a-1000-4000-8000-000000000001";
constexpr const char* kUnderWay = "another rehearsal is running, or one was killed";
constexpr const char* kRemoveIt = "`penumbra rehearse --clean` removes what it left.";
constexpr std::uint64_t kMostReplicas = 3;
constexpr std::uint64_t kUsualRate = 500;
constexpr Nanos kUsualDwell = Seconds(2);

double millis(Nanos time) {
    return std::chrono::duration<double, std::milli>(time).count();
}

std::atomic<bool> interrupted{false};
void note_interrupt(int) {
    interrupted = true;
}

bool was_interrupted() {
    return interrupted;
}

/// While it lives Ctrl-C and its like ask us to end, and no longer end us.
class Interrupts {
  public:
    Interrupts() {
        interrupted = false;
        struct sigaction ours{};
        ours.sa_handler = note_interrupt;
        for (std::size_t i = 0; i < std::size(kSignals); ++i) sigaction(kSignals[i], &ours, &before_[i]);
    }
    ~Interrupts() {
        for (std::size_t i = 0; i < std::size(kSignals); ++i) sigaction(kSignals[i], &before_[i], nullptr);
    }
    Interrupts(const Interrupts&) = delete;

  private:
    static constexpr int kSignals[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction before_[std::size(kSignals)];
};

class Rehearsal {
  public:
    explicit Rehearsal(Session& session) : self_(session), command_(session.command()), around_(session.around()) {}

    /// Logs in and reads the system tables. Returns an exit status if that fails.
    std::optional<Exit> connect(const json::value& status) {
        if (!around_.rehearse) return self_.refuse("unsupported", "this program cannot generate load", "");
        tenant_ = around_.rehearse(place(status));
        const auto connected = tenant_->connect();
        if (connected) return std::nullopt;
        return self_.refuse("unavailable", fmt::format("cannot send requests: {}", connected.error().what),
                            "--cql, --user, --password-file and --cql-ca say where applications connect, and how.");
    }

    Exit go() {
        REPLY_OR_EXIT(const auto asked, self_.ask({Method::get, "/v1/status"}));
        if (const auto end = connect(asked.document)) return *end;
        const auto before = self_.client().send({Method::get, path()});
        if (!before) return self_.unreachable(before.error(), Method::get);
        if (command_.clean) return clean();
        if (!before.value().refused()) {
            return self_.refuse("already_exists", kUnderWay, kRemoveIt);
        }
        const Interrupts guard;
        const auto made = tenant_->create();
        if (!made && made.error().code == Errc::already_exists)
            return self_.refuse("already_exists", kUnderWay, kRemoveIt);
        const bool through = made ? perform() : failed("cannot create its tables: " + made.error().what);
        const bool clean = remove_all();
        return report(through && clean);
    }

  private:
    RehearsalPlace place(const json::value& status) const {
        RehearsalPlace place;
        place.cql = command_.cql.empty() ? text(status, "listen") : command_.cql;
        // A proxy that listens everywhere is where its admin address is.
        for (const std::string_view everywhere : {"0.0.0.0:", "[::]:"}) {
            if (place.cql.starts_with(everywhere))
                place.cql = fmt::format("{}:{}", self_.client().address().host, place.cql.substr(everywhere.size()));
        }
        place.user = command_.user;
        place.password = command_.password;
        place.ca = command_.cql_ca;
        place.certificate = command_.cql_cert;
        place.key = command_.cql_key;
        place.keyspace = kKeyspace;
        place.tenant_column = text(status, "tenant_column");
        place.tenant = kTenant;
        place.replication_factor = kMostReplicas;
        for (const auto* cluster : {"clusters/source/nodes", "clusters/target/nodes"})
            place.replication_factor =
                std::min(place.replication_factor, std::max<std::uint64_t>(1, count(status, cluster)));
        place.rate = command_.rate.value_or(kUsualRate);
        return place;
    }

    /// Whether it went all the way; otherwise `why_` says why not.
    bool perform() {
        tenant_->work();
        if (!dwell()) return false;
        const auto migration =
            self_.client().send({Method::post,
                                 "/v1/migrations",
                                 {{"name", kName},
                                  {"tenants", json::array{kTenant}},
                                  {"tables", json::object{{"allow", json::array{fmt::format("{}.*", kKeyspace)}}}}}});
        if (!migration) return failed(migration.error().what);
        if (migration.value().refused()) return failed(text(migration.value().document, "error/message"));
        return forward() && dwell() && compare("target") && back() && dwell() && compare("source");
    }

    bool forward() {
        std::ostringstream said;
        auto session = mover(said);
        PhaseStepper stepper(session, was_interrupted);
        const auto end = stepper.go_forward();
        take_changes(stepper);
        return end == Exit::done || failed(interrupted ? "interrupted" : said.str());
    }

    bool back() {
        std::ostringstream said;
        auto session = mover(said);
        PhaseStepper stepper(session, was_interrupted);
        const auto end = stepper.go_back("rehearsed");
        take_changes(stepper);
        return !end || failed(said.str());
    }

    Session mover(std::ostream& said) {
        auto command = command_;
        command.verb = Verb::run;
        command.name = kName;
        command.to = "target_primary";
        command.rate.reset();  // that of the requests, not of the copy
        return {std::move(command), self_.client().address(), around_,
                command_.format == Format::table ? self_.out() : nowhere_, said};
    }

    void take_changes(const PhaseStepper& from) {
        for (const auto& change : from.changes()) {
            // What waited for it is answered a little later than the order.
            std::this_thread::sleep_for(Millis(50));
            const auto waits = tenant_->waits(change.begun, change.ended);
            rto_ = std::max(rto_, waits.longest);
            changes_.push_back(json::object{{"from", change.from},
                                            {"to", change.to},
                                            {"longest_wait_ms", millis(waits.longest)},
                                            {"requests", waits.requests},
                                            {"errors", waits.errors}});
        }
    }

    /// Some time in a phase, as the applications see it.
    bool dwell() {
        const auto until = Clock::system().now() + command_.dwell.value_or(kUsualDwell);
        while (Clock::system().now() < until && !interrupted) std::this_thread::sleep_for(Millis(10));
        return !interrupted || failed("interrupted");
    }

    /// What the cluster that answers now has of all that was acknowledged.
    bool compare(const char* side) {
        const auto losses = tenant_->compare();
        if (!losses) return failed(fmt::format("cannot read what the {} has: {}", side, losses.error().what));
        const auto& found = losses.value();
        rpo_ += found.missing + found.different;
        compared_[side] = json::object{
            {"acknowledged", found.acknowledged}, {"missing", found.missing}, {"different", found.different}};
        return true;
    }

    bool failed(std::string why) {
        while (!why.empty() && why.back() == '\n') why.pop_back();
        constexpr std::string_view kProgram = "penumbra: ";
        why_ = why.starts_with(kProgram) ? why.substr(kProgram.size()) : why;
        return false;
    }

    /// Migration and tables. What cannot be removed is told.
    bool remove_all() {
        tenant_->rest();
        std::ostringstream said;
        const auto there = self_.client().send({Method::get, path()});
        bool gone = there && there.value().status == 404;
        if (there && !there.value().refused()) {
            auto command = command_;
            command.name = kName;
            command.format = Format::table;
            Session one(std::move(command), self_.client().address(), around_, nowhere_, said);
            if (!PhaseStepper(one).go_back("rehearsed")) {
                const auto deleted = self_.client().send({Method::delete_, path()});
                gone = deleted && !deleted.value().refused();
            }
        }
        if (!gone) left_.push_back(json::string(std::string("the migration ") + kName));
        // Its writes would be owed to a table that is gone.
        const auto dropped = gone ? tenant_->remove() : Status(fail(Errc::conflict, "its migration still exists"));
        if (!dropped)
            left_.push_back(json::string(fmt::format("the keyspace {}: {}", kKeyspace, dropped.error().what)));
        return left_.empty();
    }

    Exit clean() {
        const bool removed = remove_all();
        if (command_.format == Format::json)
            self_.out() << json::serialize(json::object{{"left_behind", left_}}) << std::endl;
        if (removed) self_.tell("Nothing of a rehearsal is left.\n");
        tell_left();
        return removed ? Exit::done : Exit::refused;
    }

    void tell_left() const {
        for (const auto& one : left_) self_.err() << fmt::format("penumbra: not removed: {}\n", text(one, ""));
        if (!left_.empty()) self_.err() << "`penumbra rehearse --clean` tries again.\n";
    }

    Exit report(bool went_through) {
        const auto all = tenant_->waits(SteadyTime::min(), SteadyTime::max());
        const bool quick = !command_.max_wait || rto_ <= *command_.max_wait;
        const bool passed = went_through && rpo_ == 0 && all.errors == 0 && quick;
        if (command_.format == Format::json) {
            self_.out() << json::serialize(json::object{{"passed", passed},
                                                        {"rpo", rpo_},
                                                        {"rto_ms", millis(rto_)},
                                                        {"requests", all.requests},
                                                        {"errors", all.errors},
                                                        {"changes", changes_},
                                                        {"compared", compared_},
                                                        {"left_behind", left_},
                                                        {"why", why_.empty() ? json::value() : json::value(why_)}})
                        << std::endl;
        } else {
            self_.out() << "\n" << table() << std::flush;
        }
        if (!why_.empty()) self_.err() << fmt::format("penumbra: the rehearsal ended early: {}\n", why_);
        if (all.errors > 0)
            self_.err() << fmt::format("penumbra: {} ended as errors\n", counted(all.errors, "request"));
        if (!quick)
            self_.err() << fmt::format("penumbra: a request waited for {:.1f} ms, which is more than --max-wait\n",
                                       millis(rto_));
        tell_left();
        return passed ? Exit::done : Exit::refused;
    }

    std::string table() const {
        Table changes(
            {{"CHANGE"}, {"LONGEST WAIT", Align::right}, {"REQUESTS", Align::right}, {"ERRORS", Align::right}});
        for (const auto& one : changes_) {
            changes.add({fmt::format("{} {} {}", text(one, "from"), self_.glyphs().arrow, text(one, "to")),
                         fmt::format("{:.1f} ms", number(one, "longest_wait_ms")), grouped(count(one, "requests")),
                         grouped(count(one, "errors"))});
        }
        auto out = changes.str();
        for (const auto& [side, found] : compared_) {
            out += fmt::format("{}: {} acknowledged, {} missing, {} different\n", std::string(side),
                               counted(count(found, "acknowledged"), "write"), count(found, "missing"),
                               count(found, "different"));
        }
        // Without a comparison there is nothing to claim.
        const auto rpo = compared_.empty() ? "not measured" : counted(rpo_, "lost write");
        return out + fmt::format("RPO  {}\nRTO  {:.1f} ms\n", rpo, millis(rto_));
    }

    static std::string path() { return fmt::format("/v1/migrations/{}", kName); }

    Session& self_;
    const Command& command_;
    const Surroundings& around_;
    std::ostream nowhere_{nullptr};
    std::unique_ptr<RehearsedTenant> tenant_;
    Nanos rto_{0};
    std::uint64_t rpo_ = 0;
    json::array changes_, left_;
    json::object compared_;
    std::string why_;
};

}  // namespace

Exit run_rehearsal(Session& session) {
    if (session.command().dry_run) {
        if (const auto end = session.command().cql.empty() ? std::nullopt : Rehearsal(session).connect({})) return *end;
        return tell_preview(
            session, true,
            fmt::format("the keyspace penumbra_rehearsal and its migration would be {}removed",
                        session.command().clean ? "" : "created, taken to target_primary and back, and "));
    }
    return Rehearsal(session).go();
}

}  // namespace penumbra::cli
