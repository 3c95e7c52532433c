#include "cli/commands/report_files.h"

#include <array>
#include <cerrno>
#include <ostream>
#include <string>
#include <string_view>
#include <system_error>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "cli/render/verify_report.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

/// The JSON file and the page.
std::array<std::filesystem::path, 2> report_paths(const std::filesystem::path& path) {
    const auto with = [&](const char* extension) { return std::filesystem::path(path).replace_extension(extension); };
    return {path.extension() == ".html" ? with(".json") : path, with(".html")};
}

auto cannot_write_report(const std::filesystem::path& path, int error) {
    return fail(Errc::io, fmt::format("cannot write the report {}: {}", printable(path.string()),
                                      std::generic_category().message(error)));
}

Status write_report_file(const std::filesystem::path& path, std::string_view content) {
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (file < 0) return cannot_write_report(path, errno);
    int error = 0;
    while (!content.empty() && error == 0) {
        const auto written = ::write(file, content.data(), content.size());
        if (written >= 0) content.remove_prefix(static_cast<std::size_t>(written));
        if (written < 0 && errno != EINTR) error = errno;
    }
    if (::close(file) != 0 && error == 0) error = errno;
    if (error != 0) return cannot_write_report(path, error);
    return ok();
}

}  // namespace

Status check_report_path(const std::filesystem::path& path) {
    for (const auto& file : report_paths(path)) {
        std::error_code unknown;
        if (std::filesystem::is_directory(file, unknown)) return cannot_write_report(file, EISDIR);
        const auto checked = std::filesystem::exists(file, unknown) ? file : file.parent_path() / ".";
        if (::access(checked.c_str(), W_OK) != 0) return cannot_write_report(file, errno);
    }
    return ok();
}

Status write_report_files(const std::filesystem::path& path, const boost::json::value& report, std::ostream& notes) {
    const auto [data, page] = report_paths(path);
    TRY(write_report_file(data, boost::json::serialize(report) + "\n"));
    TRY(write_report_file(page, verify_report_page(report)));
    notes << fmt::format("penumbra: wrote {} and {}\n", printable(data.string()), printable(page.string()));
    return ok();
}

}  // namespace penumbra::cli
