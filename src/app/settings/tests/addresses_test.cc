#include "app/settings/addresses.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace penumbra::app {
namespace {

using testing::HasSubstr;

Result<std::vector<Endpoint>> look_up(const HostPort& name) {
    if (name.host == "new.shop") return fail(Errc::unavailable, "cannot resolve 'new.shop'");
    const auto last = name.host == "one.shop" ? "1" : "2";
    return std::vector{Endpoint::parse(fmt::format("10.0.1.{}", last), name.port).value(),
                       Endpoint::parse(fmt::format("10.0.0.{}", last), name.port).value()};
}

Result<proxy::ProxyRingPtr> ring(const std::string& advertise, const std::string& proxies) {
    Settings settings;
    std::vector<std::string> flags{"--source=10.1.0.1", "--target=10.2.0.1", "--listen=0.0.0.0:9042",
                                   "--state=/var/lib/penumbra", "--advertise=" + advertise};
    if (!proxies.empty()) flags.push_back("--proxies=" + proxies);
    EXPECT_TRUE(settings.registry.load(flags));
    return proxy_ring(settings, Endpoint::parse(settings.listen(), 9042).value(), look_up);
}

TEST(ProxyRingOfSettings, TellsDriversTheAddressesOfNames) {
    const auto found = ring("two.shop", "one.shop:9042;rack=a,two.shop;rack=b").value();
    ASSERT_EQ(found->nodes().size(), 2U);
    EXPECT_EQ(to_string(found->self().address), "10.0.0.2:9042");
    EXPECT_EQ(found->self().rack, "b");
    EXPECT_FALSE(found->lists_us_first());
    EXPECT_TRUE(ring("one.shop", "one.shop,two.shop").value()->lists_us_first());
    EXPECT_TRUE(ring("one.shop", "").value()->lists_us_first());
}

TEST(ProxyRingOfSettings, TellsASlipFromANameThatIsNotKnownYet) {
    EXPECT_EQ(ring("new.shop", "").error().code, Errc::unavailable);
    EXPECT_EQ(ring("one.shop", "one.shop,new.shop").error().code, Errc::unavailable);
    const auto slip = ring("10.0.0", "");
    EXPECT_EQ(slip.error().code, Errc::invalid_argument);
    EXPECT_THAT(slip.error().what, HasSubstr("not an IP address"));
}

}  // namespace
}  // namespace penumbra::app
