#include "cql/names/frame_renamer.h"

#include <algorithm>
#include <array>

#include <gtest/gtest.h>

#include "cql/protocol/rows.h"
#include "cql/types/scalars.h"

namespace penumbra::cql {
namespace {

constexpr std::int16_t kStream = 7;
constexpr std::string_view kThere = "store_of_ours";
using Texts = std::vector<std::string>;

FrameRenamer shop_renamer() {
    return FrameRenamer(std::make_shared<const KeyspaceMap>(KeyspaceMap::parse("shop=store_of_ours").value()));
}

class Renamer : public testing::TestWithParam<ProtocolVersion> {
  protected:
    static RequestHead asking() { return {.version = GetParam(), .stream = kStream}; }
    static ResponseHead answering() { return {.version = GetParam(), .stream = kStream}; }

    /// What the node gets. Earlier bytes of the buffer must stay.
    Bytes sent(const Bytes& frame, std::string_view keyspace = {}) {
        Bytes out = frame;
        out.insert(out.end(), frame.begin(), frame.end());
        renamer_.request(out, frame.size(), keyspace);
        EXPECT_TRUE(equal(BytesView(out).first(frame.size()), frame));
        return copy_of(BytesView(out).subspan(frame.size()));
    }
    Bytes shown(const Bytes& frame) {
        Bytes buffer;
        const auto view = renamer_.response(view_frame(frame, Direction::response).value(), buffer);
        return view ? copy_of(view->whole) : Bytes();
    }
    static Bytes query(std::string_view text, const Parameters& parameters = {}) {
        Bytes frame;
        encode_query(frame, asking(), text, parameters);
        return frame;
    }
    /// Rows of text columns of a system table.
    static Bytes rows(const Texts& columns, const Texts& cells, bool no_metadata = false) {
        RowsBuilder builder("system_schema", "tables");
        for (const auto& name : columns) builder.add_column(name, scalar(TypeKind::text));
        for (const auto& cell : cells) builder.add(bytes_of(cell));
        auto view = builder.view();
        if (no_metadata) view.metadata.flags |= metadata_flag::kNoMetadata;
        Bytes frame;
        encode_rows(frame, answering(), view);
        return frame;
    }
    std::optional<ErrorCode> refusal_of(const Bytes& frame) {
        if (view_frame(sent(frame), Direction::request).value().header.opcode != Opcode::options) return std::nullopt;
        Bytes supported;
        encode_supported(supported, answering(), {});
        return peek_error_code(view_frame(shown(supported), Direction::response).value()).value();
    }

    FrameRenamer renamer_ = shop_renamer();
};
INSTANTIATE_TEST_SUITE_P(Versions, Renamer,
                         testing::Values(ProtocolVersion::v3, ProtocolVersion::v4, ProtocolVersion::v5));

TEST_P(Renamer, TranslatesTextsAndKeyspaceFields) {
    const auto frames = [](std::string_view keyspace) {
        const auto text = "DELETE FROM " + std::string(keyspace) + ".t WHERE k = ?";
        const std::array values{CellView(bytes_of("shop"))};
        const std::array<BatchStatement, 3> children{
            {{text, {}, values}, {{}, bytes_of("id"), values}, {text, {}, {}}}};
        std::array<Bytes, 4> all{query(text, {.values = values, .timestamp = 1, .keyspace = keyspace})};
        encode_prepare(all[1], asking(), text, keyspace);
        encode_batch(all[2], asking(), BatchType::logged, children, {.keyspace = keyspace});
        encode_execute(all[3], asking(), bytes_of("0123456789abcdef"), {}, {.values = values});
        return all;
    };
    for (std::size_t i = 0; i < 4; ++i) EXPECT_EQ(sent(frames("shop")[i]), frames(kThere)[i]) << i;
}

TEST_P(Renamer, TranslatesMetadataErrorsWarningsAndEvents) {
    const auto frames = [](std::string_view keyspace) {
        const std::string name(keyspace);
        const auto address = udt_of(name, "address", {{"city", scalar(TypeKind::text)}});
        const auto nested =
            map_of(scalar(TypeKind::int_), tuple_of({udt_of(name, "home", {{"all", list_of(address)}})}));
        const std::vector<ColumnSpec> columns{{keyspace, "t", "a", nested},
                                              {keyspace, "t", "b", vector_of(address, 2)}};
        const auto message = "Batch for [" + name + ".t] is large";
        auto head = answering();
        head.tracing_id = Uuid();
        head.warnings = {message};
        head.payload = {{"tablets-routing-v1", CellView(bytes_of(kThere))}};
        Bytes cells;
        Writer writer(cells);
        for (int i = 0; i < 2; ++i) write_value(writer, bytes_of(kThere));
        const RowsMetadata global{.flags = metadata_flag::kGlobalTable,
                                  .column_count = 2,
                                  .paging_state = CellView(bytes_of("page")),
                                  .new_metadata_id = bytes_of("new"),
                                  .global = {keyspace, "t"},
                                  .columns = columns};
        const SchemaChange change{"CREATED", "TABLE", keyspace, "t", {}};
        std::array<Bytes, 7> all;
        encode_rows(all[0], head, RowsView(global, 1, cells));
        encode_prepared(all[1], head,
                        {.id = bytes_of("id"),
                         .metadata = {.column_count = 2, .pk_indices = {0}, .columns = columns},
                         .result_metadata = global});
        encode_set_keyspace(all[2], head, keyspace);
        encode_schema_change(all[3], head, change);
        encode_error(all[4], head, {ErrorCode::already_exists, message, AlreadyExists{keyspace, "t"}});
        encode_error(all[5], head, {ErrorCode::unprepared, message, Unprepared{bytes_of(kThere)}});
        encode_event(all[6], {.version = GetParam(), .stream = kEventStream}, change);
        return all;
    };
    for (std::size_t i = 0; i < 7; ++i) EXPECT_EQ(shown(frames(kThere)[i]), frames("shop")[i]) << i;
    EXPECT_EQ(shown(frames("shop")[6]), Bytes());

    for (auto frame : frames(kThere)) {
        while (frame.size() > kHeaderSize) {
            frame.pop_back();
            store_be(frame.data() + kLengthAt, static_cast<std::uint32_t>(frame.size() - kHeaderSize));
            EXPECT_TRUE(view_frame(shown(frame), Direction::response));
        }
    }
}

TEST_P(Renamer, LeavesRowsWithoutMetadataWhereTheyAre) {
    Bytes frame;
    encode_rows(frame, answering(), RowsView({.flags = metadata_flag::kNoMetadata, .column_count = 1}, 0, {}));
    Bytes buffer;
    const auto view = renamer_.response(view_frame(frame, Direction::response).value(), buffer);
    EXPECT_TRUE(view && view->whole.data() == frame.data());
}

TEST_P(Renamer, SendsNothingOfWhatItRefuses) {
    EXPECT_EQ(refusal_of(query("DELETE shop.t WHERE k = 1")), ErrorCode::syntax_error);
    EXPECT_EQ(refusal_of(query("TRUNCATE t", {.keyspace = kThere})), ErrorCode::invalid);
    for (const auto* text : {"USE store_of_ours", "SELECT avg(gc_grace_seconds) FROM system_schema.tables",
                             "SELECT count(*) FROM system.compaction_history",
                             "SELECT toJson(keyspace_name) FROM system_schema.tables WHERE keyspace_name = 'shop'",
                             "SELECT * FROM system_schema.tables WHERE token(keyspace_name) > 0",
                             "SELECT * FROM system_schema.tables WHERE keyspace_name = (text) 'shop'",
                             "SELECT JSON count(*) FROM system_schema.tables",
                             "DELETE FROM system_auth.role_permissions WHERE role = 'a' AND resource = 'data/shop'"})
        EXPECT_EQ(refusal_of(query(text)), ErrorCode::invalid) << text;
    EXPECT_EQ(refusal_of(query("SELECT count(*) FROM system_schema.tables WHERE keyspace_name = 'shop'")),
              std::nullopt);
}

TEST_P(Renamer, HidesTheTargetsOwnKeyspaceWhateverIsSelected) {
    EXPECT_EQ(sent(query("SELECT table_name AS t FROM scylla_tables LIMIT 2", {.skip_metadata = true, .page_size = 1}),
                   "system_schema"),
              query("SELECT keyspace_name, table_name AS t FROM scylla_tables LIMIT 2147483647", {.page_size = -1}));
    EXPECT_EQ(shown(rows({"keyspace_name", "t"}, {"shop", "decoy", "store_of_ours", "shop", "x", "b", "x", "c"})),
              rows({"t"}, {"shop", "b"}, true));

    EXPECT_EQ(sent(query("SELECT replicas FROM system.tablets WHERE table_id = ? LIMIT 9")),
              query("SELECT keyspace_name, replicas FROM system.tablets WHERE table_id = ? LIMIT 9"));

    sent(query("SELECT table_name AS k, index_name FROM system.\"IndexInfo\""));
    EXPECT_EQ(shown(rows({"k", "index_name"}, {"shop", "a", "store_of_ours", "b"})),
              rows({"k", "index_name"}, {"shop", "b"}));

    sent(query("SELECT JSON * FROM system_schema.keyspaces"));
    EXPECT_EQ(
        shown(rows({"[json]"}, {R"({"keyspace_name": "shop"})", R"({"keyspace_name": "store_of_ours", "a": 1})"})),
        rows({"[json]"}, {R"({"keyspace_name": "shop", "a": 1})"}));

    sent(query("LIST ALL PERMISSIONS"));
    EXPECT_EQ(shown(rows({"resource"}, {"<keyspace shop>", "<table store_of_ours.t>"})),
              rows({"resource"}, {"<table shop.t>"}));

    // An application's table may have such a column too.
    sent(query("SELECT keyspace_name FROM shop.t"));
    EXPECT_EQ(shown(rows({"keyspace_name"}, {"shop"})), rows({"keyspace_name"}, {"shop"}));
}

TEST_P(Renamer, RefusesAtPrepareWhatNoValuesCouldTranslate) {
    const auto refusal = [this](std::string_view text) {
        Bytes frame;
        encode_prepare(frame, asking(), text);
        return refusal_of(frame);
    };
    EXPECT_EQ(refusal("SELECT * FROM system_schema.tables WHERE token(keyspace_name) > ?"), ErrorCode::invalid);
    EXPECT_EQ(refusal("SELECT count(*) FROM system_schema.tables WHERE keyspace_name IN (?, ?) LIMIT ?"), std::nullopt);
}

TEST_P(Renamer, AggregatesWithoutHiddenKeyspaces) {
    using Groups = std::vector<std::pair<std::string, std::int64_t>>;
    const auto result = [](const Groups& groups) {
        RowsBuilder builder("system_schema", "tables");
        builder.add_column("last", scalar(TypeKind::text));
        builder.add_column("count", scalar(TypeKind::bigint));
        for (const auto& [name, count] : groups) {
            builder.add(name.empty() ? CellView::null() : CellView(bytes_of(name)));
            builder.add(BytesView(encode_bigint(count)));
        }
        Bytes frame;
        encode_rows(frame, answering(), builder.view());
        return frame;
    };
    const auto request =
        query("SELECT max(keyspace_name) AS last, count(*) FROM system_schema.tables", {.page_size = 2});
    EXPECT_EQ(sent(request),
              query("SELECT max(keyspace_name) AS last, count(*) FROM system_schema.tables GROUP BY keyspace_name",
                    {.page_size = -1}));
    EXPECT_EQ(shown(result({{"shop", 100}, {"store_of_ours", 2}, {"sky", 3}})), result({{"sky", 5}}));
    sent(request);
    EXPECT_EQ(shown(result({{"shop", 100}})), result({{"", 0}}));

    EXPECT_EQ(sent(query("SELECT count(*) FROM system_schema.tables WHERE comment = '' LIMIT 1 ALLOW FILTERING")),
              query("SELECT keyspace_name, count(*) FROM system_schema.tables WHERE comment = '' GROUP BY "
                    "keyspace_name LIMIT 2147483647 ALLOW FILTERING"));
}

TEST_P(Renamer, TranslatesJsonOfSystemTables) {
    EXPECT_EQ(sent(query("SELECT JSON comment, caching FROM system_schema.tables")),
              query("SELECT JSON keyspace_name, comment, caching FROM system_schema.tables"));
    const std::string rest = R"("comment": "a \", {b", "caching": {"keys": "ALL", "rows": "NONE"}})";
    EXPECT_EQ(shown(rows({"[json]"}, {R"({"keyspace_name": "shop", )" + rest, R"({"keyspace_name": "x", )" + rest})),
              rows({"[json]"}, {"{" + rest}));
    sent(query("SELECT JSON keyspace_name AS k FROM system_schema.keyspaces"));
    EXPECT_EQ(shown(rows({"[json]"}, {R"({"k": "store_of_ours"})"})), rows({"[json]"}, {R"({"k": "shop"})"}));
}

TEST_P(Renamer, TranslatesTheNamesOfExpressions) {
    const auto columns = [](const std::string& name) {
        return rows({name + ".gross(system.sum(" + name + ".net(cents)))", "(" + name + ".address)?",
                     "(map<int, frozen<" + name + ".address>>)?", "arg0(" + name + ".gross)",
                     "system.tojson(store_of_ours.field)", name + ".f('store_of_ours.f(')", "store_of_ours.field"},
                    {});
    };
    EXPECT_EQ(shown(columns(std::string(kThere))), columns("shop"));
}

TEST_P(Renamer, TranslatesTheJsonKeyOfAnUnqualifiedCast) {
    sent(query("SELECT JSON (frozen<place>)? FROM shop.t"));
    EXPECT_EQ(shown(rows({"[json]"}, {R"j({"(frozen<store_of_ours.place>)?": null})j"})),
              rows({"[json]"}, {R"j({"(frozen<shop.place>)?": null})j"}));
}

TEST_P(Renamer, TranslatesJsonKeysAlsoWithoutMetadata) {
    Bytes frame;
    encode_prepare(frame, asking(), "SELECT JSON gross(cents), \"Net\"(cents), keyspace_name FROM orders");
    sent(frame, "shop");
    frame.clear();
    encode_prepared(frame, answering(), {.id = bytes_of("0123456789abcdef")});
    const auto prepared = shown(frame);
    frame.clear();
    encode_execute(frame, asking(), decode_prepared(view_frame(prepared, Direction::response).value()).value().id,
                   bytes_of("columns"), {.skip_metadata = true});
    sent(frame);
    const auto json = [](const std::string& name) {
        return "{\"" + name + R"j(.gross(cents)": "store_of_ours.f(x)", "\")j" + name +
               R"j(.Net(cents)\"": 1, "keyspace_name": "shop"})j";
    };
    // Protocol v5 gets the metadata in any case, since the node has not compared their id.
    EXPECT_EQ(shown(rows({"[json]"}, {json(std::string(kThere))})),
              rows({"[json]"}, {json("shop")}, GetParam() != ProtocolVersion::v5));
}

TEST_P(Renamer, TranslatesDescriptions) {
    const Texts columns{"keyspace_name", "type", "name", "create_statement"};
    const auto described = [](const std::string& name) {
        return Texts{name, "keyspace", name,   "CREATE KEYSPACE " + name + " WITH durable_writes = true;",
                     name, "table",    "shop", "CREATE TABLE " + name + ".shop (store_of_ours int PRIMARY KEY);",
                     name, "table",    "log",  "/* CREATE TABLE " + name + ".log (k int PRIMARY KEY); */"};
    };
    auto both = described("shop");
    std::ranges::copy(described(std::string(kThere)), std::back_inserter(both));
    sent(query("DESCRIBE SCHEMA"));
    EXPECT_EQ(shown(rows(columns, both)), rows(columns, described("shop")));
}

TEST_P(Renamer, ExecutesAPreparedSystemReadOnAnyConnection) {
    const auto names = [](std::initializer_list<std::string_view> elements) {
        Bytes list;
        Writer writer(list);
        writer.i32(static_cast<std::int32_t>(elements.size()));
        for (const auto name : elements) write_long_string(writer, name);
        return list;
    };
    Bytes frame;
    encode_prepare(frame, asking(), "SELECT * FROM tables WHERE keyspace_name IN ? AND table_name = ?");
    EXPECT_EQ(sent(frame, "system_schema"), frame);
    frame.clear();
    encode_prepared(frame, answering(), {.id = bytes_of("0123456789abcdef")});
    const auto prepared = shown(frame);
    const auto id = decode_prepared(view_frame(prepared, Direction::response).value()).value().id;

    renamer_ = shop_renamer();
    const auto ours = names({"shop", kThere, "x"});
    const auto theirs = names({kThere, "-", "x"});
    frame.clear();
    encode_execute(frame, asking(), id, bytes_of("columns"),
                   {.values = std::array{CellView(ours), CellView(bytes_of("shop"))}});
    EXPECT_EQ(sent(frame), query("SELECT * FROM system_schema.tables WHERE keyspace_name IN ? AND table_name = ?",
                                 {.values = std::array{CellView(theirs), CellView(bytes_of("shop"))}}));
    EXPECT_EQ(shown(rows({"keyspace_name"}, {std::string(kThere)})), rows({"keyspace_name"}, {"shop"}));
}

TEST_P(Renamer, FindsNamedValues) {
    const auto frame = [](std::string_view keyspace) {
        return query("SELECT * FROM system.tablets WHERE keyspace_name IN (:k, :k) AND table_name = :t",
                     {.values = std::array{CellView(bytes_of("shop")), CellView(bytes_of(keyspace))},
                      .names = std::array<std::string_view, 2>{"t", "k"}});
    };
    EXPECT_EQ(sent(frame("shop")), frame(kThere));
}

}  // namespace
}  // namespace penumbra::cql
