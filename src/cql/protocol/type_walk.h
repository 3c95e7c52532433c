#pragma once

#include <cstdint>

#include <boost/container/small_vector.hpp>

#include "cql/protocol/cursor.h"
#include "cql/types/type.h"

namespace penumbra::cql {

/// Moves the cursor past one type, however deeply it is nested. `read_class` must take the [string] of a custom type
/// from the cursor, and `read_keyspace` that of a user type's keyspace.
template <class ReadClass, class ReadKeyspace>
void walk_type(Cursor& in, ReadClass read_class, ReadKeyspace read_keyspace) {
    struct Level {
        std::uint16_t types_left = 1;
        bool has_field_names = false;
    };
    boost::container::small_vector<Level, 8> levels(1);
    while (!levels.empty() && in.ok()) {
        auto& level = levels.back();
        if (level.types_left == 0) {
            levels.pop_back();
            continue;
        }
        --level.types_left;
        if (level.has_field_names) in.string();
        switch (static_cast<TypeKind>(in.u16())) {
            case TypeKind::custom:
                read_class();
                break;
            case TypeKind::list:
            case TypeKind::set:
                levels.push_back({1});
                break;
            case TypeKind::map:
                levels.push_back({2});
                break;
            case TypeKind::tuple:
                levels.push_back({in.u16()});
                break;
            case TypeKind::udt:
                read_keyspace();
                in.string();
                levels.push_back({in.u16(), true});
                break;
            default:
                break;
        }
    }
}

}  // namespace penumbra::cql
