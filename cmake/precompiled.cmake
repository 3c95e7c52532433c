# Precompiled headers. Most of a compiler's time goes into the templates that our own headers instantiate, so those
# headers are precompiled with the libraries. A target takes the tier `sync` if it uses that module, and otherwise `base`.

set(PENUMBRA_HEADERS_base <algorithm> <charconv> <deque> <filesystem> <fstream> <functional> <map> <memory> <mutex>
  <optional> <random> <ranges> <set> <thread> <unordered_map> <variant> <boost/container/small_vector.hpp>
  <boost/intrusive/list.hpp> <boost/json.hpp> <fmt/format.h> <fmt/ranges.h>
  <base/bytes.h> <base/log.h> <base/strong.h>)
set(PENUMBRA_HEADERS_sync ${PENUMBRA_HEADERS_base} <cluster/cluster.h> <cql/language/statement.h> <journal/journal.h>
  <routing/router.h> <runtime/async.h> <sync/io/work.h> <sync/pending/owed_write.h>)
# CMake would mark them all as system headers, which hides the warnings in ours.
set(CMAKE_PCH_PROLOGUE "")

# Gives `target` the precompiled header of its kind and tier, and makes that header on first use.
function(penumbra_precompile target kind tier)
  # GCC uses a precompiled header only with the definitions that it was compiled with.
  set(definitions $<TARGET_PROPERTY:fmt::fmt,INTERFACE_COMPILE_DEFINITIONS>
    $<TARGET_PROPERTY:Boost::json,INTERFACE_COMPILE_DEFINITIONS>)
  target_compile_definitions(${target} PRIVATE ${definitions})
  set(header precompiled_${kind}_${tier})
  if(NOT TARGET ${header})
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty.cc CONTENT "")
    add_library(${header} OBJECT ${CMAKE_BINARY_DIR}/empty.cc)
    penumbra_set_kind(${header} ${kind})
    target_compile_definitions(${header} PRIVATE ${definitions})
    target_link_libraries(${header} PRIVATE penumbra_options)
    target_precompile_headers(${header} PRIVATE ${PENUMBRA_HEADERS_${tier}})
    if(kind STREQUAL "test")
      target_link_libraries(${header} PRIVATE GTest::gmock)
      target_precompile_headers(${header} PRIVATE <future> <gmock/gmock.h>)
    endif()
  endif()
  target_precompile_headers(${target} REUSE_FROM ${header})
endfunction()
