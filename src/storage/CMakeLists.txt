penumbra_module(storage USES base LIBS fmt::fmt SQLite::SQLite3)
