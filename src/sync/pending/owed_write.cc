#include "sync/pending/owed_write.h"

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "base/bytes.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

// Layout (src/journal/README.md): kind u8, then
//   2 resync: keyspace, table, partition key to the end
//   4 resync after a read at another level: u16 consistency of that, and then as 2
//   6 resync of a token range: keyspace, table, i64 start (exclusive), i64 end (inclusive)
//   7 resync of a row: u16 consistency as in 4 or 0, keyspace, table, partition key, columns
//   8 statement: keyspace, u16 count, count * (id, text, keyspace), u16 count, count * (keyspace, table,
//     partition key, columns), frame to the end
//   9 statement that adds to lists: as 8
//  10 statement for both clusters, without an acceptance: as 8
//  11 resync of a row that may end: as 7, with i64 seconds since 1970 at its end; its columns may be none
//  12 logged batch over both clusters: the frame for the source as a run, u32 count, count * (u8 for the source,
//     probes as columns, frame as a run), then as 10 or 14 with its kind
//  13 any of these as a run, then its effect (effect.cc)
//  14 statement for both clusters, with an acceptance: as 8
//  15, 16, 17 a head before any of these (head.cc)
// Columns are those of a clustering key: u16 count, count * value.
// A string or byte run is a u32 length and its bytes. The frame is last and without a length: what is long is copied
// once.

namespace {

enum class Kind : std::uint8_t {
    resync = 2,
    read_first_resync = 4,
    range_resync = 6,
    row_resync = 7,
    statement = 8,
    adds_to_lists = 9,
    statement_for_both = 10,
    ending_row_resync = 11,
    logged_batch = 12,
    with_effect = kPayloadWithEffect,
    accepted_for_both = 14,
};

bool is_for_both(Kind kind) {
    return kind == Kind::statement_for_both || kind == Kind::accepted_for_both;
}

void write_columns(Writer& out, std::span<const BytesView> columns) {
    out.u16(static_cast<std::uint16_t>(columns.size()));
    for (const auto column : columns) write_run(out, column);
}

Result<std::vector<Bytes>> read_columns(Reader& in) {
    std::vector<Bytes> columns;
    TRY(const auto count, in.u16());
    for (std::uint16_t i = 0; i < count; ++i) {
        TRY(const auto column, read_run(in));
        columns.push_back(copy_of(column));
    }
    return columns;
}

std::vector<BytesView> views_of(const std::vector<Bytes>& columns) {
    return {columns.begin(), columns.end()};
}

/// The statement for the target must follow.
void begin_batch(BytesView source_frame, const std::vector<GuardedWrite>& list_writes, Bytes& out) {
    Writer writer(out);
    writer.u8(static_cast<std::uint8_t>(Kind::logged_batch));
    write_run(writer, source_frame);
    writer.u32(static_cast<std::uint32_t>(list_writes.size()));
    for (const auto& write : list_writes) {
        writer.u8(write.is_for_source ? 1 : 0);
        write_columns(writer, views_of(write.probes));
        write_run(writer, BytesView(write.frame));
    }
}

/// The level of what is read first; nothing for 0.
Result<std::optional<cql::Consistency>> read_level(Reader& in) {
    TRY(const auto number, in.u16());
    if (number == 0) return std::optional<cql::Consistency>();
    const auto level = static_cast<cql::Consistency>(number);
    if (!cql::is_serial(level) && level != cql::Consistency::all)
        return fail(Errc::malformed, "a pending resync has a first read that is neither serial nor at ALL");
    return std::optional(level);
}

Result<Owed> decode_statement(Reader& in, Kind kind) {
    OwedStatement owed;
    TRY(owed.keyspace, read_text(in));
    TRY(const auto count, in.u16());
    for (std::uint16_t i = 0; i < count; ++i) {
        OwedPrepared prepared;
        TRY(const auto id, read_run(in));
        prepared.id = copy_of(id);
        TRY(prepared.text, read_text(in));
        TRY(prepared.keyspace, read_text(in));
        owed.prepared.push_back(std::move(prepared));
    }
    owed.for_both = is_for_both(kind);
    // The other kinds are written only after the primary's acknowledgement.
    if (kind != Kind::statement_for_both) owed.acceptance = StoredAcceptance::read();
    owed.adds_to_lists = kind == Kind::adds_to_lists;
    TRY(const auto rows, in.u16());
    for (std::uint16_t i = 0; i < rows; ++i) {
        OwedResync order;
        TRY(order.keyspace, read_text(in));
        TRY(order.table, read_text(in));
        TRY(const auto key, read_run(in));
        order.partition_key = copy_of(key);
        TRY(order.clustering, read_columns(in));
        owed.rows.push_back(std::move(order));
    }
    owed.frame = copy_of(in.rest());
    if (owed.frame.empty()) return fail(Errc::malformed, "a pending statement has no frame");
    return Owed(std::move(owed));
}

Result<Owed> decode_logged_batch(Reader& in) {
    TRY(const auto source_frame, read_run(in));
    TRY(const auto count, in.u32());
    std::vector<GuardedWrite> list_writes;
    while (list_writes.size() < count) {
        TRY(const auto is_for_source, in.u8());
        TRY(auto probes, read_columns(in));
        TRY(const auto frame, read_run(in));
        list_writes.push_back({is_for_source != 0, std::move(probes), copy_of(frame)});
    }
    TRY(const auto inner, in.u8());
    if (source_frame.empty() || !is_for_both(static_cast<Kind>(inner)))
        return fail(Errc::malformed, "a logged batch lacks a frame");
    TRY(auto owed, decode_statement(in, static_cast<Kind>(inner)));
    std::get<OwedStatement>(owed).source_frame = copy_of(source_frame);
    std::get<OwedStatement>(owed).list_writes = std::move(list_writes);
    return owed;
}

Result<Owed> decode_resync(Reader& in, Kind kind) {
    OwedResync owed;
    if (kind == Kind::read_first_resync) {
        TRY(owed.first_read, read_level(in));
        if (!owed.first_read)
            return fail(Errc::malformed, "a pending resync has no consistency level for its first read");
    }
    TRY(owed.keyspace, read_text(in));
    TRY(owed.table, read_text(in));
    owed.partition_key = copy_of(in.rest());
    return Owed(std::move(owed));
}

Result<Owed> decode_row_resync(Reader& in, Kind kind) {
    OwedResync owed;
    TRY(owed.first_read, read_level(in));
    TRY(owed.keyspace, read_text(in));
    TRY(owed.table, read_text(in));
    TRY(const auto key, read_run(in));
    owed.partition_key = copy_of(key);
    TRY(owed.clustering, read_columns(in));
    const bool ends = kind == Kind::ending_row_resync;
    if (ends) {
        TRY(owed.expires, in.i64());
    }
    if (owed.partition_key.empty() || (owed.clustering.empty() && !ends))
        return fail(Errc::malformed, "a pending row resync has no key");
    if (!in.rest().empty()) return fail(Errc::malformed, "a pending row resync has trailing bytes");
    return Owed(std::move(owed));
}

Result<Owed> decode_range_resync(Reader& in) {
    OwedResync owed;
    TRY(owed.keyspace, read_text(in));
    TRY(owed.table, read_text(in));
    TRY(const auto start, in.i64());
    TRY(const auto end, in.i64());
    owed.range = TokenRange{cql::Token(start), cql::Token(end)};
    if (owed.range->start >= owed.range->end) return fail(Errc::malformed, "a pending resync has an empty token range");
    if (!in.rest().empty()) return fail(Errc::malformed, "a pending range resync has trailing bytes");
    return Owed(std::move(owed));
}

}  // namespace

void begin_owed_resync(std::string_view keyspace, std::string_view table, std::optional<cql::Consistency> first_read,
                       Bytes& out) {
    Writer writer(out);
    writer.u8(static_cast<std::uint8_t>(first_read ? Kind::read_first_resync : Kind::resync));
    if (first_read) writer.u16(static_cast<std::uint16_t>(*first_read));
    write_run(writer, keyspace);
    write_run(writer, table);
}

std::size_t begin_owed_row_resync(std::string_view keyspace, std::string_view table,
                                  std::optional<cql::Consistency> first_read, Bytes& out) {
    Writer writer(out);
    writer.u8(static_cast<std::uint8_t>(Kind::row_resync));
    writer.u16(first_read ? static_cast<std::uint16_t>(*first_read) : 0);
    write_run(writer, keyspace);
    write_run(writer, table);
    const auto key_at = out.size();
    writer.u32(0);
    return key_at;
}

void end_owed_row_resync(std::size_t key_at, std::span<const BytesView> clustering, Bytes& out) {
    store_be(out.data() + key_at, static_cast<std::uint32_t>(out.size() - key_at - 4));
    Writer writer(out);
    write_columns(writer, clustering);
}

void encode_owed_resync(const OwedResync& order, Bytes& out) {
    if (order.range) {
        Writer writer(out);
        writer.u8(static_cast<std::uint8_t>(Kind::range_resync));
        write_run(writer, order.keyspace);
        write_run(writer, order.table);
        writer.i64(order.range->start.value());
        writer.i64(order.range->end.value());
        return;
    }
    if (order.expires != 0) {
        Writer writer(out);
        writer.u8(static_cast<std::uint8_t>(Kind::ending_row_resync));
        writer.u16(order.first_read ? static_cast<std::uint16_t>(*order.first_read) : 0);
        write_run(writer, order.keyspace);
        write_run(writer, order.table);
        write_run(writer, BytesView(order.partition_key));
        write_columns(writer, views_of(order.clustering));
        writer.i64(order.expires);
        return;
    }
    if (!order.clustering.empty()) {
        const auto key_at = begin_owed_row_resync(order.keyspace, order.table, order.first_read, out);
        out.insert(out.end(), order.partition_key.begin(), order.partition_key.end());
        end_owed_row_resync(key_at, views_of(order.clustering), out);
        return;
    }
    begin_owed_resync(order.keyspace, order.table, order.first_read, out);
    out.insert(out.end(), order.partition_key.begin(), order.partition_key.end());
}

void encode_owed_statement(std::optional<Acceptance> acceptance, std::string_view keyspace,
                           const std::vector<OwedPreparedView>& prepared, const std::vector<OwedResync>& rows,
                           BytesView frame, Bytes& out, AddsToLists adds_to_lists, ForBoth for_both) {
    OwedStatementWriter writer(out, acceptance, keyspace, adds_to_lists, for_both);
    for (const auto& one : prepared) writer.add_prepared(one);
    writer.close_prepared();
    for (const auto& row : rows) {
        writer.begin_row(row.keyspace, row.table);
        out.insert(out.end(), row.partition_key.begin(), row.partition_key.end());
        writer.end_row(views_of(row.clustering));
    }
    writer.close_rows();
    out.insert(out.end(), frame.begin(), frame.end());
}

void encode_owed_batch(Acceptance acceptance, const std::vector<OwedResync>& tables, BytesView source_frame,
                       BytesView target_frame, const std::vector<GuardedWrite>& list_writes, Bytes& out) {
    begin_batch(source_frame, list_writes, out);
    encode_owed_statement(acceptance, {}, {}, tables, target_frame, out, AddsToLists::no, ForBoth::yes);
}

OwedStatementWriter::OwedStatementWriter(Bytes& out, std::optional<Acceptance> acceptance, std::string_view keyspace,
                                         AddsToLists adds_to_lists, ForBoth for_both)
    : out_(out) {
    ASSERT(acceptance || for_both == ForBoth::yes);
    Writer writer(out);
    auto kind = adds_to_lists == AddsToLists::yes ? Kind::adds_to_lists : Kind::statement;
    if (for_both == ForBoth::yes) kind = acceptance ? Kind::accepted_for_both : Kind::statement_for_both;
    writer.u8(static_cast<std::uint8_t>(kind));
    write_run(writer, keyspace);
    count_at_ = out.size();
    writer.u16(0);
}

void OwedStatementWriter::add_prepared(const OwedPreparedView& prepared) {
    Writer writer(out_);
    write_run(writer, prepared.id);
    write_run(writer, prepared.text);
    write_run(writer, prepared.keyspace);
    ++count_;
}

void OwedStatementWriter::close_prepared() {
    store_be(out_.data() + count_at_, count_);
    count_ = 0;
    count_at_ = out_.size();
    Writer(out_).u16(0);
}

void OwedStatementWriter::begin_row(std::string_view keyspace, std::string_view table) {
    row_at_ = out_.size();
    Writer writer(out_);
    write_run(writer, keyspace);
    write_run(writer, table);
    key_at_ = out_.size();
    writer.u32(0);
}

void OwedStatementWriter::end_row(std::span<const BytesView> clustering) {
    store_be(out_.data() + key_at_, static_cast<std::uint32_t>(out_.size() - key_at_ - 4));
    Writer writer(out_);
    write_columns(writer, clustering);
    const BytesView row = BytesView(out_).subspan(row_at_);
    if (previous_at_ != 0 && equal(row, BytesView(out_).subspan(previous_at_, row_at_ - previous_at_))) {
        out_.resize(row_at_);  // a batch about one partition
        return;
    }
    previous_at_ = row_at_;
    ++count_;
}

void OwedStatementWriter::close_rows() {
    store_be(out_.data() + count_at_, count_);
}

Result<Owed> decode_owed(BytesView payload) {
    if (const auto [head, rest] = split_head(payload); !head.empty()) {
        if (!split_head(rest).head.empty()) return fail(Errc::malformed, "a pending write has two heads");
        TRY(auto write, decode_owed(rest));
        if (auto* statement = std::get_if<OwedStatement>(&write)) {
            TRY(statement->default_ttls, DefaultTtls::decode(head));
        }
        return write;
    }
    Reader in(payload);
    TRY(const auto kind, in.u8());
    switch (static_cast<Kind>(kind)) {
        case Kind::statement:
        case Kind::adds_to_lists:
        case Kind::statement_for_both:
        case Kind::accepted_for_both:
            return decode_statement(in, static_cast<Kind>(kind));
        case Kind::resync:
        case Kind::read_first_resync:
            return decode_resync(in, static_cast<Kind>(kind));
        case Kind::logged_batch:
            return decode_logged_batch(in);
        case Kind::with_effect: {
            TRY(const auto inner, read_run(in));
            if (!inner.empty() && (inner.front() == kPayloadWithEffect || !split_head(inner).head.empty()))
                return fail(Errc::malformed, "a pending write has two effects");
            return decode_owed(inner);
        }
        case Kind::range_resync:
            return decode_range_resync(in);
        case Kind::row_resync:
        case Kind::ending_row_resync:
            return decode_row_resync(in, static_cast<Kind>(kind));
    }
    return fail(Errc::malformed, "a pending write has the unknown kind " + std::to_string(kind));
}

bool is_resync_payload(BytesView payload) {
    constexpr std::array kResyncs{Kind::resync, Kind::read_first_resync, Kind::range_resync, Kind::row_resync,
                                  Kind::ending_row_resync};
    return !payload.empty() && std::ranges::count(kResyncs, static_cast<Kind>(payload.front())) > 0;
}

bool is_batch_payload(BytesView payload) {
    return !payload.empty() && static_cast<Kind>(payload.front()) == Kind::logged_batch;
}

bool is_list_write_payload(BytesView payload) {
    return !payload.empty() && static_cast<Kind>(payload.front()) == Kind::adds_to_lists;
}

}  // namespace penumbra::sync
