penumbra_module(cli USES base runtime http config LIBS fmt::fmt Boost::json CLI11::CLI11 Threads::Threads ZLIB::ZLIB)
