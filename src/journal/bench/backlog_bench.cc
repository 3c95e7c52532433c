// Memory and restart time with a backlog: journal_backlog_bench DIRECTORY fill ENTRIES SCOPES | open | drain
// Each verb exits without closing the journal, as after kill -9. The caller removes DIRECTORY.

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <sys/resource.h>

#include "journal/journal.h"

namespace penumbra::journal {
namespace {

template <class T>
void exit_on_error(const Result<T>& result) {
    if (result) return;
    fmt::print(stderr, "{}\n", result.error().what);
    std::_Exit(1);
}

struct Filler {
    void next() {
        if (started == entries) return;
        journal.append(1, static_cast<std::uint32_t>(started++ % scopes), payload, [this](Result<EntryId> id) {
            exit_on_error(id);
            journal.release(id.value());
            ++done;
            next();
        });
    }

    Journal& journal;
    std::uint64_t entries = 0;
    std::uint64_t scopes = 1;
    const Bytes payload = Bytes(152, 'p');
    std::uint64_t started = 0;
    std::uint64_t done = 0;
};

void fill(Journal& journal, std::uint64_t entries, std::uint64_t scopes) {
    Shard shard("bench");
    Filler filler{journal, entries, scopes};
    shard.post([&] {
        for (int i = 0; i < 8192; ++i) filler.next();
    });
    shard.run([&] { return filler.done == entries; });
}

void drain(Journal& journal) {
    for (std::uint64_t position = 0; journal.owed_entries() > 0;) {
        while (journal.can_load(1)) exit_on_error(journal.load(1));
        const auto offered = journal.offered_since(1, position);
        position = offered.position;
        for (const auto& entry : offered.entries) journal.settle(entry.id);
    }
}

void report(const char* what, const Journal& journal, SteadyTime began) {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    fmt::print("{}: {:.2f} s, {} pending, {} in memory, {} MB on disk, peak RSS {} MB\n", what,
               std::chrono::duration<double>(Clock::system().now() - began).count(), journal.owed_entries(),
               journal.resident_entries(), journal.bytes_on_disk() >> 20, usage.ru_maxrss >> 10);
    std::fflush(stdout);
}

}  // namespace
}  // namespace penumbra::journal

int main(int argc, char** argv) {
    using namespace penumbra;
    const std::vector<std::string> args(argv + 1, argv + argc);
    if (args.size() < 2 || (args[1] == "fill" && args.size() != 4)) {
        fmt::print(stderr, "usage: journal_backlog_bench DIRECTORY fill ENTRIES SCOPES | open | drain\n");
        return 2;
    }
    const auto began = Clock::system().now();
    const auto opened = journal::Journal::open({.directory = args[0], .window = 65536}, Clock::system());
    journal::exit_on_error(opened);
    if (args[1] == "fill") journal::fill(**opened, std::stoull(args[2]), std::stoull(args[3]));
    if (args[1] == "drain") journal::drain(**opened);
    journal::report(args[1].c_str(), **opened, began);
    std::_Exit(0);
}
