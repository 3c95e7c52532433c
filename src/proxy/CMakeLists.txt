penumbra_module(proxy
  USES base metrics runtime storage cql routing cluster journal sync schema fleet
  FOLDERS topology plan stats+shard+client+request+mirror+exchange+split+forward+shadow_reads+system_tables+ddl+.
  LIBS fmt::fmt Boost::json OpenSSL::Crypto)

if(PENUMBRA_TESTS)
  add_dependencies(proxy_test cql_protocol_golden)
  target_link_libraries(proxy_test PRIVATE penumbra_recordings)
endif()
