penumbra_module(schema USES base runtime storage cql routing cluster sync LIBS fmt::fmt)
