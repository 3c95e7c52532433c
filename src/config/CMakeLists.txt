penumbra_module(config COLD USES base LIBS fmt::fmt yaml-cpp CLI11::CLI11)
