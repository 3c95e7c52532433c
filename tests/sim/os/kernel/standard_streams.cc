#include "sim/os/kernel/standard_streams.h"

#include <cerrno>
#include <cstdio>
#include <iostream>

#include <ext/stdio_sync_filebuf.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"

namespace penumbra::sim::kernel {

namespace {

template <int kDescriptor>
FILE* open_stream() {
    const auto forward = [](void*, const char* data, std::size_t size) -> ssize_t {
        std::size_t done = 0;
        while (done < size) {
            const auto count = write(kDescriptor, data + done, size - done);
            if (count < 0 && errno != EINTR) break;
            if (count > 0) done += static_cast<std::size_t>(count);
        }
        return static_cast<ssize_t>(done);
    };
    FILE* const stream = fopencookie(nullptr, "w", {.write = forward});
    ASSERT(stream != nullptr);
    // A shared buffer would mix the output of processes.
    setvbuf(stream, nullptr, _IONBF, 0);
    stream->_fileno = kDescriptor;
    return stream;
}

/// It runs before other static constructors, since the logger keeps the stream that it first sees.
[[gnu::constructor(101)]] void replace_streams() {
    const std::ios_base::Init streams_exist;
    stdout = open_stream<STDOUT_FILENO>();
    stderr = open_stream<STDERR_FILENO>();
    // The buffers are never freed, because static destructors may still print.
    std::cout.rdbuf(new __gnu_cxx::stdio_sync_filebuf<char>(stdout));
    std::cerr.rdbuf(new __gnu_cxx::stdio_sync_filebuf<char>(stderr));
    std::clog.rdbuf(std::cerr.rdbuf());
}

}  // namespace

bool write_real(int descriptor, std::string_view text) {
    while (!text.empty()) {
        const auto count = syscall(SYS_write, descriptor, text.data(), text.size());
        if (count < 0 && errno != EINTR) return false;
        if (count > 0) text.remove_prefix(static_cast<std::size_t>(count));
    }
    return true;
}

}  // namespace penumbra::sim::kernel
