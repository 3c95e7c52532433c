penumbra_module(cql/ddl COLD USES base cql/language cql/schema cql/types LIBS fmt::fmt)
