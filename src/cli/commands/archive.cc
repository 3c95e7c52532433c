#include "cli/commands/archive.h"

#include <cerrno>
#include <numeric>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <zlib.h>

#include "base/assert.h"
#include "base/output_file.h"

namespace penumbra::cli {

namespace {

constexpr std::size_t kBlock = 512;

Result<std::string> gzipped(std::string_view text) {
    constexpr int kWithGzipHeader = 15 + 16;
    constexpr int kDefaultMemory = 8;
    z_stream stream{};
    if (deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, kWithGzipHeader, kDefaultMemory, Z_DEFAULT_STRATEGY) !=
        Z_OK)
        return fail(Errc::internal, "zlib cannot start");
    std::string out(deflateBound(&stream, text.size()), '\0');
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));  // zlib only reads it
    stream.avail_in = static_cast<uInt>(text.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    const auto ended = deflate(&stream, Z_FINISH);
    out.resize(stream.total_out);
    deflateEnd(&stream);
    if (ended != Z_STREAM_END) return fail(Errc::internal, "zlib cannot compress the archive");
    return out;
}

}  // namespace

void Archive::add(std::string_view name, std::string_view text) {
    // POSIX ustar: https://pubs.opengroup.org/onlinepubs/9699919799/utilities/pax.html
    std::string head(kBlock, '\0');
    const auto put = [&](std::size_t at, const std::string& field) { head.replace(at, field.size(), field); };
    const auto path = fmt::format("{}/{}", folder_, name);
    ASSERT(path.size() < 100);
    put(0, path);
    put(100, "0000600");
    put(108, "0000000");
    put(116, "0000000");
    put(124, fmt::format("{:011o}", text.size()));
    put(136, fmt::format("{:011o}", time_));
    put(148, "        ");  // the checksum counts itself as spaces
    put(156, "0");
    put(257, "ustar");
    put(263, "00");
    const auto sum = std::accumulate(head.begin(), head.end(), 0U,
                                     [](unsigned all, char c) { return all + static_cast<unsigned char>(c); });
    put(148, fmt::format("{:06o}", sum));
    head[154] = '\0';
    tar_ += head;
    tar_ += text;
    tar_.append((kBlock - text.size() % kBlock) % kBlock, '\0');
}

Status Archive::write(const std::string& path) const {
    TRY(const auto packed, gzipped(tar_ + std::string(2 * kBlock, '\0')));
    if (path == "-") return write_output(path, packed);
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0) return fail(system_error("create", path, errno));
    std::string_view left = packed;
    int failed = 0;
    while (!left.empty() && !failed) {
        const auto sent = ::write(file, left.data(), left.size());
        if (sent < 0 && errno != EINTR) failed = errno;
        if (sent > 0) left.remove_prefix(static_cast<std::size_t>(sent));
    }
    if (::close(file) != 0 && !failed) failed = errno;
    if (!failed) return ok();
    ::unlink(path.c_str());  // half an archive cannot be read
    return fail(system_error("write", path, failed));
}

}  // namespace penumbra::cli
