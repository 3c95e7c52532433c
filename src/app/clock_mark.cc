#include "app/clock_mark.h"

#include <array>
#include <utility>

#include "base/bytes.h"
#include "base/log.h"
#include "storage/whole_file.h"

namespace penumbra::app {

std::int64_t ClockMark::read() const {
    const auto stored = storage::read_whole(path_);
    if (!stored || stored->size() != sizeof(std::int64_t)) return 0;
    return load_be<std::int64_t>(bytes_of(*stored).data());
}

Status ClockMark::store(std::int64_t wall_micros) {
    std::array<Byte, sizeof(std::int64_t)> buffer{};
    store_be(buffer.data(), wall_micros);
    const BytesView bytes(buffer);
    if (!file_) {
        TRY(storage::write_whole(path_, text_of(bytes)));
        TRY(file_, storage::FileSystem::system().open(path_));
        return ok();
    }
    // A write in place requires no free space, and a power loss does not tear one sector.
    TRY(file_->write_at(0, {&bytes, 1}));
    return file_->sync_data();
}

Task<void> ClockMark::run(const control::ClockWatch* clocks) {
    for (bool has_failed = false; !stop_.requested();) {
        if (clocks->has_measured()) {
            auto storing = disk_.run([this, now = Shard::here().clock().wall_micros()] { return store(now); });
            const auto stored = co_await std::move(storing);
            if (!std::exchange(has_failed, !stored) && !stored)
                Log("penumbra")
                    .warn("cannot store the time for the next start; retrying", {kv("error", stored.error())});
        }
        co_await sleep(Seconds(1), &stop_);  // between two marks
    }
}

Task<void> ClockMark::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

}  // namespace penumbra::app
