# The simulation (README.md). Its headers are included as "sim/...".

# penumbra_sim_library(NAME library...): the sources of the current folder become sim_NAME, and its tests/ sim_NAME_test.
function(penumbra_sim_library name)
  file(GLOB_RECURSE all CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cc)
  set(sources ${all})
  list(FILTER sources EXCLUDE REGEX "(^|/)tests/|(^|/)main\\.cc$")
  add_library(sim_${name} STATIC ${sources})
  target_include_directories(sim_${name} PUBLIC ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(sim_${name} PUBLIC penumbra_options fmt::fmt ${ARGN})
  penumbra_compile_as(sim_${name} cold)

  list(FILTER all INCLUDE REGEX "(^|/)tests/")
  if(all)
    add_executable(sim_${name}_test ${all})
    penumbra_compile_as(sim_${name}_test test)
    target_link_libraries(sim_${name}_test PRIVATE sim_${name} GTest::gmock GTest::gtest GTest::gtest_main)
    add_test(NAME sim_${name} COMMAND sim_${name}_test)
  endif()
endfunction()

foreach(part os etcd store cluster)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
    add_subdirectory(${part})
  endif()
endforeach()
