#pragma once

#include <cstdint>
#include <string>
#include <vector>

/// The command line as it is declared: what completion and the man page are made from.
namespace penumbra::cli {

struct DeclaredOption {
    std::vector<std::string> names;  ///< "-o", "--output"
    std::string value;               ///< "FORMAT"; empty: it takes none
    std::vector<std::string> choices;
    std::string help;
};

struct DeclaredVerb {
    enum class Names : std::uint8_t { none, migrations, tenants, clusters, files };  ///< what its own argument is

    std::string words;      ///< "migration show"
    std::string arguments;  ///< "NAME"
    std::string summary;
    std::string more;
    std::vector<DeclaredOption> options;
    Names names = Names::none;
};

}  // namespace penumbra::cli
