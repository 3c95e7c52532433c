#include "routing/ownership.h"

#include "cql/language/lexer.h"

namespace penumbra::routing {

std::string bare_object_name(std::string_view printed) {
    const auto first = cql::Lexer(printed).next();
    if (first.kind != cql::TokenKind::quoted) return std::string(printed.substr(0, printed.find('(')));
    cql::Decoder decoder(printed);
    return std::string(decoder.decode(first));
}

}  // namespace penumbra::routing
