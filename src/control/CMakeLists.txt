penumbra_module(control COLD
  USES base runtime storage etcd config metrics cql routing cluster journal sync schema proxy
  FOLDERS model store record monitors jobs roles readiness failover tenants+checks+commands+. rollout
  LIBS fmt::fmt SQLite3::SQLite3 Boost::json OpenSSL::Crypto)

if(PENUMBRA_TESTS)
  target_sources(control_test PRIVATE ${CMAKE_SOURCE_DIR}/src/etcd/tests/etcd_server.cc)
endif()
