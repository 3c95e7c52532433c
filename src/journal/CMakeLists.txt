penumbra_module(journal USES base runtime storage LIBS fmt::fmt Threads::Threads)

add_executable(journal_bench EXCLUDE_FROM_ALL bench/journal_bench.cc)
target_link_libraries(journal_bench PRIVATE penumbra_journal fmt::fmt Threads::Threads)
add_executable(journal_backlog_bench EXCLUDE_FROM_ALL bench/backlog_bench.cc)
target_link_libraries(journal_backlog_bench PRIVATE penumbra_journal fmt::fmt Threads::Threads)

find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(journal_append_bench EXCLUDE_FROM_ALL bench/append_bench.cc)
  target_link_libraries(journal_append_bench PRIVATE penumbra_journal benchmark::benchmark_main)
endif()
