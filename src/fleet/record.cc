#include "fleet/record.h"

#include <algorithm>

namespace penumbra::fleet {

namespace {
constexpr std::size_t kRememberedTerms = 64;
}

const ScopeRecord& Record::scope(ScopeId id) const {
    static const ScopeRecord kUntouched;
    const auto found = scopes.find(id);
    return found == scopes.end() ? kUntouched : found->second;
}

void Record::enter(MemberId member) {
    members.insert(member);
    // It knows its place again: what it acknowledges from now on covers its older requests too.
    removed.erase(member);
}

void Record::remove(MemberId member) {
    members.erase(member);
    removed.insert(member);
}

void Record::forward(ScopeId id) {
    epoch = Epoch(epoch.value() + 1);
    auto there = scope(id);
    there.forwarded = epoch;
    scopes.insert_or_assign(id, there);
}

void Record::release(ScopeId id) {
    const auto found = scopes.find(id);
    if (found != scopes.end() && found->second.phase == Phase::source_only) found->second.forwarded.reset();
}

void Record::move(ScopeId id, Phase to) {
    epoch = Epoch(epoch.value() + 1);
    auto there = scope(id);
    there.phase = to;
    if (!routing::is_shadowed(to)) {
        there.forwarded.reset();
        for (auto& entry : journals) entry.second.scopes.erase(id);
    }
    scopes.insert_or_assign(id, there);
}

void Record::take_over(MemberId by, bool is_orderly, const std::optional<Scopes>& written) {
    using enum FormerJournal::State;
    const auto is_lost = [](const auto& entry) { return entry.second.state == lost; };
    if (leader != kNobody) {
        FormerJournal journal{leader, is_orderly ? orderly : interrupted,
                              written.value_or(Scopes{routing::kDefaultScope})};
        if (!written) {
            for (const auto& [id, there] : scopes) {
                if (routing::is_shadowed(there.phase)) journal.scopes.insert(id);
            }
            // This term may belong to a candidate that withdrew. The leader before it has then gone on writing.
            if (const auto before = journals.find(Term(term.value() - 1)); before != journals.end()) {
                before->second.scopes = journal.scopes;
                before->second.state = std::max(before->second.state, interrupted);
            }
        }
        // A proxy has one journal for all its terms.
        for (const auto& entry : journals) {
            if (entry.second.member == leader && is_lost(entry)) journal.state = lost;
        }
        journals.emplace(term, std::move(journal));
        if (!is_orderly && leader != by) remove(leader);
    }
    const auto unneeded = std::ranges::find_if(
        journals, [&](const auto& entry) { return is_lost(entry) && entry.second.scopes.empty(); });
    if (journals.size() > kRememberedTerms && unneeded != journals.end()) journals.erase(unneeded);
    term = Term(term.value() + 1);
    leader = by;
    announced = Round(0);
    if (by != kNobody) enter(by);
}

void Record::stamp(std::uint64_t number) {
    history.try_emplace(term, number, number).first->second.second = write = number;
    if (history.size() > kRememberedTerms) history.erase(history.begin());
}

bool Record::descends_from(const Record& earlier) const {
    if (generation != earlier.generation) return generation > earlier.generation;
    if (term < earlier.term || epoch < earlier.epoch) return false;
    const auto known = history.find(earlier.term);
    return known == history.end() || (known->second.first <= earlier.write && earlier.write <= known->second.second);
}

bool Record::awaits(ScopeId id, std::optional<MemberId> from) const {
    return std::ranges::any_of(journals, [&](const auto& entry) {
        const auto& journal = entry.second;
        return journal.state != FormerJournal::State::lost && (!from || journal.member == *from) &&
               journal.scopes.contains(id);
    });
}

bool Record::awaits_any() const {
    return std::ranges::any_of(journals,
                               [](const auto& entry) { return entry.second.state != FormerJournal::State::lost; });
}

bool Record::has_same_scopes_as(const Record& before) const {
    std::uint64_t moved = 0;
    for (const auto& [id, there] : scopes) {
        const auto& was = before.scope(id);
        if (there.phase == was.phase && there.forwarded == was.forwarded) continue;
        if (!routing::is_shadowed(was.phase) || (there.forwarded && there.forwarded != was.forwarded)) return false;
        ++moved;
    }
    // Each change has an epoch of its own. Where one is missing, a scope may have gone back, and come again as another.
    return term == before.term && epoch.value() == before.epoch.value() + moved;
}

}  // namespace penumbra::fleet
