#include "yaml/map_file.h"

#include <string>
#include <utility>

#include "base/input_file.h"
#include "base/typed_text.h"

namespace penumbra::yaml {

Result<Node> parse_map(std::string_view text, std::string_view file_name, YamlLimits limits) {
    limits.allows_look_alikes = false;
    Diagnostics problems{std::string(file_name)};
    auto documents = read_yaml(text, problems, limits);
    if (problems.errors() > 0) return fail(Errc::invalid_argument, problems.summary());
    if (documents.empty()) return Node::map();
    auto& root = documents.front().root;
    if (root.is_map() && documents.size() == 1) return std::move(root);

    if (root.is_map()) {
        problems.error(documents[1].root.mark, {}, "this line begins a second document, which would be ignored",
                       "remove the `---` above it");
    } else if (auto slip = find_yaml_slip(text, root.mark.line)) {
        problems.error({slip->line, slip->column}, {}, std::move(slip->what));
    } else {
        problems.error(root.mark, {}, "expected lines of `name: value`");
    }
    return fail(Errc::invalid_argument, problems.summary());
}

Result<Node> read_map_file(const std::filesystem::path& file) {
    TRY(const auto text, read_typed_file(file, {.most_bytes = YamlLimits().bytes, .is_read_again = true}));
    return parse_map(text, file.native());
}

}  // namespace penumbra::yaml
