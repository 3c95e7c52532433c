penumbra_module(http COLD USES base runtime metrics LIBS fmt::fmt Boost::json OpenSSL::Crypto Threads::Threads)
