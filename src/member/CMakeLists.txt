penumbra_module(member COLD USES base runtime storage etcd cql routing fleet cluster journal sync schema proxy control upgrade LIBS fmt::fmt Boost::json OpenSSL::Crypto)

if(PENUMBRA_TESTS)
  target_sources(member_test PRIVATE ${CMAKE_SOURCE_DIR}/src/etcd/tests/etcd_server.cc)
endif()
