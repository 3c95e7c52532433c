#include "app/settings/bundle.h"

#include <fstream>

#include <gmock/gmock.h>
#include <minizip/zip.h>
#include <unistd.h>

#include "app/remembered_nodes.h"

namespace penumbra::app {
namespace {

class BundleFile : public testing::Test {
  protected:
    ~BundleFile() override { std::filesystem::remove(file); }

    void pack(const char* name, const std::string& text) const {
        auto* zip = zipOpen64(file.c_str(), APPEND_STATUS_CREATE);
        ASSERT_EQ(zipOpenNewFileInZip(zip, name, nullptr, nullptr, 0, nullptr, 0, nullptr, Z_DEFLATED, 6), ZIP_OK);
        ASSERT_EQ(zipWriteInFileInZip(zip, text.data(), static_cast<unsigned>(text.size())), ZIP_OK);
        ASSERT_EQ(zipClose(zip, nullptr), ZIP_OK);
    }
    std::string service() const {
        const auto found = metadata_service_of(file);
        return found ? to_string(found.value()) : found.error().what;
    }

    const std::filesystem::path file = testing::TempDir() + "bundle-" + std::to_string(::getpid());
};

TEST_F(BundleFile, NamesItsServiceOrItsFault) {
    using testing::HasSubstr;
    EXPECT_THAT(service(), HasSubstr("No such file"));
    std::ofstream(file) << "text";
    EXPECT_THAT(service(), HasSubstr("is not a zip file"));
    pack("cert", "");
    EXPECT_THAT(service(), HasSubstr("has no file config.json"));
    pack("config.json", R"({"port": 29080})");
    EXPECT_THAT(service(), HasSubstr("no valid host and port"));
    pack("config.json", std::string(2 << 20, ' '));
    EXPECT_THAT(service(), HasSubstr("larger than 1 MiB"));
    pack("config.json", R"({"host": "db.example", "port": 29080})");
    EXPECT_EQ(service(), "db.example:29080");
}

TEST_F(BundleFile, ItsNodesAreRememberedWithTheirRoutes) {
    cluster::Topology topology;
    topology.nodes = parse_metadata(R"({"contact_info": {"sni_proxy_address": "gw.example:29042",
        "contact_points": ["00000000-0000-4000-8000-000000000001"]}})")
                         .value();
    const std::vector<HostPort> contacts{{"db.example", 29080}};
    std::ofstream(file) << nodes_text(contacts, topology);
    EXPECT_EQ(remembered_nodes(file, contacts)->nodes.at(0).route,
              (cluster::NodeRoute{{"gw.example", 29042}, "00000000-0000-4000-8000-000000000001"}));
}

TEST(Bundle, RefusesOtherMetadata) {
    for (const auto* json : {"", "[]", R"({"contact_info": {"sni_proxy_address": "gw:1"}})",
                             R"({"contact_info": {"sni_proxy_address": "gw:1", "contact_points": [1]}})",
                             R"({"contact_info": {"contact_points": ["00000000-0000-4000-8000-000000000001"]}})"})
        EXPECT_FALSE(parse_metadata(json)) << json;
}

TEST(Bundle, IsNoHostOfThatName) {
    EXPECT_EQ(bundle_of({"bundle:/etc/a.zip"}), "/etc/a.zip");
    EXPECT_EQ(bundle_of({"bundle:9042"}), std::nullopt);
}

}  // namespace
}  // namespace penumbra::app
