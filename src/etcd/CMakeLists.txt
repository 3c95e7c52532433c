penumbra_module(etcd USES base runtime storage http LIBS fmt::fmt Boost::json OpenSSL::Crypto)
