penumbra_module(http USES base runtime metrics LIBS fmt::fmt Boost::json OpenSSL::Crypto Threads::Threads)
