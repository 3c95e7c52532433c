penumbra_module(app COLD
  USES base yaml runtime storage http etcd config metrics cql routing cluster journal sync schema fleet proxy control upgrade member admin kube cli
  FOLDERS process settings commands .
  LIBS fmt::fmt Boost::json minizip)

set(PENUMBRA_COMMIT "" CACHE STRING "Commit and date for --version, where the sources are no git repository")
set(version_file ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(penumbra_version BYPRODUCTS ${version_file} VERBATIM COMMENT "Version"
  COMMAND ${CMAKE_COMMAND} -D SOURCE=${CMAKE_SOURCE_DIR} -D VERSION=${PROJECT_VERSION} -D "COMMIT=${PENUMBRA_COMMIT}"
    -D OUT=${version_file} -P ${CMAKE_SOURCE_DIR}/cmake/version.cmake)

add_executable(penumbra main.cc ${version_file})
add_dependencies(penumbra penumbra_version)
target_link_libraries(penumbra PRIVATE penumbra_app)
penumbra_compile_as(penumbra cold sync)
set_target_properties(penumbra PROPERTIES INTERPROCEDURAL_OPTIMIZATION "${PENUMBRA_LTO}")
