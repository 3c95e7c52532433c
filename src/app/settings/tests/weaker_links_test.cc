#include "app/settings/weaker_links.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "app/settings/combinations.h"

namespace penumbra::app {
namespace {

/// Each weaker link, and the settings that it lacks.
std::vector<std::string> links_of(const std::string& text) {
    Settings settings;
    EXPECT_TRUE(settings.registry.read_yaml(text, "links.yaml"));
    std::vector<std::string> links;
    for (const auto& link : weaker_links(settings))
        links.push_back(fmt::format("{} {}", link.name, fmt::join(link.missing, ", ")));
    EXPECT_EQ(check_links(settings).has_value(), links.empty());
    return links;
}

const std::string kFleetSettings = "state: etcd://etcd:2379/shop\nfleet-address: 10.0.0.1\nadmin: 0.0.0.0:8080\n";
const std::string kEncryptedLinks =
    "listen-tls: {cert: c, key: k}\nadmin-tls: {cert: c, key: k}\ntarget-tls.ca: a\nproxies-tls.ca: a\n"
    "state-tls.ca: a\n";

TEST(WeakerLinks, ASourceInClearRequiresNothing) {
    EXPECT_THAT(links_of(kFleetSettings + "target: [bundle:astra.zip]"), testing::IsEmpty());
}

TEST(WeakerLinks, EveryWayToTurnOnTlsCounts) {
    for (const std::string on : {"enabled: true", "ca: a", "verify: none", "server-name: n"}) {
        EXPECT_THAT(links_of("source-tls." + on),
                    testing::ElementsAre("applications listen-tls.cert: FILE, listen-tls.key: FILE",
                                         "target target-tls.ca: FILE"));
    }
}

TEST(WeakerLinks, AFleetHasMoreLinks) {
    const auto fleet = kFleetSettings + "source-tls.ca: a\n";
    EXPECT_THAT(links_of(fleet + "accept-weaker-links: [applications, target]"),
                testing::ElementsAre("proxies proxies-tls.ca: FILE, listen-tls.cert: FILE, listen-tls.key: FILE",
                                     "etcd state-tls.ca: FILE", "admin admin-tls.cert: FILE, admin-tls.key: FILE"));
    EXPECT_THAT(links_of(fleet + kEncryptedLinks), testing::IsEmpty());
}

TEST(WeakerLinks, ACertificateOrABundleRequiresCertificates) {
    for (const auto* const source : {"source-tls: {cert: c, key: k}", "source: [bundle:astra.zip]"}) {
        EXPECT_THAT(
            links_of(fmt::format("{}{}listen-tls.client-auth: optional\n{}", kFleetSettings, kEncryptedLinks, source)),
            testing::ElementsAre("applications listen-tls.client-ca: FILE, listen-tls.client-auth: required",
                                 "target target-tls.cert: FILE, target-tls.key: FILE",
                                 "proxies proxies-tls.cert: FILE, proxies-tls.key: FILE",
                                 "etcd state-tls.cert: FILE, state-tls.key: FILE"));
    }
    EXPECT_THAT(links_of("source: [bundle:a.zip]\ntarget: [bundle:b.zip]\n"
                         "listen-tls: {cert: c, key: k, client-ca: a, client-auth: required}"),
                testing::IsEmpty());
}

TEST(WeakerLinks, VerificationAndTheVersionCount) {
    const std::string target = "accept-weaker-links: applications\ntarget-tls.verify: none\n";
    EXPECT_THAT(links_of(target + "source-tls.verify: ca"), testing::ElementsAre("target target-tls.verify: full"));
    EXPECT_THAT(links_of(target + "source-tls.verify: none"), testing::IsEmpty());
    EXPECT_THAT(links_of(target + "source-tls: {verify: none, minimum: 1.3}"),
                testing::ElementsAre("target target-tls.minimum: 1.3"));
}

TEST(WeakerLinks, AnUnknownNameIsRefused) {
    Settings settings;
    settings.accept_weaker_links.set({"listen"});
    EXPECT_THAT(check_links(settings).error().what, testing::HasSubstr("no link 'listen'; choose from applications"));
}

TEST(WeakerLinks, ProxiesVerifyEachOtherAlsoOutsideAFleet) {
    Settings settings;
    ASSERT_TRUE(settings.registry.read_yaml("proxies: [10.0.0.1, 10.0.0.2]\nlisten-tls.cert: c", "links.yaml"));
    EXPECT_THAT(check_combinations(settings).error().what, testing::HasSubstr("--proxies-tls.ca is missing"));
    settings.proxies_tls.ca.set("a");
    EXPECT_TRUE(check_combinations(settings));
}

}  // namespace
}  // namespace penumbra::app
