penumbra_module(proxy
  USES base metrics runtime storage cql routing cluster journal sync schema fleet
  FOLDERS stats topology plan forward shard client shadow_reads system_tables ddl request mirror split exchange .
  LIBS fmt::fmt Boost::json OpenSSL::Crypto crypt)

if(PENUMBRA_TESTS)
  add_dependencies(proxy_test cql_protocol_golden)
  target_link_libraries(proxy_test PRIVATE penumbra_recordings)
endif()
