penumbra_module(config COLD USES base yaml LIBS fmt::fmt CLI11::CLI11)
