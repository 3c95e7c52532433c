#include "cql/names/frame_renamer.h"

#include <utility>

#include "base/assert.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/names/renamed_response.h"
#include "cql/names/renamed_text.h"
#include "cql/protocol/cursor.h"

namespace penumbra::cql {

namespace {

/// It is longer than the ids of servers, which have 16 bytes.
constexpr std::string_view kTextIdPrefix = "penumbra-text-id:";

bool is_text_id(BytesView id) {
    return text_of(id).starts_with(kTextIdPrefix);
}

FrameView own_frame(BytesView bytes, Direction direction) {
    const auto scan = next_frame(bytes, direction, UINT32_MAX);
    ASSERT(scan.verdict == FrameVerdict::complete && scan.total == bytes.size());
    return scan.frame;
}

}  // namespace

void FrameRenamer::request(Bytes& out, std::size_t from, std::string_view keyspace) {
    const auto frame = own_frame(BytesView(out).subspan(from), Direction::request);
    // The connection drops a response for which it has no memory.
    if (!expected_.empty()) expected_.erase(frame.header.stream);
    Bytes translated;
    if (auto done = translate(frame, keyspace, translated); !done) [[unlikely]] {
        expected_.insert_or_assign(frame.header.stream, std::move(done).error());
        encode_options(translated, {.version = frame.version(), .stream = frame.header.stream});
    }
    if (translated.empty()) return;
    out.resize(from);
    out.insert(out.end(), translated.begin(), translated.end());
}

Status FrameRenamer::translate(const FrameView& frame, std::string_view keyspace, Bytes& out) {
    switch (frame.header.opcode) {
        case Opcode::execute:
            return translate_execute(frame, keyspace, out);
        case Opcode::query:
            return translate_query(frame, keyspace, out);
        case Opcode::prepare:
            return translate_prepare(frame, keyspace, out);
        case Opcode::batch:
            return translate_batch(frame, keyspace, out);
        default:
            return ok();
    }
}

Result<std::string> FrameRenamer::text_for_target(const Statement& statement, std::string_view keyspace) const {
    for (const auto& part : statement.parts()) {
        if (part.is_dml() && !keyspace_column(part.table, keyspace).empty())
            return fail(Errc::unsupported, "Penumbra cannot apply map-keyspace to a write of this system table");
    }
    return renamed_statement(statement, map_->to_target());
}

Status FrameRenamer::rename_field(std::size_t at, std::optional<std::string_view> keyspace) {
    if (!keyspace) return ok();
    TRY(const auto name, renamed_keyspace(*keyspace, map_->to_target()));
    replace_string(edit_, at, *keyspace, name);
    return ok();
}

Status FrameRenamer::translate_query(const FrameView& frame, std::string_view keyspace, Bytes& out) {
    TRY(const auto query, decode_query(frame));
    const auto& parameters = query.parameters;
    keyspace = parameters.keyspace.value_or(keyspace);
    edit_.reset(frame);
    auto statement = parse(query.query);
    std::string edited;
    if (has_names_in_rows(statement, keyspace)) {
        TRY(auto read, SystemRead::begin(statement, keyspace, parameters, map_->to_target(), edit_, edited));
        expected_.emplace(frame.header.stream, std::move(read));
        statement = parse(edited);
    }
    TRY(const auto text, text_for_target(statement, keyspace));
    edit_.replace_query(query, text);
    TRY(rename_field(parameters.keyspace_at, parameters.keyspace));
    edit_.append_to(out);
    return ok();
}

Status FrameRenamer::translate_prepare(const FrameView& frame, std::string_view keyspace, Bytes& out) {
    TRY(const auto prepare, decode_prepare(frame));
    keyspace = prepare.keyspace.value_or(keyspace);
    const auto statement = parse(prepare.query);
    if (has_names_in_rows(statement, keyspace)) {
        TRY(SystemRead::check(statement, keyspace, map_->to_target()));
        TextId own{std::string(kTextIdPrefix)};
        own.id += keyspace.empty() ? std::string(prepare.query) : qualify(statement, keyspace);
        if (own.id.size() > 0xFFFF)
            return fail(Errc::unsupported,
                        "with map-keyspace, a prepared read whose rows name keyspaces has at most 64 KiB");
        expected_.emplace(frame.header.stream, std::move(own));
    }
    TRY(const auto text, text_for_target(statement, keyspace));
    edit_.reset(frame);
    edit_.replace_query(prepare, text);
    // The text has a length before it, and flags after it.
    TRY(rename_field(prepare.query_at + 4 + prepare.query.size() + 4, prepare.keyspace));
    edit_.append_to(out);
    return ok();
}

Status FrameRenamer::translate_execute(const FrameView& frame, std::string_view keyspace, Bytes& out) {
    // A statement has its keyspace from its PREPARE. Servers ignore the field in an EXECUTE.
    TRY(const auto prefix, read_request_prefix(frame));
    if (!is_text_id(Cursor(frame.body(), prefix.size).short_bytes())) [[likely]]
        return ok();
    TRY(const auto execute, decode_execute(frame));
    Bytes text;
    Writer writer(text);
    write_long_string(writer, text_of(execute.id).substr(kTextIdPrefix.size()));
    edit_.reset(frame);
    edit_.splice(execute.id_at, execute.parameters.consistency_at - execute.id_at, text);
    // A QUERY has no id of its columns, so the node could not tell that the caller knows other ones.
    if (execute.result_metadata_id) edit_.ask_for_metadata(execute.parameters);
    Bytes query;
    edit_.append_to(query);
    query[kOpcodeAt] = static_cast<Byte>(Opcode::query);
    return translate_query(own_frame(query, Direction::request), keyspace, out);
}

Status FrameRenamer::translate_batch(const FrameView& frame, std::string_view keyspace, Bytes& out) {
    TRY(const auto batch, decode_batch(frame));
    const auto& parameters = batch.parameters;
    bool has_text = false;
    edit_.reset(frame);
    for (const auto& child : batch.children) {
        if (is_text_id(child.id)) return fail(Errc::unsupported, "a batch may only contain UPDATE, INSERT and DELETE");
        if (child.prepared) continue;
        TRY(const auto text, text_for_target(parse(child.query), parameters.keyspace.value_or(keyspace)));
        edit_.replace_query(child, text);
        has_text = true;
    }
    TRY(rename_field(parameters.keyspace_at, parameters.keyspace));
    if (has_text || parameters.keyspace) edit_.append_to(out);
    return ok();
}

std::optional<FrameView> FrameRenamer::response(const FrameView& frame, Bytes& buffer) {
    const auto renamed = rename_response(frame, map_->to_source(), edit_);
    if (renamed == Renamed::hidden) return std::nullopt;
    auto shown = frame;
    if (renamed == Renamed::yes) {
        buffer.clear();
        edit_.append_to(buffer);
        shown = own_frame(buffer, Direction::response);
    }
    const auto expected = expected_.extract(frame.header.stream);
    if (!expected) [[likely]]
        return shown;
    Bytes finished;
    if (const auto done = finish(expected.mapped(), shown, finished); !done) {
        const bool is_refusal = std::holds_alternative<Error>(expected.mapped());
        const auto code = !is_refusal                            ? ErrorCode::server_error
                          : done.error().code == Errc::malformed ? ErrorCode::syntax_error
                                                                 : ErrorCode::invalid;
        encode_error(finished, {.version = frame.version(), .stream = frame.header.stream}, {code, done.error().what});
    }
    if (finished.empty()) return shown;
    buffer = std::move(finished);
    return own_frame(buffer, Direction::response);
}

Status FrameRenamer::finish(const Expected& expected, const FrameView& frame, Bytes& out) {
    if (const auto* refusal = std::get_if<Error>(&expected)) return fail(*refusal);
    if (frame.header.opcode != Opcode::result) return ok();
    if (const auto* read = std::get_if<SystemRead>(&expected)) {
        // A LIST of nothing has no rows at all.
        TRY(const auto kind, peek_result_kind(frame));
        return kind == ResultKind::rows ? read->answer(frame, map_->to_source(), out) : ok();
    }
    TRY(const auto prepared, decode_prepared(frame));
    edit_.reset(frame);
    edit_.replace_id(prepared, bytes_of(std::get<TextId>(expected).id));
    edit_.append_to(out);
    return ok();
}

}  // namespace penumbra::cql
