#include "admin/handlers/route_table.h"

#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/tests/support/contract.h"

namespace penumbra::admin {
namespace {

TEST(Routes, AreThoseOfTheOpenApiDocument) {
    std::set<std::string> known, documented;
    for (const auto& route : routes()) known.insert(fmt::format("{} {}", route.method, route.path));
    const testing::Contract contract;
    for (const auto& path : contract.document().at("paths").as_object()) {
        for (const auto& operation : path.value().as_object()) {
            if (operation.key() == "parameters") continue;
            std::string method(operation.key());
            for (auto& c : method) c = static_cast<char>(std::toupper(c));
            documented.insert(method + " " + std::string(path.key()));
        }
    }
    EXPECT_EQ(documented, known);
}

TEST(Routes, AreFoundByMethodAndSegments) {
    const auto path_of = [](std::string_view method, const std::vector<std::string>& path) {
        const auto* route = find_route(method, path);
        return route ? std::string(route->path) : "none";
    };
    EXPECT_EQ(path_of("GET", {"v1", "migrations"}), "/v1/migrations");
    EXPECT_EQ(path_of("GET", {"v1", "migrations", "a/b"}), "/v1/migrations/{migration}");
    EXPECT_EQ(path_of("POST", {"v1", "migrations", "acme", "set-aside", "drop"}),
              "/v1/migrations/{migration}/set-aside/drop");
    EXPECT_EQ(path_of("PUT", {"v1", "migrations"}), "none");
    EXPECT_EQ(methods_of({"v1", "migrations"}), "GET, POST");
    EXPECT_EQ(methods_of({"v1", "nothing"}), "");
    EXPECT_EQ(path_of("GET", {}), "none");
    EXPECT_EQ(path_of("GET", {"v1"}), "none");
    EXPECT_EQ(path_of("GET", {"v1", "status", "x"}), "none");
}

}  // namespace
}  // namespace penumbra::admin
