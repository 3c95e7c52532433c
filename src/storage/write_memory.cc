#include "storage/write_memory.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <new>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

namespace penumbra::storage {

namespace {

// The layout is a Header, and then a RingHeader and `limit` entries for each ring. Zero bytes are an empty ring.
struct alignas(64) Header {
    WriteMemory::Marks marks;
    std::atomic<std::uint32_t> rings;  ///< 0 until they are initialized
};
struct RingHeader {
    WriteRing::Head head;
    std::uint32_t limit;

    WriteRing::Entry* entries() { return reinterpret_cast<WriteRing::Entry*>(this + 1); }
    static RingHeader& of(const WriteRing& ring) { return *reinterpret_cast<RingHeader*>(&ring.head()); }
};
static_assert(sizeof(WriteRing::Entry) == 16);

constexpr std::uint32_t kFirstCapacity = 16'384;

std::size_t ring_bytes(std::uint32_t limit) {
    constexpr std::size_t kLine = alignof(RingHeader);
    return sizeof(RingHeader) + (limit * sizeof(WriteRing::Entry) + kLine - 1) / kLine * kLine;
}

/// The digit is the version of the layout.
std::string name_of_rings(const std::string& run) {
    return "/penumbra-writes-2-" + run;
}

/// 0 if the memory belongs to another user.
std::size_t size_of_own(int fd) {
    struct stat status{};
    return ::fstat(fd, &status) == 0 && status.st_uid == ::geteuid() ? static_cast<std::size_t>(status.st_size) : 0;
}

}  // namespace

Result<std::unique_ptr<WriteMemory>> WriteMemory::create_shared(const StateDirectory& directory, Limits limits) {
    // Only a crash leaves one.
    ::shm_unlink(name_of_rings(directory.previous_run()).c_str());
    const auto name = name_of_rings(directory.run());
    std::unique_ptr<WriteMemory> created(new WriteMemory());
    created->fd_ = ::shm_open(name.c_str(), O_RDWR | O_CREAT | O_EXCL, 0600);
    if (created->fd_ < 0) return fail(system_error("create shared memory", name, errno));
    created->name_ = name;
    TRY(created->initialize(limits));
    return created;
}

Result<std::unique_ptr<WriteMemory>> WriteMemory::create_private(Limits limits) {
    std::unique_ptr<WriteMemory> created(new WriteMemory());
    TRY(created->initialize(limits));
    return created;
}

std::unique_ptr<const WriteMemory> WriteMemory::of_previous(const StateDirectory& directory) {
    std::unique_ptr<WriteMemory> left(new WriteMemory());
    left->fd_ = ::shm_open(name_of_rings(directory.previous_run()).c_str(), O_RDONLY, 0);
    const auto bytes = left->fd_ < 0 ? 0 : size_of_own(left->fd_);
    if (bytes < sizeof(Header) || !left->map(bytes, PROT_READ)) return nullptr;
    auto rest = left->memory_.subspan(sizeof(Header));
    while (rest.size() >= sizeof(RingHeader)) {
        auto& ring = *reinterpret_cast<RingHeader*>(rest.data());
        if (ring_bytes(ring.limit) > rest.size() || ring.limit == 0 || ring.head.capacity > ring.limit) return nullptr;
        left->rings_.emplace_back(ring.head, ring.entries());
        rest = rest.subspan(ring_bytes(ring.limit));
    }
    const std::uint32_t rings = reinterpret_cast<const Header*>(left->memory_.data())->rings;
    if (rings == 0 || rings != left->rings_.size()) return nullptr;
    return left;
}

WriteMemory::~WriteMemory() {
    if (!memory_.empty()) ::munmap(memory_.data(), memory_.size());
    if (fd_ >= 0) ::close(fd_);
    if (!name_.empty()) ::shm_unlink(name_.c_str());
}

Status WriteMemory::map(std::size_t bytes, int protection) {
    void* const memory = ::mmap(nullptr, bytes, protection, fd_ < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED, fd_, 0);
    if (memory == MAP_FAILED) return fail(system_error("map memory", name_, errno));
    memory_ = {static_cast<std::byte*>(memory), bytes};
    return ok();
}

Status WriteMemory::initialize(Limits limits) {
    auto bytes = sizeof(Header);
    for (const auto limit : limits) bytes += ring_bytes(limit);
    if (fd_ >= 0 && ::ftruncate(fd_, static_cast<off_t>(bytes)) != 0)
        return fail(system_error("resize shared memory", name_, errno));
    TRY(map(bytes, PROT_READ | PROT_WRITE));
    TRY(allocate(memory_.data(), sizeof(Header)));
    auto* header = new (memory_.data()) Header();
    auto* next = memory_.data() + sizeof(Header);
    for (const auto limit : limits) {
        const auto capacity = std::min(limit, kFirstCapacity);
        TRY(allocate(next, ring_bytes(capacity)));
        auto* ring = new (next) RingHeader();
        ring->limit = limit;
        ring->head.capacity = capacity;
        rings_.emplace_back(ring->head, ring->entries());
        next += ring_bytes(limit);
    }
    header->rings = static_cast<std::uint32_t>(limits.size());
    return ok();
}

/// A page that is allocated on first use raises SIGBUS if the shared memory is full.
Status WriteMemory::allocate(const void* begin, std::size_t bytes) const {
    if (fd_ < 0) return ok();
    const int error =
        ::posix_fallocate(fd_, static_cast<const std::byte*>(begin) - memory_.data(), static_cast<off_t>(bytes));
    if (error != 0) return fail(system_error("allocate shared memory", name_, error));
    return ok();
}

WriteMemory::Marks& WriteMemory::marks() const {
    return reinterpret_cast<Header*>(memory_.data())->marks;
}

WriteRing::Contents WriteMemory::read(Moment since) const {
    WriteRing::Contents contents;
    for (const auto& ring : rings_) ring.read(since, contents);
    return contents;
}

Status WriteMemory::grow(std::size_t ring, std::uint64_t writes) {
    auto& header = RingHeader::of(rings_[ring]);
    const auto capacity = static_cast<std::uint32_t>(std::min<std::uint64_t>(std::bit_ceil(writes), header.limit));
    if (capacity <= header.head.capacity) return ok();
    TRY(allocate(&header, ring_bytes(capacity)));
    header.head.capacity = capacity;
    return ok();
}

}  // namespace penumbra::storage
