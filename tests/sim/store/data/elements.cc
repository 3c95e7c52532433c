#include "sim/store/data/elements.h"

#include <cstdint>
#include <utility>

#include "cql/select/memory_table.h"
#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::sim {

using cql::TypeKind;

std::vector<cql::Cell> split(const cql::DataType& type, BytesView value) {
    std::vector<cql::Cell> parts;
    if (value.empty()) return parts;
    cql::Elements elements(type, value);
    for (cql::Element element; elements.next(element).value();) parts.push_back(cql::owned(element.value));
    return parts;
}

Bytes join(const cql::DataType& type, const std::vector<cql::Cell>& elements) {
    cql::ElementsBuilder builder(type);
    for (const auto& element : elements) builder.add(cql::view_of(element));
    return std::move(builder).finish_sorted();
}

Bytes field_path(std::size_t field) {
    return cql::encode_smallint(static_cast<std::int16_t>(field));
}

cql::Cell element_at(const cql::DataType& type, const cql::Cell& value, BytesView key) {
    if (!value) return std::nullopt;
    const auto parts = split(type, *value);
    if (type.kind == TypeKind::list || type.kind == TypeKind::udt) {
        const std::size_t index =
            type.kind == TypeKind::list ? load_be<std::uint32_t>(key.data()) : load_be<std::uint16_t>(key.data());
        return index < parts.size() ? parts[index] : std::nullopt;
    }
    const std::size_t step = type.kind == TypeKind::map ? 2 : 1;
    for (std::size_t i = 0; i < parts.size(); i += step) {
        if (cql::compare_values(*type.elements[0], *parts[i], key) == 0) return parts[i + step - 1];
    }
    return std::nullopt;
}

}  // namespace penumbra::sim
