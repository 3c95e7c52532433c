#include "fleet/codec.h"

#include <utility>

#include <fmt/format.h>

#include "fleet/wire.h"

namespace penumbra::fleet {

namespace {

constexpr std::uint8_t kForwarded = 1;
constexpr std::uint8_t kVerified = 2;

struct RecordLayout : WireLayout {
    static constexpr bool kRequiresOrder = true;

    static void fields(auto& wire, Is<FormerJournal> auto& journal) {
        wire(journal.member, journal.state);
        wire.require(journal.state <= FormerJournal::State::lost, "the fleet record has an unknown journal state {}",
                     std::to_underlying(journal.state));
        wire(journal.scopes);
    }
    static void fields(WireWriter<RecordLayout>& out, const ScopeRecord& scope) {
        out(scope.phase, scope.forwarded ? kForwarded : std::uint8_t{0}, scope.forwarded.value_or(Epoch(0)));
    }
    static void fields(WireReader<RecordLayout>& in, ScopeRecord& scope) {
        std::uint8_t flags = 0;
        Epoch since;
        in(scope.phase, flags, since);
        in.require(scope.phase <= routing::kPhases.back() && flags <= (kForwarded | kVerified),
                   "the fleet record has a scope with an invalid phase ({}) or flags ({})",
                   std::to_underlying(scope.phase), flags);
        if ((flags & kForwarded) != 0) scope.forwarded = since;
        in.require(scope.forwarded || !routing::is_shadowed(scope.phase),
                   "the fleet record has a shadowed scope that is not forwarded");
    }
};

void first_part(auto& wire, Is<Record> auto& record) {
    std::map<Term, MemberId> of_protocol_1;  // NOLINT(misc-const-correctness): a reader fills it
    wire(record.term, record.leader, record.write, record.epoch, record.members, record.removed, of_protocol_1,
         record.scopes);
}

void second_part(auto& wire, Is<Record> auto& record) {
    wire(record.needs_store, record.announced, record.generation, record.journals, record.history);
}

}  // namespace

void encode(const Record& record, Writer& out, Protocol protocol) {
    WireWriter<RecordLayout> wire(out.out());
    first_part(wire, record);
    if (protocol != Protocol::v1) second_part(wire, record);
}

Result<Record> decode_record(Reader& in) {
    WireReader<RecordLayout> wire(in);
    Record record;
    first_part(wire, record);
    if (!in.done()) second_part(wire, record);
    TRY(wire.status());
    return record;
}

void encode(const Message& message, Revision known, Protocol protocol, Bytes& out) {
    const bool is_v2 = protocol == Protocol::v2;
    WireWriter<RecordLayout> wire(out);
    wire(protocol, static_cast<std::uint8_t>(message.what.index()));
    if (const auto* beat = std::get_if<Beat>(&message.what)) {
        wire(beat->term, beat->round, beat->echo);
        if (is_v2) wire(beat->written.value());
    } else if (const auto* answer = std::get_if<Answer>(&message.what)) {
        wire(answer->term, answer->round, answer->settled);
    } else if (const auto* offer = std::get_if<Relieve>(&message.what)) {
        wire(offer->term, offer->round);
        if (is_v2) wire(offer->pending, offer->is_calm);
    }
    if (message.stored.revision <= known) return wire(Revision(0));
    wire(message.stored.revision);
    first_part(wire, *message.stored.record);
    if (is_v2) second_part(wire, *message.stored.record);
}

Result<Message> decode(BytesView bytes) {
    if (bytes.size() > kLongestMessage) {
        return fail(Errc::malformed, fmt::format("a message of {} bytes from another proxy is too long", bytes.size()));
    }
    Reader in(bytes);
    TRY(const auto version, in.u8());
    const bool is_v2 = Protocol{version} == Protocol::v2;
    if (!is_v2 && Protocol{version} != Protocol::v1) {
        return fail(Errc::unsupported,
                    fmt::format("another proxy uses fleet protocol version {}; this proxy supports 1 and 2", version));
    }
    Message message;
    TRY(const auto kind, in.u8());
    WireReader<RecordLayout> wire(in);
    if (kind == 0) {
        auto& beat = message.what.emplace<Beat>();
        wire(beat.term, beat.round, beat.echo);
        if (is_v2) wire(beat.written.emplace());
    } else if (kind == 1) {
        auto& answer = message.what.emplace<Answer>();
        wire(answer.term, answer.round, answer.settled);
    } else if (kind == 2) {
        message.what = Hello{};
    } else if (kind == 3) {
        auto& offer = message.what.emplace<Relieve>();
        wire(offer.term, offer.round);
        if (is_v2) wire(offer.pending, offer.is_calm);
    } else {
        return fail(Errc::malformed, fmt::format("another proxy sent a message of unknown kind {}", kind));
    }
    wire(message.stored.revision);
    if (message.stored.revision != Revision(0)) {
        Record record;
        first_part(wire, record);
        if (is_v2) second_part(wire, record);
        message.stored.record = std::make_shared<const Record>(std::move(record));
    }
    TRY(wire.status());
    if (!in.done())
        return fail(Errc::malformed, fmt::format("{} extra bytes after a message from another proxy", in.left()));
    return message;
}

}  // namespace penumbra::fleet
