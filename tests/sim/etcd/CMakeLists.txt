penumbra_sim_library(etcd sim_os penumbra_etcd Boost::json)

if(TARGET sim_etcd_test)
  target_sources(sim_etcd_test PRIVATE ${CMAKE_SOURCE_DIR}/src/etcd/tests/etcd_server.cc)
endif()
