#include "sim/scenarios/scenario.h"

#include <cstdio>
#include <cstdlib>
#include <thread>

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sim/application/mutations.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

void succeed(World& world, const Words& words) {
    EXPECT_TRUE(world.command(words).succeeded()) << fmt::format("{}", fmt::join(words, " "));
    world.refresh();
}

void fill(World& world, Partition& partition) {
    Dice dice(elapsed().count());
    for (int row = 0; row < kRows; ++row)
        EXPECT_TRUE(world.session.write(partition, insertion(partition.table(), row, dice), dice));
}

Scenario::Scenario(const Features& features, History& history) : world_(features, dice_, history), checkers_(world_) {
    deployment().start_all();
    EXPECT_TRUE(world_.command({"schema", "copy"}).succeeded());
    if (deployment().is_fleet()) std::this_thread::sleep_for(kFleetStart);
}

void Scenario::play(Words features, const std::function<void(Scenario&)>& story) {
    features.insert(features.end(), {"key_only_tables", "collections", "counters", "statics", "conditions"});
    ASSERT_EQ(std::fflush(nullptr), 0);
    if (const auto child = ::fork(); child != 0) {
        int status = -1;
        ASSERT_EQ(::waitpid(child, &status, 0), child);
        EXPECT_EQ(status, 0) << "the scenario failed, as printed above";
        return;
    }
    // NOLINTNEXTLINE(concurrency-mt-unsafe): the child has one thread
    const SimulationOptions options{.echo_output = std::getenv("PENUMBRA_SIM_LOG") != nullptr};
    History history;
    try {
        simulate(
            1,
            [&] {
                Scenario scenario(Features::parse(features).value(), history);
                story(scenario);
            },
            options);
    } catch (const std::exception& error) {
        ADD_FAILURE() << error.what();
    }
    for (const auto& record : history.records())
        ADD_FAILURE() << record.violation.kind << ": " << record.violation.text;
    if (testing::Test::HasFailure()) fmt::print("{}\n", fmt::join(history.runbook(), "\n"));
    ::_exit(std::fflush(nullptr) != 0 || testing::Test::HasFailure() ? 1 : 0);
}

void Scenario::begin(const std::string& tenant, routing::Phase phase) {
    EXPECT_TRUE(world_.command({"migration", "create", tenant, "--tenant", tenant}).succeeded());
    EXPECT_TRUE(world_.command({"run", tenant, "--until", std::string(to_string(phase))}).succeeded());
    checkers_.check();
}

void Scenario::write(const std::string& tenant) {
    for (int pass = 0; pass < 6; ++pass) {
        for (auto* partition : world_.partitions_of(tenant)) {
            const auto mutation = draw_mutation(partition->table(), world_.features, dice_);
            EXPECT_TRUE(world_.session.write(*partition, mutation, dice_)) << mutation.text;
        }
    }
}

Partition& Scenario::partition(const std::string& tenant, Columns columns) {
    const auto partitions = world_.partitions_of(tenant);
    return **std::ranges::find(partitions, columns, [](const Partition* one) { return one->table().columns; });
}

void Scenario::expect_nothing_lost(const std::string& tenant) {
    for (auto* partition : world_.partitions_of(tenant))
        EXPECT_TRUE(world_.session.read(*partition, dice_)) << partition->name();
    checkers_.check();
    EXPECT_TRUE(world_.is_view_fresh);
    for (const auto* partition : world_.partitions_of(tenant))
        EXPECT_FALSE(world_.ever_excused.contains(partition)) << partition->name();
}

void Scenario::expect_right_or_refused() {
    for (auto* partition : world_.application.tables.partitions()) {
        world_.disturbances.mark();
        world_.session.read(*partition, dice_);
        if (partition->table().has_view) world_.session.read_view(*partition, dice_);
    }
    checkers_.check();
    EXPECT_TRUE(world_.is_view_fresh);
}

void Scenario::change_primary(const std::string& tenant) {
    const bool is_switched = migration(tenant).phase == routing::Phase::target_primary;
    const auto words = is_switched ? Words{"reverse", tenant} : Words{"switch", tenant, "--to", "target_primary"};
    std::string refusal;
    await("the gates open", Seconds(60), [&] {
        const auto result = deployment().run(words, Seconds(40));
        if (std::exchange(refusal, result.errors) != result.errors && !result.succeeded())
            world_.history.note(one_line(refusal));
        return result.succeeded();
    });
    world_.history.note(fmt::format("$ penumbra {}", fmt::join(words, " ")));
}

MigrationView Scenario::migration(const std::string& tenant) {
    if (!world_.refresh()) throw std::runtime_error("the admin API does not answer");
    return *world_.view.find(tenant);
}

boost::json::value Scenario::get(const std::string& path) {
    auto answer = deployment().get(path);
    if (!answer) throw std::runtime_error("no answer to GET " + path);
    return std::move(*answer);
}

std::optional<double> Scenario::metric(const std::string& sample) {
    const auto text = deployment().get_text("/metrics").value_or("");
    const auto at = text.find("\n" + sample + " ");
    if (at == std::string::npos) return std::nullopt;
    return std::stod(text.substr(at + sample.size() + 2, 32));
}

void Scenario::use(const Deployment::Proxy& proxy) {
    const auto number = static_cast<std::size_t>(&proxy - deployment().proxies().data());
    deployment().prefer(number);
    world_.session.use(number);
}

void Scenario::avoid(const Deployment::Proxy& proxy) {
    const auto& proxies = deployment().proxies();
    use(&proxy == &proxies.front() ? proxies.back() : proxies.front());
}

Deployment::Proxy& Scenario::leader() {
    auto& proxies = deployment().proxies();
    const auto leads = [this](const Deployment::Proxy& proxy) { return proxy.host.address() == world_.view.leader; };
    await("a proxy leads", Seconds(15), [&] { return world_.refresh() && std::ranges::any_of(proxies, leads); });
    auto& leader = *std::ranges::find_if(proxies, leads);
    use(leader);
    return leader;
}

void Scenario::set_links(routing::Side side, void (*change)(Host, Host)) {
    world_.disturbances.mark();
    world_.change_links(side, change);
}

void Scenario::await(const std::string& what, Nanos within, const std::function<bool()>& condition) {
    for (const auto end = elapsed() + within; !condition(); std::this_thread::sleep_for(Millis(100))) {
        if (elapsed() > end) throw std::runtime_error(fmt::format("not within {} s: {}", within / Seconds(1), what));
    }
}

}  // namespace penumbra::sim::rounds
