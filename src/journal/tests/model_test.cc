// Random operations on a journal with a tiny window, compared with a map after each step.

#include <map>
#include <random>

#include <fmt/format.h>

#include "journal/tests/fixture.h"

namespace penumbra::journal {
namespace {

class ModelTest : public JournalFixture, public ::testing::WithParamInterface<int> {
  protected:
    /// A restart may offer a settled entry again, but never an ended one.
    enum class Is { under_way, released, rejected, settled, ended };
    struct Known {
        EntryInfo info;
        std::string payload;
        Is state = Is::under_way;
    };
    static constexpr std::uint32_t kScopes = 3;

    void SetUp() override {
        options.window = 1 + any(4);
        options.checkpoint_interval = Millis(GetParam() % 2 == 0 ? 0 : 3000);
        options.resident_tags = 4;
        options.tags_of = [](BytesView payload) { return static_cast<Tags>(payload[0] - '0'); };
        open();
    }
    std::size_t any(std::size_t count) { return random_() % count; }

    void add() {
        const auto tags = std::array<Tags, 8>{0, 0, 0, 0, 1, 2, 3, 4}[any(8)];
        const auto payload = fmt::format("{} {} {}", tags, known_.size(), std::string(any(150), '.'));
        const auto scope = static_cast<std::uint32_t>(any(kScopes));
        const auto id = append(payload, scope);
        known_[id] = {{.id = id, .stream = 1, .scope = scope, .tags = tags}, payload};
        if (any(4) != 0) release(known_[id]);
    }
    void release(Known& entry) {
        EXPECT_TRUE(journal->release(entry.info.id));
        entry.state = Is::released;
    }

    void change(Known& entry) {
        const auto id = entry.info.id;
        if (entry.state == Is::under_way) return release(entry);
        if (entry.state == Is::rejected) {
            if (any(4) != 0) return;
            entry.state = any(2) ? Is::released : Is::ended;
            EXPECT_TRUE(entry.state == Is::ended ? journal->drop_set_aside(id) : journal->retry_set_aside(id));
        } else if (any(10) == 0) {
            journal->discard(entry.info);
            entry.state = Is::ended;
        } else if (journal->is_owed(id)) {
            EXPECT_EQ(text_of(journal->read(id).value()), entry.payload);
            entry.state = any(6) == 0 ? Is::rejected : Is::settled;
            entry.state == Is::rejected ? journal->set_aside(id, "no") : journal->settle(id);
        }
    }

    void change_scope(std::uint32_t scope) {
        const auto choice = any(6);
        if (choice == 0) journal->forget_scope(scope);
        if (choice == 1) journal->retry_set_aside(scope);
        if (choice > 1) journal->seal(1, scope);
        bool is_sealed = choice > 1;
        for (auto& [id, entry] : known_) {
            if (entry.info.scope != scope) continue;
            is_sealed &= entry.state >= Is::settled && id < journal->first_waiting(1, scope);
            if (choice == 0 || is_sealed) entry.state = Is::ended;
            if (choice == 1 && entry.state == Is::rejected) entry.state = Is::released;
        }
    }

    void reopen() {
        flush();
        any(3) == 0 ? close() : crash(Loses::some, random_());
        if (any(3) == 0) disk->erase(std::string(kStream1) + "/checkpoint");
        options.window = 1 + any(4);
        open();
        for (auto& [id, entry] : known_) {
            if (entry.state == Is::under_way) entry.state = Is::released;
        }
        for (const auto& [info, payload] : scan_all()) {
            if (known_.at(info.id).state == Is::settled) known_.at(info.id).state = Is::released;
        }
    }

    void compare() {
        std::map<EntryId, std::string> released, scanned;
        std::array<Owed, kScopes> expected;
        for (const auto& [id, entry] : known_) {
            if (entry.state >= Is::settled) continue;
            auto& sum = expected[entry.info.scope];
            ++sum.entries;
            sum.set_aside += entry.state == Is::rejected;
            for (std::size_t bit = 0; bit < kTagBits; ++bit) sum.by_tag[bit] += (entry.info.tags >> bit) & 1U;
            if (entry.state == Is::released) released[id] = entry.payload;
            if (entry.state == Is::rejected) continue;
            ASSERT_LE(journal->first_waiting(1, entry.info.scope), id);
        }
        for (const auto& [info, payload] : scan_all()) scanned[info.id] = text_of(payload);
        for (const auto& [id, entry] : known_) {
            ASSERT_EQ(scanned.contains(id), released.contains(id))
                << "entry " << id.value() << " in state " << static_cast<int>(entry.state);
        }
        ASSERT_EQ(scanned, released);
        for (std::uint32_t scope = 0; scope < kScopes; ++scope) {
            const auto counted = journal->owed_of(1, scope);
            ASSERT_EQ(counted.entries, expected[scope].entries);
            ASSERT_EQ(counted.on_disk, expected[scope].entries);
            ASSERT_EQ(counted.set_aside, expected[scope].set_aside);
            ASSERT_EQ(counted.by_tag, expected[scope].by_tag);
        }
    }

    void step() {
        const auto choice = any(100);
        if (choice < 50) {
            add();
        } else if (choice < 72) {
            for (auto& [id, entry] : known_) {
                if (entry.state < Is::settled && any(4) == 0) change(entry);
            }
        } else if (choice < 88) {
            if (journal->can_load(1)) {
                EXPECT_TRUE(journal->load(1));
            }
        } else if (choice < 93) {
            change_scope(static_cast<std::uint32_t>(any(kScopes)));
        } else if (choice < 97) {
            clock.advance(Seconds(1));
        } else {
            reopen();
        }
    }

    std::mt19937_64 random_{static_cast<std::uint64_t>(GetParam())};
    std::map<EntryId, Known> known_;
};

TEST_P(ModelTest, TheJournalAgreesWithAMap) {
    for (int number = 0; number < 600; ++number) {
        step();
        ASSERT_NO_FATAL_FAILURE(compare()) << "step " << number;
    }
    for (auto& [id, entry] : known_) {
        if (entry.state == Is::under_way) release(entry);
    }
    for (std::uint32_t scope = 0; scope < kScopes; ++scope) journal->retry_set_aside(scope);
    drain();
    EXPECT_EQ(journal->owed_entries(), 0u);
    close();
    EXPECT_EQ(disk->names(kStream1).size(), 1u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ModelTest, ::testing::Range(0, 20));

}  // namespace
}  // namespace penumbra::journal
