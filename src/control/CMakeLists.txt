penumbra_module(control USES base runtime storage config metrics cql routing cluster journal sync proxy
  LIBS fmt::fmt SQLite::SQLite3 Boost::json OpenSSL::Crypto)
