#include "cli/args/tenants_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace penumbra::cli {
namespace {

using namespace std::string_view_literals;
using ::testing::HasSubstr;
using ::testing::MatchesRegex;

/// The tenants between bars, or the error.
std::string listed_in(std::string_view bytes, const std::string& path = "t.txt") {
    const auto file = TenantsFile::of(path, bytes);
    if (!file) return file.error().what;
    const auto tenants = file.value().tenants("tenant_id");
    if (!tenants) return tenants.error().what;
    std::string out = "|";
    for (const auto& one : tenants.value()) out += one.name + "|";
    return out;
}

TEST(TenantsFile, IsReadAsPeopleSaveIt) {
    for (const auto bytes : {
             "\xEF\xBB\xBFglobex\r\ninitech\r\n"sv,
             "globex\rinitech\rglobex"sv,
             "# wave 1\nglobex\ninitech  # large, and slow\n"sv,
             "\n tenant_id\n-----------\n    globex\n   initech\n\n(2 rows)\n\nWarnings :\nslow\n"sv,
             " n | tenant_id\n---+---\n 1 | globex\n---MORE---\n  n | tenant_id\n---+---\n 2 | initech\n(2 rows)"sv,
             "Tenant_ID\nglobex\ninitech\n"sv,
             "Tenant ID\r\nglobex\r\ninitech\r\n"sv,
             "name,tenant_id\nGlobex,globex\nInitech,initech\n,\n,\n"sv,
             "tenant_id,notes\nglobex,\"call first\n\n# then, move\"\ninitech,a 3\" disk\n"sv,
             "sep=|\nname|tenant_id\nGlobex|globex\nInitech|initech\n"sv,
             "\"globex\"\n'initech' # quoted\n"sv,
             "name,tenant_id\n\"Globex, \"\"the\"\" Corp\",globex\nInitech, initech\n"sv,
             "\"tenant_id\";\"name\"\nglobex;a,b\ninitech;c\n"sv,
             "\xFF\xFEg\0l\0o\0b\0e\0x\0\r\0\n\0i\0n\0i\0t\0e\0c\0h\0"sv,
         })
        EXPECT_EQ(listed_in(bytes), "|globex|initech|") << bytes;
    EXPECT_EQ(listed_in("\xFE\xFF\0\xFC\xD8\x3D\xDE\x00"sv), "|ü😀|");
}

TEST(TenantsFile, ASpreadsheetsTotalIsNoTenant) {
    for (const auto bytes : {"tenant_id,GB\nglobex,3\nTotal,3\n,\n"sv, "name,tenant_id\nGlobex,7\nGrand Total:,1\n"sv})
        EXPECT_THAT(listed_in(bytes), HasSubstr("t.txt:3: the last row looks like a spreadsheet's total")) << bytes;
    EXPECT_EQ(listed_in("tenant_id,GB\ntotal,3\nglobex,3\n"), "|total|globex|");
}

TEST(TenantsFile, KeepsNamesWhole) {
    EXPECT_EQ(listed_in("Acme, Inc.\nShop #1\n't Hoekje\n"), "|Acme, Inc.|Shop #1|'t Hoekje|");
    EXPECT_EQ(listed_in("\"Acme, Inc.\"\n\"a # b\"\n", "t.csv"), "|Acme, Inc.|a # b|");
}

TEST(TenantsFile, IsRefusedWithLineAndCause) {
    EXPECT_THAT(listed_in("\nglobex,Globex\ninitech,Initech\n"), HasSubstr("t.txt:2: the line has several columns"));
    EXPECT_THAT(listed_in("a\nb,c\n", "t.csv"), HasSubstr("t.csv:2: the line has several columns"));
    EXPECT_THAT(listed_in("\"a\",\"b\"\n\"c\",\"d\"\n"), HasSubstr("t.txt:1: the line has several columns"));
    EXPECT_THAT(listed_in("tenant_id,name\nAcme, Inc.,x\n"), HasSubstr("t.txt:2: the line has 3 columns"));
    EXPECT_THAT(listed_in("tenant_id,name\n,x\n"), HasSubstr("t.txt:2: the tenant is empty"));
    EXPECT_THAT(listed_in("a\n\"b\n"), HasSubstr("t.txt:2: a quote is not closed"));
    EXPECT_THAT(listed_in("a\nm\xFCller\n"), HasSubstr("t.txt:2: 'm\\x"));
    EXPECT_THAT(listed_in("gl\0obex\n"sv), HasSubstr("is not UTF-8"));
    EXPECT_THAT(listed_in("id\n----\na\n(2 rows)"), HasSubstr("t.txt:4: the table above has 1 rows"));
    EXPECT_THAT(listed_in("tenant_id,note\na,\"x\nb,y\n"), HasSubstr("t.txt:2: a quote is not closed"));
    EXPECT_THAT(listed_in("sep=;\nname;plan\na;b\n"), HasSubstr("t.txt:2: no column is called tenant_id"));
    EXPECT_THAT(listed_in("TENANT  TABLES  ROWS  SIZE\nacme\n"), HasSubstr("t.txt:2: the row does not fit"));
    EXPECT_THAT(listed_in("tenant_id\n"), HasSubstr("names no tenant"));
}

TEST(TenantsFile, EveryTenantGetsAValidNameOfItsOwn) {
    EXPECT_EQ(migration_name_for("acme_1.eu"), "acme_1.eu");
    EXPECT_THAT(migration_name_for("müller-gmbh"), MatchesRegex("m-ller-gmbh-[0-9a-f]{10}"));
    EXPECT_NE(migration_name_for("müller"), migration_name_for("möller"));
    EXPECT_THAT(migration_name_for("株"), MatchesRegex("[0-9a-f]{10}"));
    EXPECT_LE(migration_name_for(std::string(200, 'x')).size(), 64U);
}

}  // namespace
}  // namespace penumbra::cli
