#include "fleet/codec.h"

#include <array>
#include <utility>

#include <fmt/format.h>

#include "fleet/wire.h"

namespace penumbra::fleet {

namespace {

constexpr std::uint8_t kForwarded = 1;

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
        in.require(scope.phase <= routing::kPhases.back() && flags <= kForwarded,
                   "the fleet record has a scope with an invalid phase ({}) or flags ({})",
                   std::to_underlying(scope.phase), flags);
        if (flags == kForwarded) scope.forwarded = since;
        in.require(scope.forwarded || !routing::is_shadowed(scope.phase),
                   "the fleet record has a shadowed scope that is not forwarded");
    }
    static void fields(auto& wire, Is<Record> auto& record) {
        std::uint32_t reserved = 0;  // NOLINT(misc-const-correctness): a reader fills it
        wire(record.term, record.leader, record.write, record.epoch, record.members, record.removed, reserved);
        wire.require(reserved == 0, "the fleet record has {} in a reserved field", reserved);
        wire(record.scopes, record.needs_store, record.announced, record.generation, record.journals, record.history);
    }
    static void fields(auto& wire, Is<Beat> auto& beat) { wire(beat.term, beat.round, beat.echo, beat.written); }
    static void fields(auto& wire, Is<Answer> auto& answer) { wire(answer.term, answer.round, answer.settled); }
    static void fields(auto& /*wire*/, Is<Hello> auto& /*hello*/) {}
    static void fields(auto& wire, Is<Relieve> auto& offer) {
        wire(offer.term, offer.round, offer.pending, offer.is_calm);
    }
};

}  // namespace

void encode(const Record& record, Writer& out) {
    WireWriter<RecordLayout> wire(out.out());
    wire(record);
}

Result<Record> decode_record(Reader& in) {
    WireReader<RecordLayout> wire(in);  // NOLINT(misc-const-correctness): reading changes it
    Record record;
    wire(record);
    TRY(wire.status());
    return record;
}

void encode(const Message& message, Revision known, Bytes& out) {
    WireWriter<RecordLayout> wire(out);
    wire(static_cast<std::uint8_t>(message.what.index()));
    std::visit(wire, message.what);
    if (message.stored.revision <= known) return wire(Revision(0));
    wire(message.stored.revision, *message.stored.record);
}

Result<Message> decode(BytesView bytes) {
    if (bytes.size() > kLongestMessage) {
        return fail(Errc::malformed, fmt::format("a message of {} bytes from another proxy is too long", bytes.size()));
    }
    Reader in(bytes);
    TRY(const auto kind, in.u8());
    const std::array<decltype(Message::what), 4> kinds{Beat{}, Answer{}, Hello{}, Relieve{}};
    if (kind >= kinds.size())
        return fail(Errc::malformed, fmt::format("another proxy sent a message of unknown kind {}", kind));
    Message message{{}, kinds.at(kind)};
    WireReader<RecordLayout> wire(in);
    std::visit(wire, message.what);
    wire(message.stored.revision);
    if (message.stored.revision != Revision(0)) {
        Record record;
        wire(record);
        message.stored.record = std::make_shared<const Record>(std::move(record));
    }
    TRY(wire.status());
    if (!in.done())
        return fail(Errc::malformed, fmt::format("{} extra bytes after a message from another proxy", in.left()));
    return message;
}

}  // namespace penumbra::fleet
