# Measuring tools (bench/README.md). Not part of the default build: `tools/build release bench` makes them together with
# the proxy and the modules' microbenchmarks.
add_library(penumbra_null_server STATIC EXCLUDE_FROM_ALL null_server/answers.cc null_server/catalog.cc
  null_server/server.cc null_server/small_rows.cc)
target_include_directories(penumbra_null_server PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(penumbra_null_server PUBLIC penumbra_runtime penumbra_cql_protocol penumbra_cql_language penumbra_cql_schema
  fmt::fmt)
add_executable(bench_null_server EXCLUDE_FROM_ALL null_server/main.cc)
target_link_libraries(bench_null_server PRIVATE penumbra_null_server CLI11::CLI11 Threads::Threads)

add_library(penumbra_load STATIC EXCLUDE_FROM_ALL load/conversation.cc load/core_watch.cc load/generator.cc load/histogram.cc
  load/process.cc load/report.cc load/sliced.cc load/templates.cc load/trace.cc)
target_include_directories(penumbra_load PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(penumbra_load PUBLIC penumbra_runtime penumbra_cql_protocol fmt::fmt Boost::json)
add_executable(bench_load EXCLUDE_FROM_ALL load/main.cc)
target_link_libraries(bench_load PRIVATE penumbra_load CLI11::CLI11 Threads::Threads)

add_custom_target(bench DEPENDS bench_null_server bench_load)
if(TARGET penumbra)
  add_dependencies(bench penumbra)
endif()
foreach(microbenchmark cql_language_bench cql_protocol_bench routing_bench journal_append_bench journal_bench)
  if(TARGET ${microbenchmark})
    add_dependencies(bench ${microbenchmark})
  endif()
endforeach()

add_executable(bench_counted EXCLUDE_FROM_ALL tests/counted.cc)
target_link_libraries(bench_counted PRIVATE penumbra_cql_protocol penumbra_cql_language penumbra_cql_types)

if(PENUMBRA_TESTS)
  add_executable(bench_test tests/allocations_test.cc tests/system_calls.cc tests/system_calls_test.cc tests/tools_test.cc
    ${CMAKE_SOURCE_DIR}/src/cql/protocol/tests/allocations.cc)
  target_link_libraries(bench_test PRIVATE penumbra_null_server penumbra_load penumbra_proxy penumbra_cluster
    penumbra_journal penumbra_routing GTest::gtest GTest::gtest_main)
  penumbra_compile_as(bench_test test)
  add_test(NAME bench COMMAND bench_test)
  # Alone, since what happens by time is counted by requests, of which a busy machine has fewer.
  set_tests_properties(bench PROPERTIES TIMEOUT 300 RUN_SERIAL TRUE)
endif()
