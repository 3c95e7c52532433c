penumbra_module(cql/names USES base cql/protocol cql/language cql/schema cql/select cql/types LIBS fmt::fmt)
