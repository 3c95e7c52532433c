penumbra_module(kube COLD
  USES base yaml
  FOLDERS yaml model validate convert plan manifests .
  LIBS fmt::fmt CLI11::CLI11)

# The price files ship inside the program, so that `penumbra plan` works without one; --prices replaces them.
foreach(cloud aws-us-east-1 gcp-us-west1 azure-eastus)
  set(file ${CMAKE_SOURCE_DIR}/deploy/prices/${cloud}.yaml)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  string(APPEND PENUMBRA_PRICES "    {\"deploy/prices/${cloud}.yaml (built in)\", R\"PRICES(${text})PRICES\"},\n")
endforeach()
configure_file(plan/builtin_prices.cc.in ${CMAKE_CURRENT_BINARY_DIR}/builtin_prices.cc @ONLY)
target_sources(penumbra_kube PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/builtin_prices.cc)

if(PENUMBRA_TESTS)
  add_executable(kube_driver main.cc)
  target_link_libraries(kube_driver PRIVATE penumbra_kube)
endif()
