penumbra_module(storage USES base LIBS fmt::fmt SQLite3::SQLite3)
