penumbra_module(cql/names USES base cql/protocol cql/language cql/schema cql/types LIBS fmt::fmt)
