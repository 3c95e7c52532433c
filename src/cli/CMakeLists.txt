penumbra_module(cli COLD
  USES base runtime http config
  FOLDERS environment text client args render top commands .
  LIBS fmt::fmt Boost::json CLI11::CLI11 Threads::Threads ZLIB::ZLIB)
