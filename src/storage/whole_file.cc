#include "storage/whole_file.h"

#include "storage/file_system.h"

namespace penumbra::storage {

Status write_whole(const std::filesystem::path& file, std::string_view text) {
    auto& files = FileSystem::system();
    auto fresh = file;
    fresh += ".new";
    TRY(const auto written, files.create(fresh));
    const BytesView bytes = bytes_of(text);
    TRY(written->write_at(0, {&bytes, 1}));
    TRY(written->sync_data());
    TRY(files.rename(fresh, file));
    return files.sync_directory(file.parent_path());
}

}  // namespace penumbra::storage
