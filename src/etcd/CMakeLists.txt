penumbra_module(etcd COLD USES base runtime storage http LIBS fmt::fmt Boost::json OpenSSL::Crypto)
