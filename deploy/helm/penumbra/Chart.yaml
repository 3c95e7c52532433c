apiVersion: v2
name: penumbra
description: A CQL proxy that moves tenants from Apache Cassandra to ScyllaDB, and back, without losing a write
type: application
version: 0.3.0
appVersion: "0.2.0"
kubeVersion: ">=1.30.0-0"   # the sleep action of preStop
keywords: [cassandra, scylladb, migration, proxy]
