#include "cli/commands/report_files.h"

#include <array>
#include <cerrno>
#include <ostream>
#include <string>
#include <string_view>
#include <system_error>

#include <fmt/format.h>
#include <unistd.h>

#include "base/output_file.h"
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

}  // namespace

Status check_report_path(const std::filesystem::path& path) {
    if (path == "-") return ok();
    for (const auto& file : report_paths(path)) {
        std::error_code unknown;
        if (std::filesystem::is_directory(file, unknown)) return cannot_write_report(file, EISDIR);
        const auto checked = std::filesystem::exists(file, unknown) ? file : file.parent_path() / ".";
        if (::access(checked.c_str(), W_OK) != 0) return cannot_write_report(file, errno);
    }
    return ok();
}

Status write_report_files(const std::filesystem::path& path, const boost::json::value& report, const std::string& html,
                          std::ostream& notes) {
    const auto [data, page] = report_paths(path);
    TRY(write_output(data, boost::json::serialize(report) + "\n", 0600));
    if (path == "-") return ok();
    TRY(write_output(page, html, 0600));
    notes << fmt::format("penumbra: wrote {} and {}\n", printable(data.string()), printable(page.string()));
    return ok();
}

}  // namespace penumbra::cli
