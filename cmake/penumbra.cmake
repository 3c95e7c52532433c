# penumbra_module(): one call makes a module's library, its tests, its fuzzers and its layer check, so that the link
# line is the architecture (src/README.md, "Layers").

option(PENUMBRA_TESTS "Build the unit tests" ON)
option(PENUMBRA_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(PENUMBRA_BENCH "Build the benchmarks" ON)
option(PENUMBRA_WERROR "Warnings end the build" ON)
option(PENUMBRA_SHIP "Build what is installed: the program alone, hardened" OFF)
option(PENUMBRA_STATIC "With PENUMBRA_SHIP: link every library but libc statically, and make the packages" OFF)
option(PENUMBRA_OPTIMIZE "Optimize as the build type says; OFF compiles quicker" ON)
option(PENUMBRA_UNITE "Compile several sources at a time: quicker from nothing, slower after a change" OFF)
option(PENUMBRA_PRECOMPILE "Precompile the headers of libraries" OFF)
option(PENUMBRA_COVERAGE "Count the lines that run (clang only)" OFF)
set(PENUMBRA_PROFILE "" CACHE STRING "Stage of the profile-guided build: generate, use, or empty for none")
set(PENUMBRA_SANITIZE "" CACHE STRING "Sanitizers for -fsanitize=, empty for none")

add_library(penumbra_options INTERFACE)
target_include_directories(penumbra_options INTERFACE ${CMAKE_SOURCE_DIR}/src)
target_compile_options(penumbra_options INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual -Wimplicit-fallthrough $<$<BOOL:${PENUMBRA_WERROR}>:-Werror>
  -fno-omit-frame-pointer -fno-strict-aliasing
  $<$<CXX_COMPILER_ID:GNU>:-Wno-missing-field-initializers>
  $<$<CXX_COMPILER_ID:Clang>:-Wno-missing-field-initializers;-Wno-gnu-statement-expression;-Wno-c2y-extensions>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # Both are wrong about std::variant, std::string and coroutine frames once things are inlined (GCC bugs 105562, 105329).
  target_compile_options(penumbra_options INTERFACE -Wno-maybe-uninitialized -Wno-restrict)
endif()
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  # char is unsigned on arm64. Text must compare and hash as on x86-64, since a fleet may have both.
  target_compile_options(penumbra_options INTERFACE -fsigned-char)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  # -g1 keeps line tables for profiles and crash reports at a third of the size and build time of full -g.
  set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG")
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(CMAKE_CXX_FLAGS_DEBUG "-O1 -g1")
endif()
if(NOT PENUMBRA_OPTIMIZE)
  target_compile_options(penumbra_options INTERFACE -O0 -g0)
endif()
if(PENUMBRA_SANITIZE)
  target_compile_options(penumbra_options INTERFACE -fsanitize=${PENUMBRA_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(penumbra_options INTERFACE -fsanitize=${PENUMBRA_SANITIZE})
  target_compile_definitions(penumbra_options INTERFACE PENUMBRA_SANITIZED)
  if(PENUMBRA_SANITIZE STREQUAL "address,undefined" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND NOT CMAKE_BUILD_TYPE)
    # Without optimization, the checks of each access are half of the code. ASan reports an access through a null
    # pointer too, and the presets `debug` and `fuzz` keep every check.
    target_compile_options(penumbra_options INTERFACE -fsanitize-address-outline-instrumentation -fno-sanitize=null,alignment)
  endif()
endif()
if(NOT PENUMBRA_SHIP)
  # Named faults (base/inject.h) exist where tests run, not in what ships.
  target_compile_definitions(penumbra_options INTERFACE PENUMBRA_FAULTS)
endif()
if(PENUMBRA_COVERAGE)
  target_compile_options(penumbra_options INTERFACE -fprofile-instr-generate -fprofile-list=${CMAKE_CURRENT_LIST_DIR}/coverage.list)
  target_link_options(penumbra_options INTERFACE -fprofile-instr-generate)
  set(PENUMBRA_OPTIONS_hot -O1 -fcoverage-mapping)  # Without optimization, hundreds of rounds take too long.
endif()
if(PENUMBRA_FUZZ)
  target_compile_options(penumbra_options INTERFACE -fsanitize=fuzzer-no-link)
  add_custom_target(fuzzers)
endif()

if(PENUMBRA_SHIP)
  # What Debian builds its own packages with. Not -D_GLIBCXX_ASSERTIONS: it checks every
  # index of the data path, whose bounds are checked once for each frame.
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    set(branch_protection -fcf-protection)
  elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    set(branch_protection -mbranch-protection=standard)
  endif()
  target_compile_options(penumbra_options INTERFACE
    -fPIE -fstack-protector-strong -fstack-clash-protection ${branch_protection} -Wformat -Werror=format-security -U_FORTIFY_SOURCE
    $<$<BOOL:${PENUMBRA_OPTIMIZE}>:-D_FORTIFY_SOURCE=2> -ffile-prefix-map=${CMAKE_SOURCE_DIR}=.)
  target_link_options(penumbra_options INTERFACE -pie -Wl,-z,relro,-z,now,-z,noexecstack)
endif()

find_program(PENUMBRA_MOLD mold)
if(PENUMBRA_MOLD AND CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND NOT PENUMBRA_SHIP AND NOT CMAKE_CROSSCOMPILING)
  target_link_options(penumbra_options INTERFACE -fuse-ld=mold)  # The tests are about thirty programs.
endif()

if(PENUMBRA_UNITE)
  target_compile_options(penumbra_options INTERFACE
    $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>  # takes the sources of a group for headers
    -fmacro-prefix-map=${CMAKE_SOURCE_DIR}=.)  # checkouts must share ccache
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC collects its garbage less often. A compiler then takes up to 2 GB.
  target_compile_options(penumbra_options INTERFACE --param=ggc-min-heapsize=1048576 --param=ggc-min-expand=50)
endif()

# The options of each kind of target. Only `hot` code runs for each request or row, so the rest is compiled cheaply.
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND PENUMBRA_OPTIMIZE)
  # Task relies on tail calls, which GCC makes only from -O2 unless it is told to.
  # Profiles require the line tables only of hot code, and the packages are stripped.
  set(PENUMBRA_OPTIONS_cold -O1 -foptimize-sibling-calls -g0)
endif()
if(CMAKE_BUILD_TYPE)
  # Optimizing a test takes longer than running it.
  set(PENUMBRA_OPTIONS_test $<IF:$<CONFIG:Debug>,-O0,-Og> -g0)
endif()

if(PENUMBRA_PROFILE)
  include(profile)
endif()

function(penumbra_set_kind target kind)
  # Options of a linked library follow the target's own, so they win: PENUMBRA_OPTIMIZE=OFF is among them.
  target_compile_options(${target} PRIVATE ${PENUMBRA_OPTIONS_${kind}})
  if(kind STREQUAL "trained")
    # A profile identifies a function by the path of its header. ccache makes that path relative in the first stage, but
    # not in the second, where it does not know -fprofile-partial-training and runs the command unchanged.
    set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "" INTERPROCEDURAL_OPTIMIZATION "${PENUMBRA_LTO}")
  endif()
endfunction()

# penumbra_compile_as(TARGET KIND [TIER]): KIND is hot, trained, cold or test. precompiled.cmake describes the tiers.
include(precompiled)
function(penumbra_compile_as target kind)
  if(kind STREQUAL "cold" AND NOT PENUMBRA_OPTIONS_cold)
    set(kind hot)
  endif()
  set(tier ${ARGN})
  if(NOT tier)
    set(tier base)
  endif()
  penumbra_set_kind(${target} ${kind})
  if(PENUMBRA_PRECOMPILE)
    penumbra_precompile(${target} ${kind} ${tier})
  endif()
endfunction()

# Compiles the sources of `target` several at a time, since most of the time goes into headers that they share.
function(penumbra_unite target)
  execute_process(COMMAND python3 ${CMAKE_SOURCE_DIR}/tools/unity-groups ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    OUTPUT_VARIABLE lines OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" " " lines "${lines}")
  separate_arguments(lines)
  # CMake's own unity files include absolute paths, so checkouts could not share ccache. These include paths below
  # src/ or tests/.
  file(RELATIVE_PATH folder ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REGEX MATCH "/(.*)" folder ${folder})
  set(folder ${CMAKE_MATCH_1})
  set(groups)
  foreach(line ${lines})
    string(REPLACE ":" ";" pair ${line})
    list(GET pair 0 group)
    list(GET pair 1 source)
    list(APPEND groups ${group})
    string(APPEND includes_${group} "#include \"${folder}/${source}\"\n")
  endforeach()
  list(REMOVE_DUPLICATES groups)
  foreach(group ${groups})
    file(CONFIGURE OUTPUT ${target}_${group}.cc CONTENT "${includes_${group}}")
    target_sources(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${target}_${group}.cc)
  endforeach()
  set_source_files_properties(${ARGN} PROPERTIES HEADER_FILE_ONLY ON)
endfunction()

# penumbra_module(NAME [COLD] USES module... FOLDERS layer... LIBS third-party...)
# COLD marks a module that does no work for each request or row.
# FOLDERS lists the subfolders bottom first; tools/check-layers describes it.
# NAME is the folder below src/. A part of a module is named with its path (cql/types) and makes penumbra_cql_types.
# Sources are *.cc of the folder and of its sub-folders, except tests/, bench/ and fuzz/. tests/*_test.cc become one test
# program NAME_test; each fuzz/*_fuzz.cc becomes one fuzzer of its own name.
function(penumbra_module path)
  string(REPLACE "/" "_" name ${path})
  string(REGEX REPLACE "/.*" "" layer ${path})
  cmake_parse_arguments(ARG "COLD" "" "USES;FOLDERS;LIBS;TEST_LIBS" ${ARGN})
  file(GLOB_RECURSE all CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cc *.h)
  set(sources ${all})
  list(FILTER sources EXCLUDE REGEX "(^|/)(tests|bench|fuzz)/|(^|/)main\\.cc$")
  set(compiled ${sources})
  list(FILTER compiled INCLUDE REGEX "\\.cc$")
  list(TRANSFORM ARG_USES PREPEND penumbra_ OUTPUT_VARIABLE uses)
  list(TRANSFORM uses REPLACE "/" "_")
  set(tier base)
  if(name STREQUAL "sync" OR "sync" IN_LIST ARG_USES)
    set(tier sync)
  endif()
  if(compiled)
    add_library(penumbra_${name} STATIC ${compiled})
    target_link_libraries(penumbra_${name} PUBLIC penumbra_options ${uses} PRIVATE ${ARG_LIBS})
    if(ARG_COLD)
      penumbra_compile_as(penumbra_${name} cold ${tier})
    elseif(name IN_LIST PENUMBRA_DATA_PATH)
      penumbra_compile_as(penumbra_${name} trained ${tier})
    else()
      penumbra_compile_as(penumbra_${name} hot ${tier})
    endif()
    if(PENUMBRA_UNITE)
      penumbra_unite(penumbra_${name} ${compiled})
    endif()
  else()
    message(FATAL_ERROR "module ${name} has no .cc file")
  endif()

  set(stamp ${CMAKE_CURRENT_BINARY_DIR}/layers.stamp)
  add_custom_command(OUTPUT ${stamp}
    COMMAND python3 ${CMAKE_SOURCE_DIR}/tools/check-layers ${CMAKE_CURRENT_SOURCE_DIR} --module ${layer} --uses "${ARG_USES}"
      --folders "${ARG_FOLDERS}"
    COMMAND ${CMAKE_COMMAND} -E touch ${stamp}
    DEPENDS ${all} ${CMAKE_SOURCE_DIR}/tools/check-layers ${CMAKE_CURRENT_SOURCE_DIR}/CMakeLists.txt
    COMMENT "Layers of ${name}" VERBATIM)
  add_custom_target(layers_${name} DEPENDS ${stamp})
  add_dependencies(penumbra_${name} layers_${name})

  if(PENUMBRA_TESTS)
    set(tests ${all})
    list(FILTER tests INCLUDE REGEX "(^|/)tests/.*\\.(cc)$")
    if(tests)
      add_executable(${name}_test ${tests})
      penumbra_compile_as(${name}_test test ${tier})
      if(PENUMBRA_UNITE)
        penumbra_unite(${name}_test ${tests})
      endif()
      target_link_libraries(${name}_test PRIVATE penumbra_${name} ${ARG_LIBS} ${ARG_TEST_LIBS} GTest::gmock GTest::gtest GTest::gtest_main)
      add_test(NAME ${name} COMMAND ${name}_test)
      set(timeout 300)
      if(CMAKE_CROSSCOMPILING_EMULATOR OR PENUMBRA_SANITIZE)
        set(timeout 1800)  # An emulated or sanitized module can run for a quarter of an hour on a slow, busy machine.
      endif()
      set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout}
        ENVIRONMENT "PENUMBRA_SOURCE_DIR=${CMAKE_SOURCE_DIR}")
    endif()
  endif()
  if(PENUMBRA_FUZZ)
    set(fuzzers ${all})
    list(FILTER fuzzers INCLUDE REGEX "(^|/)fuzz/.*_fuzz\\.cc$")
    foreach(source ${fuzzers})
      get_filename_component(fuzzer ${source} NAME_WE)
      add_executable(${fuzzer} ${source})
      target_link_libraries(${fuzzer} PRIVATE penumbra_${name} ${ARG_LIBS})
      target_link_options(${fuzzer} PRIVATE -fsanitize=fuzzer)
      add_dependencies(fuzzers ${fuzzer})
    endforeach()
  endif()
endfunction()
