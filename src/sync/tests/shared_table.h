#pragma once

#include <map>

#include <gtest/gtest.h>

#include "sync/tests/fake_table.h"

namespace penumbra::sync::testing {

/// A cluster with ks.t (tenant int, id int, v int, PRIMARY KEY ((tenant, id))). It answers in the next turn.
class SharedTable {
  public:
    static cql::Table definition() {
        using enum cql::ColumnKind;
        const auto integer = cql::scalar(cql::TypeKind::int_);
        cql::Table table;
        table.keyspace = "ks";
        table.name = "t";
        table.columns = {test::column("tenant", integer, partition_key, 0),
                         test::column("id", integer, partition_key, 1), test::column("v", integer, regular)};
        return table;
    }
    SharedTable() {
        auto schema = std::make_shared<cql::Schema>();
        schema->add_keyspace("ks", "");
        schema->add_table(definition());
        session.schema_now = [schema] { return schema; };
        session.answer = [this](const auto& asked) { return answer(asked); };
        session.hold = [](const auto&) {
            const OneShot<Unit> arrived;
            Shard::here().post([arrived] { arrived.set(Unit{}); });
            return std::optional(arrived);
        };
    }
    void fill(int tenants, int ids) {
        for (int i = 0; i < tenants * ids; ++i) put(i / ids, i % ids);
    }
    void put(int tenant, int id, bool has_value = true) { rows[token_of(tenant, id)] = {tenant, id, has_value}; }
    static std::int64_t token_of(int tenant, int id) {
        const auto first = cql::encode_int(tenant), second = cql::encode_int(id);
        const std::vector<BytesView> components{first, second};
        Bytes key;
        EXPECT_TRUE(cql::append_partition_key(components, key));
        return cql::murmur3_token(key).value();
    }

    struct Row {
        int tenant = 0, id = 0;
        bool has_value = true;
    };
    FakeSession session;
    std::map<std::int64_t, Row> rows;
    std::size_t keys_read = 0, rows_read = 0, filtered_reads = 0;
    bool lists_keys = true, filters = true, takes_writes = true;

  private:
    Result<cql::Rows> answer(const FakeSession::Asked& asked) {
        const auto has = [&](std::string_view part) { return asked.text.find(part) != std::string::npos; };
        const auto number = [&](std::size_t at) { return cql::decode_int(*asked.values[at]).value(); };
        if (!has("ks.t")) return cql::Rows();
        if (has("INSERT") && takes_writes) put(number(0), number(1));
        if (has("DELETE")) rows.erase(token_of(number(0), number(1)));
        if (!has("SELECT")) return cql::Rows();
        if (has("DISTINCT") && !lists_keys) return fail(server_says(cql::ErrorCode::read_failure));
        TokenRange range;
        auto bounds = asked.values;
        std::optional<int> tenant;
        if (has("ALLOW FILTERING")) {
            ++filtered_reads;
            if (!filters) return fail(server_says(cql::ErrorCode::invalid));
            tenant = number(bounds.size() - 1);
            bounds.pop_back();
        }
        if (has("id = ?")) range = TokenRange::of(cql::Token(token_of(number(0), number(1))));
        if (has("> ?")) range.start = cql::Token(cql::decode_bigint(*bounds.front()).value());
        if (has("<= ?")) range.end = cql::Token(cql::decode_bigint(*bounds.back()).value());
        if (!asked.paging_state.empty()) range.start = cql::Token(cql::decode_bigint(asked.paging_state).value());
        return page(range, asked.page_size, has("DISTINCT"), tenant);
    }
    Result<cql::Rows> page(const TokenRange& range, std::int32_t size, bool only_keys, std::optional<int> tenant) {
        cql::RowsBuilder out("ks", "t");
        for (const auto* name : {"tenant", "id"}) out.add_column(name, cql::scalar(cql::TypeKind::int_));
        for (const auto* name : {"v", "written", "ttl"}) {
            if (!only_keys) out.add_column(name, cql::scalar(cql::TypeKind::blob));
        }
        Bytes state;
        for (auto at = rows.upper_bound(range.start.value()); at != rows.upper_bound(range.end.value()); ++at) {
            if (tenant && at->second.tenant != tenant) continue;
            out.add(cql::encode_int(at->second.tenant));
            out.add(cql::encode_int(at->second.id));
            ++(only_keys ? keys_read : rows_read);
            for (const auto& value : {cql::encode_int(1), cql::encode_bigint(10)}) {
                if (!only_keys) out.add(at->second.has_value ? cql::CellView(value) : cql::CellView::null());
            }
            if (!only_keys) out.add(cql::CellView::null());
            if (--size != 0) continue;
            state = cql::encode_bigint(at->first);
            break;
        }
        auto view = out.view();
        if (!state.empty()) view.metadata.paging_state = BytesView(state);
        Bytes frame;
        cql::encode_rows(frame, {}, view);
        return cql::Rows::from(cql::view_frame(frame, cql::Direction::response).value());
    }
};

}  // namespace penumbra::sync::testing
