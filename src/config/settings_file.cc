#include "config/settings_file.h"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <optional>
#include <utility>

#include <boost/locale/encoding_utf.hpp>
#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "base/typed_text.h"

namespace penumbra::config {

namespace {

/// The parser says where it gave up, seldom why.
std::string cause_of(const YAML::Exception& error, std::string_view text, std::string_view file_name) {
    const int line = error.mark.line + 1;
    if (const auto slip = find_yaml_slip(text, line))
        return fmt::format("{}:{}:{}: {}", file_name, slip->line, slip->column, slip->what);
    return fmt::format("{}:{}:{}: not YAML: {}", file_name, line, error.mark.column + 1, error.msg);
}

/// The parser also begins a second document where a slip has made plain text of the first one.
std::string cause_of_second(const YAML::Node& second, std::string_view text, std::string_view file_name) {
    const int begins = second.Mark().line + 1;
    for (int line = 1; line <= begins; ++line) {
        if (line > 1 && line_of(text, line).starts_with("---"))
            return fmt::format("{}:{}: `---` begins a second document, which would be ignored: remove it", file_name,
                               line);
    }
    for (int line = 1; line <= begins; ++line) {
        if (const auto slip = find_yaml_slip(text, line))
            return fmt::format("{}:{}:{}: {}", file_name, slip->line, slip->column, slip->what);
    }
    return fmt::format("{}:{}: this line begins a second document, which would be ignored", file_name, begins);
}

/// Flattens the tree and collects what is wrong with it.
class Flattener {
  public:
    explicit Flattener(std::string_view file_name) : file_name_(file_name) {}

    void read(const YAML::Node& node, const std::string& prefix) {
        for (const auto& pair : node) {
            if (!pair.first.IsScalar()) {
                wrong(pair.first, "expected a setting's name");
                continue;
            }
            if (!is_plain(pair.first)) continue;
            read_value(pair.first, pair.second,
                       prefix.empty() ? pair.first.Scalar() : prefix + "." + pair.first.Scalar());
        }
    }

    std::vector<FileEntry> entries;
    std::string problems;

  private:
    void read_value(const YAML::Node& key, const YAML::Node& value, const std::string& name) {
        switch (value.Type()) {
            case YAML::NodeType::Map:
                read(value, name);
                break;
            case YAML::NodeType::Scalar:
                if (is_plain(value)) add(key, value, name, value.Scalar());
                break;
            case YAML::NodeType::Sequence: {
                std::string joined;
                for (const auto& element : value) {
                    if (!element.IsScalar())
                        return wrong(element, fmt::format("'{}' takes a list of plain values", name));
                    if (!is_plain(element)) return;
                    joined += (joined.empty() ? "" : ",") + element.Scalar();
                }
                add(key, value, name, std::move(joined));
                break;
            }
            case YAML::NodeType::Null:
            case YAML::NodeType::Undefined:
                wrong(key, fmt::format("'{}' has no value; remove the line to use the default", name));
        }
    }

    /// Within quotes every character is meant.
    bool is_plain(const YAML::Node& value) {
        const auto why = value.Tag() == "!" ? std::nullopt : look_alike(value.Scalar());
        if (why) wrong(value, fmt::format("'{}' contains {}", value.Scalar(), *why));
        return !why;
    }

    void add(const YAML::Node& key, const YAML::Node& value, const std::string& name, std::string text) {
        entries.push_back({name, std::move(text), key.Mark().line + 1, key.Mark().column + 1, value.Mark().column + 1});
    }

    void wrong(const YAML::Node& where, std::string_view what) {
        problems += fmt::format("{}{}:{}:{}: {}", problems.empty() ? "" : "\n", file_name_, where.Mark().line + 1,
                                where.Mark().column + 1, what);
    }

    std::string_view file_name_;
};

bool is_utf8(std::string_view text) {
    namespace conv = boost::locale::conv;
    return conv::utf_to_utf<char>(std::string(text), conv::skip) == text;
}

}  // namespace

Result<std::string> decode_text(std::string_view bytes, std::string_view file_name) {
    auto text = decode_typed_text(bytes, file_name);
    if (!text) return fail(Errc::invalid_argument, text.error().what);
    if (!is_utf8(text.value())) {
        const auto last = static_cast<int>(std::ranges::count(text.value(), '\n')) + 1;
        int line = 1;
        while (line < last && is_utf8(line_of(text.value(), line))) ++line;
        return fail(
            Errc::invalid_argument,
            fmt::format("{}:{}: not UTF-8, but perhaps an older code page: save the file as UTF-8", file_name, line));
    }
    return text;
}

Result<std::vector<FileEntry>> read_entries(std::string_view bytes, std::string_view file_name) {
    TRY(const auto text, decode_text(bytes, file_name));
    Flattener flat(file_name);
    try {
        const auto documents = YAML::LoadAll(text);
        if (documents.size() > 1) return fail(Errc::invalid_argument, cause_of_second(documents[1], text, file_name));
        if (documents.empty() || documents[0].IsNull()) return flat.entries;
        if (!documents[0].IsMap())
            return fail(Errc::invalid_argument,
                        fmt::format("{}:{}:{}: expected lines of `name: value`", file_name,
                                    documents[0].Mark().line + 1, documents[0].Mark().column + 1));
        flat.read(documents[0], "");
    } catch (const YAML::Exception& error) {
        return fail(Errc::invalid_argument, cause_of(error, text, file_name));
    }
    if (!flat.problems.empty()) return fail(Errc::invalid_argument, flat.problems);
    return std::move(flat.entries);
}

Result<std::string> read_text_file(const std::filesystem::path& path) {
    std::error_code error;
    const auto size = std::filesystem::file_size(path, error);
    if (error) return fail(Errc::invalid_argument, fmt::format("cannot read {}: {}", path.string(), error.message()));
    if (size > 1 << 20)
        return fail(Errc::invalid_argument, fmt::format("{} is larger than 1 MiB: not a settings file", path.string()));
    std::ifstream in(path, std::ios::binary);
    std::string text(size, '\0');
    if (!in.read(text.data(), static_cast<std::streamsize>(size)))
        return fail(system_error("read", path.string(), errno));
    return text;
}

Result<std::string> read_secret_file(const std::filesystem::path& path) {
    TRY(const auto bytes, read_text_file(path));
    TRY(auto text, decode_text(bytes, path.native()));
    if (text.ends_with('\n')) text.pop_back();
    if (text.empty()) return fail(Errc::invalid_argument, fmt::format("{} is empty", path.native()));
    if (text.find('\n') != std::string::npos)
        return fail(Errc::invalid_argument,
                    fmt::format("{} has more than one line; it must contain only the password", path.native()));
    return text;
}

}  // namespace penumbra::config
