# The simulation (README.md). Its headers are included as "sim/...".

# At -O1, GCC can take the comparison of two byte vectors for a read past their end.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-stringop-overread>)

# penumbra_sim_library(NAME library...): the sources of the current folder become sim_NAME, and its tests/ sim_NAME_test.
function(penumbra_sim_library name)
  file(GLOB_RECURSE all CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cc)
  set(sources ${all})
  list(FILTER sources EXCLUDE REGEX "(^|/)tests/|(^|/)main\\.cc$")
  add_library(sim_${name} STATIC ${sources})
  target_include_directories(sim_${name} PUBLIC ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(sim_${name} PUBLIC penumbra_options fmt::fmt ${ARGN})
  penumbra_compile_as(sim_${name} cold)
  # The files of `os` define functions of libc, and some have options of their own.
  if(PENUMBRA_UNITE AND NOT name STREQUAL "os")
    penumbra_unite(sim_${name} ${sources})
  endif()

  list(FILTER all INCLUDE REGEX "(^|/)tests/")
  if(all)
    add_executable(sim_${name}_test ${all})
    penumbra_compile_as(sim_${name}_test test)
    target_link_libraries(sim_${name}_test PRIVATE sim_${name} GTest::gmock GTest::gtest GTest::gtest_main)
    if(PENUMBRA_UNITE)
      penumbra_unite(sim_${name}_test ${all})
    endif()
    add_test(NAME sim_${name} COMMAND sim_${name}_test)
  endif()
endfunction()

foreach(part os etcd store cluster)
  add_subdirectory(${part})
endforeach()

# The simulated processes run the program's own main().
add_library(sim_program OBJECT ${CMAKE_SOURCE_DIR}/src/app/main.cc)
target_compile_definitions(sim_program PRIVATE main=penumbra_main)
target_compile_options(sim_program PRIVATE ${PENUMBRA_OPTIONS_cold})
target_link_libraries(sim_program PUBLIC penumbra_app)

file(GLOB round_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} world/*.cc application/*.cc steps/*.cc round/*.cc)
list(REMOVE_ITEM round_sources round/main.cc)
add_library(sim_rounds OBJECT ${round_sources})
target_link_libraries(sim_rounds PUBLIC penumbra_app sim_cluster sim_etcd sim_os Boost::json)
penumbra_compile_as(sim_rounds cold sync)

add_executable(sim_round round/main.cc)
target_link_libraries(sim_round PRIVATE sim_rounds sim_program)
penumbra_compile_as(sim_round cold sync)

file(GLOB fleet_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} fleet/*.cc)
list(REMOVE_ITEM fleet_sources fleet/main.cc)
add_library(sim_fleet OBJECT ${fleet_sources})
target_link_libraries(sim_fleet PUBLIC sim_rounds)
penumbra_compile_as(sim_fleet cold sync)

add_executable(sim_incident fleet/main.cc)
target_link_libraries(sim_incident PRIVATE sim_fleet sim_rounds sim_program)
penumbra_compile_as(sim_incident cold sync)

file(GLOB scenarios CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} scenarios/*.cc)
add_executable(sim_scenarios_test ${scenarios})
target_link_libraries(sim_scenarios_test PRIVATE sim_fleet sim_rounds sim_program GTest::gmock GTest::gtest GTest::gtest_main)
penumbra_compile_as(sim_scenarios_test test sync)
add_test(NAME sim_scenarios COMMAND sim_scenarios_test)

if(PENUMBRA_UNITE)
  penumbra_unite(sim_rounds ${round_sources})
  penumbra_unite(sim_fleet ${fleet_sources})
  penumbra_unite(sim_scenarios_test ${scenarios})
endif()
