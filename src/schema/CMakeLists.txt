penumbra_module(schema COLD USES base runtime storage cql routing cluster sync LIBS fmt::fmt)
