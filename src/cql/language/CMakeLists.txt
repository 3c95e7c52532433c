penumbra_module(cql/language USES base cql/types)

find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(cql_language_bench EXCLUDE_FROM_ALL bench/parse_bench.cc)
  target_link_libraries(cql_language_bench PRIVATE penumbra_cql_language benchmark::benchmark_main)
endif()
