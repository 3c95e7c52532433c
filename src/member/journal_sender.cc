#include "member/journal_sender.h"

#include <algorithm>

namespace penumbra::member {

bool JournalSender::has_work() const {
    const auto& member = membership_.member();
    const auto is_ours = [&](const auto& entry) { return entry.second.member == member.self(); };
    return !member.is_leader() && (std::ranges::any_of(member.record().journals, is_ours) || !backlog_.is_empty());
}

Task<void> JournalSender::await_work_or_input() const {
    std::vector<const Notifier*> notifiers(1, &membership_.changed());
    // A leader replays its own journal.
    if (!membership_.member().is_leader()) notifiers.push_back(&backlog_.offers_changed());
    const auto seen = Notifier::version_of(notifiers);
    if (!has_work()) co_await Notifier::wait_for_any(notifiers, seen, Deadline::never());
}

Task<Status> JournalSender::send() {
    constexpr std::size_t kPartBytes = 60 << 10;
    if (!membership_.leader() || !membership_.is_settled()) co_return fail(Errc::unavailable, "no leader is ready");
    const auto record = membership_.member().stored().record;
    if (std::exchange(term_, record->term) != record->term) backlog_.rewind();
    AWAIT_VALUE(const auto items, backlog_.read());
    if (items.empty() && !backlog_.is_empty())
        co_return fail(Errc::unavailable, "a request is still writing to the journal");
    const auto batch = encode(items);
    for (std::size_t at = 0; at == 0 || at < batch.size(); at += kPartBytes) {
        Bytes part;
        Writer out(part);
        out.u64(record->term.value());
        out.u32(static_cast<std::uint32_t>(batch.size()));
        out.u32(static_cast<std::uint32_t>(at));
        out.raw(BytesView(batch).subspan(at, std::min(kPartBytes, batch.size() - at)));
        AWAIT_OK(membership_.links().call(record->leader, std::move(part)));
    }
    // If the receiver is lost already, a second copy is the better one to have.
    if (membership_.member().record().term == record->term) co_await backlog_.remove(&items);
    if (items.empty()) co_await membership_.changed().wait(Deadline::never());  // for the record without our journal
    co_return ok();
}

}  // namespace penumbra::member
