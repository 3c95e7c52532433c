#include "upgrade/files/directory.h"

#include <cerrno>
#include <charconv>
#include <optional>
#include <sstream>
#include <string>

#include <fmt/format.h>
#include <sys/mman.h>

#include "storage/whole_file.h"
#include "upgrade/files/databases.h"

namespace penumbra::upgrade {

namespace {

constexpr auto* kFormatFile = "format";

/// Nothing if the file is missing.
Result<std::optional<std::string>> read_small_file(storage::FileSystem& files, const std::filesystem::path& path) {
    auto opened = files.open(path);
    if (!opened && opened.error().detail == ENOENT) return std::nullopt;
    TRY(const auto file, std::move(opened));
    TRY(const auto size, file->size());
    Bytes bytes(size);
    TRY(const auto got, file->read_at(0, bytes));
    return std::optional(std::string(text_of(BytesView(bytes).first(got))));
}

/// Hashes without the file `confirmed` all counted. The state "outage" keeps them confirmed, however late the start is.
Status confirm_stored_logins(storage::FileSystem& files, const std::filesystem::path& logins) {
    TRY(const auto hashes, read_small_file(files, logins / "verifiers"));
    if (!hashes) return ok();
    TRY(const auto confirmations, read_small_file(files, logins / "confirmed"));
    // A process that was killed may have renamed the file without this sync.
    if (confirmations) return files.sync_directory(logins);
    std::string text = "outage\n";
    std::istringstream in(*hashes);
    for (std::string user, salt, hash; in >> user >> salt >> hash;) text += user + " -\n";
    return storage::write_whole(logins / "confirmed", text, files);
}

Status upgrade_to_format_2(storage::StateDirectory& directory, Proxy proxy, storage::FileSystem& files) {
    // Otherwise a start that ends in this step would hide the last writes of the previous process from the next one.
    if (proxy == Proxy::single) {
        TRY(directory.defer_run());
    }
    // The ledger is first, because earlier releases refuse the directory from then on.
    TRY(upgrade_schema_ledger(directory.path() / "schema.db"));
    TRY(upgrade_undo_log(directory.path() / "undo.db"));
    TRY(wipe_role_statements(directory.path() / "prepared.db"));
    TRY(confirm_stored_logins(files, directory.path() / "logins"));
    // Only a crash leaves these counters of open writes. Without them, that crash puts every scope in doubt.
    ::shm_unlink(("/penumbra-writes-1-" + directory.previous_run()).c_str());
    return storage::write_whole(directory.path() / kFormatFile, "2\n", files);
}

Result<int> parse_format(const std::filesystem::path& directory, const std::optional<std::string>& text) {
    if (!text) return 1;
    int format = 0;
    std::from_chars(text->data(), text->data() + text->size(), format);
    if (format < 1) {
        return fail(Errc::corrupt, fmt::format("{} is damaged. Remove it, and the next start checks the directory",
                                               (directory / kFormatFile).native()));
    }
    if (format <= kDirectoryFormat) return format;
    return fail(Errc::unsupported,
                fmt::format("{} has format {}, and this penumbra reads formats up to {}. There is no downgrade: start "
                            "the newer penumbra that wrote it",
                            directory.native(), format, kDirectoryFormat));
}

}  // namespace

Status check_directory_format(const std::filesystem::path& directory) {
    // FileSystem::open() would need the right to write.
    auto read = storage::read_whole(directory / kFormatFile);
    if (!read && (read.error().detail == ENOENT || read.error().detail == ENOTDIR)) return ok();
    TRY(const auto text, std::move(read));
    TRY(parse_format(directory, text));
    return ok();
}

Status upgrade_files(storage::StateDirectory& directory, Proxy proxy, storage::FileSystem& files) {
    TRY(const auto text, read_small_file(files, directory.path() / kFormatFile));
    TRY(const int format, parse_format(directory.path(), text));
    if (format == kDirectoryFormat) return ok();
    auto done = upgrade_to_format_2(directory, proxy, files);
    if (!done && done.error().code == Errc::io && directory.room().give_up())
        done = upgrade_to_format_2(directory, proxy, files);
    if (done) return ok();
    auto error = std::move(done).error().in(fmt::format("cannot upgrade {}", directory.path().native()));
    if (error.code == Errc::io) error.what += ". If the disk is full, free 16 MB. The next start continues the upgrade";
    return fail(std::move(error));
}

}  // namespace penumbra::upgrade
