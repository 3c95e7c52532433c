penumbra_module(upgrade COLD
  USES base runtime storage etcd config cql routing cluster journal sync schema proxy control
  FOLDERS state+files
  LIBS fmt::fmt SQLite3::SQLite3 Boost::json OpenSSL::Crypto)
