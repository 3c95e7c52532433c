// Objects of several conversions stand beside each other: none takes another's name.

#include "kube/manifests/results.h"

#include <gmock/gmock.h>

#include "kube/convert/scylla_objects.h"

namespace penumbra::kube {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

/// What a conversion makes of the cluster `name`: the objects that matter for names.
Conversion conversion_of(const std::string& name, const std::string& name_space, Cloud cloud = Cloud::aws) {
    const ClusterId id{name, name_space};
    Conversion out;
    out.objects.push_back(make_namespace(id));
    out.objects.push_back(make_node_config(id, cloud));
    out.objects.push_back(make_object("scylla.scylladb.com/v1", "ScyllaCluster", name, name_space));
    out.report.add({Verdict::added, {}, {}, {}, "NodeConfig spec", name + "-nodes", "made"});
    return out;
}

Node config_map(const std::string& name_space, const std::string& value) {
    Node map = make_object("v1", "ConfigMap", "ca", name_space);
    map["data"].set("ca.crt", Node::string(value));
    return map;
}

std::vector<std::string> names(const Results& results, std::string_view kind) {
    std::vector<std::string> out;
    for (const auto& object : results.objects()) {
        if (object.find("kind")->text == kind) out.push_back(object.at("metadata.name")->text);
    }
    return out;
}

TEST(Results, WhatServesAllStandsOnce) {
    Results results;
    auto first = conversion_of("shop", "db"), second = conversion_of("media", "db");
    results.add(first);
    results.add(second);
    EXPECT_THAT(names(results, "Namespace"), ElementsAre("db"));
    EXPECT_THAT(names(results, "NodeConfig"), ElementsAre("shop-nodes"));
    EXPECT_THAT(names(results, "ScyllaCluster"), ElementsAre("shop", "media"));
    EXPECT_EQ(second.report.entries().front().now, "shop-nodes");
}

TEST(Results, ATakenNameIsToldWithAFreeOne) {
    Results results;
    const std::string cut(20, 'a');
    for (const auto& name : {std::string("shop"), std::string("shop-2"), cut}) {
        auto conversion = conversion_of(name, "db");
        EXPECT_FALSE(results.clash_of(conversion)) << name;
        results.add(conversion);
    }
    EXPECT_FALSE(results.clash_of(conversion_of("shop", "other")));
    const auto clash = results.clash_of(conversion_of("shop", "db"));
    ASSERT_TRUE(clash);
    EXPECT_EQ(clash->taken, "shop");
    EXPECT_EQ(clash->free, "shop-3");
    EXPECT_EQ(results.clash_of(conversion_of(cut, "db"))->free, std::string(18, 'a') + "-2");
}

TEST(Results, NodeConfigsOfTwoCloudsHaveTwoNames) {
    Results results;
    auto first = conversion_of("shop", "a"), second = conversion_of("shop", "b", Cloud::gcp);
    results.add(first);
    results.add(second);
    EXPECT_THAT(names(results, "NodeConfig"), ElementsAre("shop-nodes", "shop-nodes-2"));
    EXPECT_EQ(second.report.entries().back().now, "shop-nodes-2");
}

TEST(Results, OtherContentUnderATakenNameNeedsADecision) {
    Results results;
    for (const auto* value : {"one", "one", "two"}) {
        Conversion conversion;
        conversion.objects.push_back(config_map("db", value));
        results.add(conversion);
        EXPECT_EQ(conversion.report.count(Verdict::decision), std::string_view(value) == "two" ? 1u : 0u);
        EXPECT_THAT(conversion.objects, IsEmpty());
    }
    EXPECT_THAT(names(results, "ConfigMap"), ElementsAre("ca"));
}

}  // namespace
}  // namespace penumbra::kube
