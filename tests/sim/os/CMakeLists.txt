find_package(Boost 1.81 REQUIRED COMPONENTS context)
penumbra_sim_library(os penumbra_base penumbra_runtime Boost::context SQLite3::SQLite3 OpenSSL::Crypto ${CMAKE_DL_LIBS})

# Every replacement of a libc function must be linked, also one that only a shared library calls.
target_link_options(sim_os INTERFACE "LINKER:--whole-archive,$<TARGET_FILE:sim_os>,--no-whole-archive")

# These files run in every step, so they are optimized in every build.
set_source_files_properties(kernel/scheduler.cc kernel/events.cc kernel/descriptor.cc kernel/heap.cc
  libc/allocation.cc libc/locks.cc libc/time.cc PROPERTIES COMPILE_OPTIONS -O2 SKIP_PRECOMPILE_HEADERS ON)

if(TARGET sim_os_test)
  target_link_libraries(sim_os_test PRIVATE penumbra_http penumbra_journal penumbra_storage)
endif()
