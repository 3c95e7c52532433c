#include "storage/whole_file.h"

#include <array>
#include <cerrno>
#include <fstream>

namespace penumbra::storage {

Status write_whole(const std::filesystem::path& file, std::string_view text, FileSystem& files) {
    auto fresh = file;
    fresh += ".new";
    TRY(const auto written, files.create(fresh));
    const BytesView bytes = bytes_of(text);
    TRY(written->write_at(0, {&bytes, 1}));
    TRY(written->sync_data());
    TRY(files.rename(fresh, file));
    return files.sync_directory(file.parent_path());
}

Result<std::string> read_whole(const std::filesystem::path& file) {
    std::ifstream in(file, std::ios::binary);
    if (!in) return fail(system_error("open", file.string(), errno));
    std::string text;
    std::array<char, 16 << 10> block{};
    while (in.read(block.data(), block.size()).gcount() > 0)
        text.append(block.data(), static_cast<std::size_t>(in.gcount()));
    if (in.bad()) return fail(system_error("read", file.string(), errno));
    return text;
}

}  // namespace penumbra::storage
