// Serves a simulated cluster on real sockets, for tests that compare it with Cassandra.

#include <cstdio>
#include <span>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "cql/protocol/md5.h"
#include "sim/cluster/cluster.h"

namespace {

using namespace penumbra;

constexpr std::string_view kUsage = "usage: sim_cluster [--passwords] NAME 4.1|5.0 ADDRESS[:PORT]...";

Result<sim::ClusterOptions> read_options(std::span<char*> arguments) {
    sim::ClusterOptions options;
    options.has_passwords = !arguments.empty() && std::string_view(arguments[0]) == "--passwords";
    if (options.has_passwords) arguments = arguments.subspan(1);
    if (arguments.size() < 3) return fail(Errc::invalid_argument, "too few arguments");
    const std::string_view release = arguments[1];
    if (release != "4.1" && release != "5.0") return fail(Errc::invalid_argument, "unknown release");
    options.name = arguments[0];
    options.release = release == "4.1" ? sim::Release::v4_1 : sim::Release::v5_0;
    // Penumbra refuses two clusters with the same host ids.
    options.seed = load_be<std::uint64_t>(cql::md5({options.name}).data());
    for (const auto* address : arguments.subspan(2)) {
        TRY(options.nodes.emplace_back(), Endpoint::parse(address, 9042));
    }
    return options;
}

}  // namespace

int main(int argc, char** argv) {
    auto options = read_options(std::span(argv, static_cast<std::size_t>(argc)).subspan(1));
    if (!options) {
        fmt::print(stderr, "sim_cluster: {}\n{}\n", options.error().what, kUsage);
        return 2;
    }
    return sim::Cluster(*std::move(options)).serve_all();
}
