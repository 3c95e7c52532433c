#include "schema/accepted_losses.h"

#include <gmock/gmock.h>

namespace penumbra::schema {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

cql::Index index_using(const std::string& class_name, std::map<std::string, std::string> options = {},
                       const std::string& column = "email") {
    options["target"] = column;
    return {"by_" + column, column, class_name, std::move(options)};
}

std::vector<std::string> problems(const cql::Index& here, const cql::Index& there,
                                  const std::vector<std::string>& accepted = {}) {
    cql::Table table{"shop", "users"};
    table.columns = {{"email", cql::scalar(cql::TypeKind::text)},
                     {"age", cql::scalar(cql::TypeKind::int_)},
                     {"notes", cql::map_of(cql::scalar(cql::TypeKind::int_), cql::scalar(cql::TypeKind::text))},
                     {"face", cql::vector_of(cql::scalar(cql::TypeKind::float_), 3)}};
    table.indexes = {there};
    cql::Schema to;
    to.add_table(table);
    table.indexes = {here};
    return AcceptedLosses::parse(accepted).value().problems({&table}, {}, to);
}

TEST(AcceptedLosses, AnUnknownOptionOrAConstraintRequiresConsent) {
    cql::Table table{"shop", "users"};
    cql::Table view{"shop", "by_email"};
    view.is_view = true;
    view.base = "users";
    cql::Schema to;
    to.add_keyspace("shop", "");
    to.add_table(table);
    to.add_table(view);
    auto from = to;
    table.options = {{"novel", "1"}, {"auto_repair_enabled", "true"}};
    table.constraints["age"] = "age > 0";
    view.options["synchronous_updates"] = "true";
    from.add_table(view);
    from.edit_keyspace_options("shop") = {{"wide", "3"}, {"durable_writes", "false"}};
    const auto with = [](const std::vector<std::string>& accepted) { return AcceptedLosses::parse(accepted).value(); };
    EXPECT_THAT(with({}).problems({&table}, from, to),
                ElementsAre(AllOf(HasSubstr("novel = 1"), HasSubstr("add shop.users=options")),
                            AllOf(HasSubstr("CHECK age > 0"), HasSubstr("add shop.users=constraints")),
                            AllOf(HasSubstr("shop.by_email"), HasSubstr("add shop.users=options")),
                            AllOf(HasSubstr("wide = 3"), HasSubstr("add shop.*=options"))));
    EXPECT_THAT(with({"shop.*=options", "shop.users=constraints"}).problems({&table}, from, to), IsEmpty());

    // The newer server gives every table this value.
    cql::Table own{"system_schema", "tables"};
    own.options["novel"] = "1";
    from.add_table(own);
    EXPECT_THAT(with({"shop.*=constraints"}).option_problems({&table}, from, to, AcceptedLosses::Way::back),
                ElementsAre(HasSubstr("synchronous_updates = true"), HasSubstr("wide = 3")));
}

TEST(IndexLosses, AnotherClassAnalyzerOrSimilarityRequiresAcceptance) {
    const auto sasi = index_using("org.apache.cassandra.index.sasi.SASIIndex", {{"case_sensitive", "false"}});
    EXPECT_THAT(problems(sasi, index_using("sai")),
                ElementsAre(AllOf(HasSubstr("by_email on email is sasiindex (case_sensitive = false), but sai"),
                                  HasSubstr("add shop.users=index"))));
    EXPECT_THAT(problems(sasi, index_using("sai"), {"shop.*=index"}), IsEmpty());
    EXPECT_THAT(problems(index_using("sai"), index_using("")), SizeIs(1));
    EXPECT_THAT(problems(index_using(""), index_using("sai")), ElementsAre(HasSubstr("skips values over 8 KiB")));
    for (const auto* target : {"age", "keys(notes)"})
        EXPECT_THAT(problems(index_using("", {}, target), index_using("sai", {}, target)), IsEmpty()) << target;
    for (const auto* target : {"values(notes)", "entries(notes)"})
        EXPECT_THAT(problems(index_using("", {}, target), index_using("sai", {}, target)), SizeIs(1)) << target;
    EXPECT_THAT(problems(index_using(""), index_using("sai", {{"case_sensitive", "false"}})), SizeIs(1));
    EXPECT_THAT(problems(index_using("sai"), index_using("sai", {{"normalize", "true"}})), SizeIs(1));
    EXPECT_THAT(problems(index_using("sai", {{"similarity_function", "euclidean"}}, "face"),
                         index_using("vector_index", {}, "face")),
                SizeIs(1));
}

TEST(IndexLosses, SpellingsDefaultsAndTuningAreNoDifference) {
    EXPECT_THAT(problems(index_using("sai"), index_using("StorageAttachedIndex", {{"case_sensitive", "TRUE"}})),
                IsEmpty());
    EXPECT_THAT(problems(index_using("sai", {{"similarity_function", "COSINE"}}, "face"),
                         index_using("vector_index", {{"index_version", "1"}}, "face")),
                IsEmpty());
}

TEST(IndexLosses, ASuspendedIndexIsNotCompared) {
    EXPECT_THAT(problems(index_using("sai"), {"by_email", "email", {}, {}}), IsEmpty());
}

TEST(SideEffects, ALogOfScyllaDbRequiresOneOnTheOtherCluster) {
    cql::Table table{"shop", "users"};
    cql::Schema without_log;
    without_log.add_table(table);
    table.has_cdc_log = true;
    cql::Schema with_log;
    with_log.add_table(table);
    EXPECT_THAT(AcceptedLosses().side_effects({&table}, without_log), ElementsAre(HasSubstr("add shop.users=cdc")));
    EXPECT_THAT(AcceptedLosses().side_effects({&table}, with_log), IsEmpty());
}

TEST(SideEffects, EachKindIsAcceptedByItself) {
    cql::Table table{"shop", "users"};
    cql::Schema to;
    to.add_table(table);
    table.triggers = {"audit"};
    table.options["cdc"] = "true";
    const auto left_after = [&](const std::vector<std::string>& accepted) {
        return AcceptedLosses::parse(accepted).value().side_effects({&table}, to);
    };
    EXPECT_THAT(left_after({"shop.*=cdc"}), ElementsAre(HasSubstr("the trigger audit")));
    EXPECT_THAT(left_after({"shop.*=trigger"}), ElementsAre(HasSubstr("commit logs")));
    EXPECT_THAT(left_after({"shop.*=cdc", "shop.users=trigger"}), IsEmpty());
}

}  // namespace
}  // namespace penumbra::schema
