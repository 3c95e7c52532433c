cmake_minimum_required(VERSION 4.4)
project(penumbra VERSION 0.2.0 LANGUAGES C CXX)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "${CMAKE_CXX_COMPILER} is GCC ${CMAKE_CXX_COMPILER_VERSION}, and Penumbra requires GCC 16. "
    "Install it, for example with tools/toolchain, and delete ${CMAKE_BINARY_DIR}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # The sources use no modules, and the scan would preprocess each of them again.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(penumbra)

find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(SQLite3 REQUIRED)
find_package(yaml-cpp REQUIRED)
find_package(ZLIB REQUIRED)
find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
if(PENUMBRA_STATIC)
  include(static)
endif()
if(PENUMBRA_TESTS)
  find_package(GTest REQUIRED)
  enable_testing()
endif()

# The layers of src/README.md, bottom first.
foreach(module base yaml runtime config metrics storage http etcd cql routing fleet cluster journal sync schema proxy
    control upgrade member admin kube cli app)
  add_subdirectory(src/${module})
endforeach()
if(PENUMBRA_TESTS AND NOT PENUMBRA_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  add_subdirectory(tests/sim)
endif()
if((PENUMBRA_BENCH OR PENUMBRA_PROFILE) AND EXISTS ${CMAKE_SOURCE_DIR}/bench/CMakeLists.txt)
  add_subdirectory(bench)
endif()

if(PENUMBRA_SHIP)
  include(package)
endif()
