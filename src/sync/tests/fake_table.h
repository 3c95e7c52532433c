#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync::testing {

/// ks.t (k int, c int, v blob, PRIMARY KEY (k, c)) on a node like Cassandra: it puts into a page as many rows as it is
/// asked for, however large, and fails a read that passes too many deleted rows. Answers the SELECTs of TableShape.
class FakeTable {
  public:
    struct Row {
        std::size_t size = 10;
        bool deleted = false;
        bool broken = false;  ///< no read of it ends well
        std::int64_t written = 10;
    };
    std::size_t most_deleted = 100;
    std::size_t largest_page = 0;  ///< bytes of values

    Row& row(int k, int c) { return rows_[{token(k), k, c}]; }

    static ShapePtr shape() {
        using enum cql::ColumnKind;
        const auto integer = cql::scalar(cql::TypeKind::int_);
        cql::Table table;
        table.keyspace = "ks";
        table.name = "t";
        table.columns = {test::column("k", integer, partition_key, 0), test::column("c", integer, clustering, 0),
                         test::column("v", cql::scalar(cql::TypeKind::blob), regular)};
        return TableShape::make(table, table, {}, "").value();
    }

    Result<cql::Rows> answer(const FakeSession::Asked& asked) {
        const auto conditions = conditions_of(asked);
        const auto most_of_partition = asked.text.starts_with("SELECT DISTINCT") ? 1 : ~std::size_t{0};
        const auto most = asked.page_size == 0 ? ~std::size_t{0} : static_cast<std::size_t>(asked.page_size);
        auto [from, of_partition] = place_of(asked.paging_state);
        std::size_t deleted = 0, count = 0, bytes = 0;
        cql::RowsBuilder out("ks", "t");
        out.add_column("k", cql::scalar(cql::TypeKind::int_));
        out.add_column("c", cql::scalar(cql::TypeKind::int_));
        const bool with_value = asked.text.find("WRITETIME(v)") != std::string::npos;
        if (with_value) {
            out.add_column("v", cql::scalar(cql::TypeKind::blob));
            out.add_column("writetime(v)", cql::scalar(cql::TypeKind::bigint));
            out.add_column("ttl(v)", cql::scalar(cql::TypeKind::int_));
        }
        Place last = from;
        bool more = false;
        for (auto next = rows_.upper_bound(from); next != rows_.end(); ++next) {
            const auto& [place, row] = *next;
            const auto& [its_token, k, c] = place;
            const std::array<std::int64_t, 3> values{its_token, k, c};
            bool wanted = true;
            for (const auto& one : conditions)
                wanted = wanted && one.least <= values[one.column] && values[one.column] <= one.most;
            if (!wanted) continue;
            if (k != std::get<1>(last)) of_partition = 0;
            if (of_partition == most_of_partition) continue;
            if (row.broken || (row.deleted && ++deleted > most_deleted))
                return fail(server_says(cql::ErrorCode::read_failure));
            if (row.deleted) continue;
            if (count == most) {
                more = true;
                break;
            }
            ++count;
            ++of_partition;
            bytes += row.size;
            last = place;
            out.add(cql::encode_int(k));
            out.add(cql::encode_int(c));
            if (!with_value) continue;
            out.add(Bytes(row.size));
            out.add(cql::encode_bigint(row.written));
            out.add(cql::CellView::null());
        }
        largest_page = std::max(largest_page, bytes);
        auto view = out.view();
        Bytes state;
        if (more) {
            Writer writer(state);
            writer.i64(std::get<0>(last));
            writer.i32(std::get<1>(last));
            writer.i32(std::get<2>(last));
            writer.i32(static_cast<std::int32_t>(of_partition));
            view.metadata.paging_state = BytesView(state);
        }
        Bytes frame;
        cql::encode_rows(frame, {}, view);
        return cql::Rows::from(cql::view_frame(frame, cql::Direction::response).value());
    }

  private:
    using Place = std::tuple<std::int64_t, int, int>;
    struct Condition {
        std::size_t column;  ///< token, k, c
        std::int64_t least, most;
    };
    static std::int64_t token(int k) { return cql::murmur3_token(cql::encode_int(k)).value(); }
    static std::pair<Place, std::size_t> place_of(const Bytes& state) {
        if (state.empty()) return {{INT64_MIN, INT32_MIN, INT32_MIN}, 0};
        Reader in(state);
        const auto its_token = in.i64().value();
        const auto k = in.i32().value();
        const auto c = in.i32().value();
        return {{its_token, k, c}, static_cast<std::size_t>(in.i32().value())};
    }
    /// "… WHERE token(k) > ? AND c <= ?"
    static std::vector<Condition> conditions_of(const FakeSession::Asked& asked) {
        std::vector<Condition> all;
        auto at = asked.text.find(" WHERE ");
        for (const auto& value : asked.values) {
            at = asked.text.find(' ', at + 1) + 1;  // behind WHERE or AND
            const auto relation = asked.text.find(' ', at) + 1;
            const auto mark = asked.text.find(" ?", relation);
            const auto how = asked.text.substr(relation, mark - relation);
            const auto bound =
                value->size() == 8 ? cql::decode_bigint(*value).value() : cql::decode_int(*value).value();
            all.push_back({asked.text[at] == 'k'   ? 1U
                           : asked.text[at] == 'c' ? 2U
                                                   : 0U,
                           how == "=" || how == ">=" ? bound
                           : how == ">"              ? bound + 1
                                                     : INT64_MIN,
                           how == ">" || how == ">=" ? INT64_MAX
                           : how == "<"              ? bound - 1
                                                     : bound});
            at = mark + 2;
        }
        return all;
    }

    std::map<Place, Row> rows_;
};

}  // namespace penumbra::sync::testing
