penumbra_module(upgrade COLD
  USES base runtime storage etcd config cql routing cluster journal sync schema proxy control
  FOLDERS state+files
  LIBS fmt::fmt SQLite3::SQLite3 Boost::json OpenSSL::Crypto)

if(PENUMBRA_TESTS)
  target_sources(upgrade_test PRIVATE ${CMAKE_SOURCE_DIR}/src/etcd/tests/etcd_server.cc)
endif()
