#include "cli/commands/for_each.h"

#include <algorithm>
#include <array>
#include <map>
#include <ostream>
#include <set>
#include <sstream>

#include <boost/algorithm/string/erase.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/waves.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

bool is_already_there(const Command& command, std::string_view phase) {
    if (command.verb == Verb::switch_) return phase == command.to;
    if (command.verb == Verb::reverse) return primary_of(phase) == "source";
    if (command.verb == Verb::complete) return phase == "target_only";
    return command.verb == Verb::cancel && phase == "source_only";
}

bool is_export(Verb verb) {
    return verb == Verb::undo_export || verb == Verb::set_aside_export;
}

bool only_reads(const VerbRow& row) {
    return row.topic == Topic::inspect || is_export(row.verb) || std::string_view(row.words).ends_with(" list");
}

/// Whether the output of a success holds nothing that the operator has to read.
bool has_plain_success(const Command& command) {
    constexpr std::array kPlain{Verb::copy, Verb::verify, Verb::cleanup, Verb::migration_edit, Verb::migration_delete};
    return !command.dry_run && !command.repair && std::ranges::count(kPlain, command.verb) > 0;
}

class ForEach {
  public:
    ForEach(Session& session, const VerbRow& row) : session_(session), row_(row) { unattended_.input = nullptr; }

    Exit go() {
        if (const auto end = select()) return *end;
        if (const auto end = command_.dry_run || names_.empty() ? std::nullopt : confirm()) return *end;
        auto end = Exit::done;
        for (const auto& name : names_) {
            // Without a server, each further migration would only wait for the same timeout.
            const auto exit = end == Exit::unreachable ? end : run_and_print(name);
            if (exit != Exit::done) left_.push_back(name);
            end = std::max(end, exit);
        }
        summarize();
        return end;
    }

  private:
    bool is_json() const { return command_.format == Format::json; }
    bool is_summary() const {
        constexpr std::size_t kAlwaysShown = 12;
        return names_.size() > kAlwaysShown && !command_.verbose && !is_json();
    }

    std::optional<Exit> select() {
        REPLY_OR_EXIT(const auto listed, session_.ask({Method::get, "/v1/migrations"}));
        const auto chosen = choose(list(listed.document, "migrations"), command_.names);
        if (!chosen.unknown.empty()) {
            return session_.refuse("not_found",
                                   fmt::format("no migration has the name or tenant {}; nothing was changed",
                                               printable(fmt::to_string(fmt::join(chosen.unknown, ", ")))),
                                   "");
        }
        for (const auto& one : chosen.migrations) {
            if (is_already_there(command_, text(one, "phase"))) continue;
            const auto& name = names_.emplace_back(text(one, "name"));
            auto& situation = situations_[name].emplace_object()[name].emplace_object();
            situation["phase"] = text(one, "phase");
            if (command_.verb == Verb::set_aside_drop && command_.entries.empty())
                situation["writes"] = count(one, "set_aside");
        }
        skipped_ = chosen.migrations.size() - names_.size();
        return std::nullopt;
    }

    std::optional<Exit> confirm() {
        const bool deletes = command_.verb == Verb::cleanup || command_.verb == Verb::set_aside_drop;
        const bool completes = command_.verb == Verb::complete || command_.to == "target_only";
        const bool asks = command_.confirm.empty() && session_.is_attended();
        if (!deletes && !(completes && asks)) return std::nullopt;
        auto& err = session_.err();
        const auto number = std::to_string(names_.size());
        auto typed = command_.confirm;
        has_asked_ = asks;
        if (asks) {
            for (const auto& name : names_) {
                if (!deletes && !command_.force) {
                    err << name << '\n';
                    continue;
                }
                auto looking = command_for(name);
                looking.dry_run = true;
                looking.format = Format::table;
                // A refusal is shown here, and counts when the command itself is refused.
                if (const auto exit = run(std::move(looking), err, err); exit == Exit::unreachable) return exit;
            }
            typed = session_.prompt(
                fmt::format("{}. Type the number of these migrations ({}) to continue: ",
                            deletes ? "This cannot be undone" : "There is no way back from target_only", number));
        }
        if (typed == number) return std::nullopt;
        return session_.refuse(
            "invalid_argument", fmt::format("'{}' is not {}; nothing was changed", printable(typed), number),
            asks ? ""
                 : fmt::format("Check the migrations with --dry-run, then give their number: --confirm {}.", number));
    }

    Command command_for(const std::string& name) const {
        auto one = command_;
        one.name = name;
        if (one.verb == Verb::cleanup || one.verb == Verb::set_aside_drop) one.confirm = name;
        one.names.clear();
        one.tenants_file.reset();
        one.all &= takes_entries(one.verb);
        one.runs_for_each = false;
        one.is_brief = !one.verbose;
        return one;
    }

    Exit run(Command one, std::ostream& out, std::ostream& err) {
        auto& shown = situations_[one.name];
        Session own(std::move(one), session_.client().address(), unattended_, out, err);
        if (has_asked_) own.expect(shown);
        const auto exit = row_.run(own);
        if (has_asked_) shown = own.expectation();
        return exit;
    }

    Exit run_and_print(const std::string& name) {
        std::ostringstream output;
        std::ostringstream errors;
        // A job prints its progress while it runs.
        const bool groups_errors = is_summary() && changes_phase(command_.verb);
        const auto exit = run(command_for(name), output, groups_errors ? errors : session_.err());
        const bool is_new = said_.insert(boost::erase_all_copy(errors.str(), name)).second;
        if (is_new) session_.err() << errors.view();
        if (!is_new && !errors.view().empty()) ++repeats_;
        if (output.view().empty() || (exit == Exit::done && is_summary() && has_plain_success(command_))) return exit;
        has_output_ = true;
        if (is_json()) {
            auto document = boost::json::parse(output.str());
            if (!changes_phase(command_.verb))
                document = boost::json::object{{"migration", name}, {"result", document}};
            documents_.push_back(std::move(document));
            return exit;
        }
        // The lines of these topics do not name their migration.
        if (row_.topic == Topic::undo || row_.topic == Topic::rejected || row_.topic == Topic::outage)
            session_.out() << (is_export(command_.verb) ? "-- " : "") << name << ":\n";
        session_.out() << output.view() << (row_.topic == Topic::inspect ? "\n" : "") << std::flush;
        return exit;
    }

    void summarize() {
        if (is_json()) {
            session_.out() << boost::json::object{{"dry_run", command_.dry_run},
                                                  {"there_before", skipped_},
                                                  {changes_phase(command_.verb) ? "changes" : "results", documents_},
                                                  {"not_done", boost::json::array(left_.begin(), left_.end())}}
                           << '\n';
        } else if (!only_reads(row_)) {
            const auto* outcome = changes_phase(command_.verb) ? (command_.dry_run ? "would change" : "changed")
                                                               : (command_.dry_run ? "would be accepted" : "done");
            session_.out() << fmt::format("{} of {} {}{}.\n", grouped(names_.size() - left_.size()),
                                          counted(names_.size(), "migration"), outcome,
                                          skipped_ > 0 ? fmt::format("; {} needed no change", grouped(skipped_)) : "");
        } else if (!has_output_ && left_.empty() && !is_export(command_.verb)) {
            session_.out() << fmt::format("There is nothing to list for {}.\n", counted(names_.size(), "migration"));
        }
        if (repeats_ > 0)
            session_.err() << fmt::format("The same applies to {} more; --verbose prints each.\n", grouped(repeats_));
        if (!left_.empty()) session_.err() << fmt::format("Not done: {}\n", fmt::join(left_, ", "));
    }

    Session& session_;
    const VerbRow& row_;
    const Command& command_ = session_.command();
    Surroundings unattended_ = session_.around();
    std::vector<std::string> names_;  ///< without those that are skipped
    /// What the question has shown of each migration. A dry run adds to it.
    std::map<std::string, boost::json::value> situations_;
    bool has_asked_ = false;
    std::size_t skipped_ = 0;
    std::vector<std::string> left_;
    std::set<std::string> said_;  ///< errors, without the name of their migration
    std::size_t repeats_ = 0;
    boost::json::array documents_;
    bool has_output_ = false;
};

}  // namespace

Exit run_for_each(Session& session, const VerbRow& row) {
    return ForEach(session, row).go();
}

}  // namespace penumbra::cli
