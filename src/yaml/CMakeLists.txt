penumbra_module(yaml COLD USES base LIBS fmt::fmt yaml-cpp)
