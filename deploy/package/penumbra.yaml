# Settings of `penumbra serve`. A commented-out setting shows its default. `penumbra init` writes a shorter file.
# After a change, run `penumbra config check /etc/penumbra/penumbra.yaml`. Then run `systemctl restart penumbra`,
# or `systemctl reload penumbra` if a reload applies the change.

# --- Clusters ---

# Contact points of the cluster to migrate from, as comma-separated HOST:PORT. For Astra: bundle:FILE.
source: [10.0.1.1:9042,10.0.1.2:9042]

# Contact points of the cluster to migrate to.
target: [10.0.2.1:9042,10.0.2.2:9042]

# User for Penumbra's own connections to the source. Empty if the source requires no login.
#source-user: ''

# Password of that user. Keep it in a file: other users of this host can see a flag.
# A reload applies a change.
#source-password-file: /etc/penumbra/source-password

# User for Penumbra's own connections to the target. Empty if the target requires no login.
#target-user: ''

# Password of that user. Keep it in a file: other users of this host can see a flag.
# A reload applies a change.
#target-password-file: /etc/penumbra/target-password

# Let every application use the role that the source assigns to source-tls.cert. Otherwise Penumbra refuses to
# start with a source that takes roles from certificates.
#source-shared-role: off

# Let every application use the role that the target assigns to target-tls.cert. Otherwise Penumbra refuses to
# start with a target that takes roles from certificates.
#target-shared-role: off

# Local data centre of the source. Empty: that of the first contact point to respond.
#source-datacenter: ''

# Local data centre of the target. Empty: that of the first contact point to respond.
#target-datacenter: ''

# How to reach source nodes whose own addresses do not work here. NODE=HOST:PORT names a node by its address or
# host id, any=HOST:PORT is a load balancer, and client-routes=CONNECTION_ID[@HOST] is ScyllaDB's Private Link.
#source-routes: []

# How to reach target nodes. See source-routes.
#target-routes: []

# Compression of frames to and from the source, if its nodes support it. Protocol v5 has no Snappy. Unless it is
# set, background work uses lz4 from a round trip of 10 ms.
# Allowed: one of none, lz4, snappy
#source-compression: none

# Compression of frames to and from the target. See source-compression.
# Allowed: one of none, lz4, snappy
#target-compression: none

# Connections per node, shard and pool. Clients share them. A ScyllaDB node gets at least one for each of its
# shards.
# Allowed: at least 1, at most 64
#connections: 1

# Connection pools per shard and cluster that connect to every node. Each pair of user and keyspace has one.
# Further pools have one connection.
# Allowed: at least 1, at most 65536
#max-pools: 256

# Idle time after which a pool closes its connections. The pool of a login stays open for its clients.
# Allowed: at least 1s, at most 1d
#pool-idle: 10m

# Timeout for connecting to a node.
# Allowed: at least 10ms, at most 1m
#connect-timeout: 5s

# --- Proxy ---

# Address that applications connect to. It becomes their contact point.
listen: 10.0.0.1:9042

# Address that drivers are told to connect to: ADDRESS[:PORT]. Required if listen is 0.0.0.0 or behind NAT. A
# hostname is resolved once, at startup.
#advertise: ''

# All proxies that drivers should see, the same list on each:
# ADDRESS[:PORT][;datacenter=D][;rack=R][;host_id=UUID][;token=T]. Hostnames are resolved at startup.
#proxies: []

# Cluster name that drivers see. Empty: the source's, even when the target is primary, because some drivers
# reject a changed name.
#cluster-name: ''

# Data centre that drivers see for this proxy, and use as their local one. Empty: the source's, even when the
# target is primary.
#datacenter: ''

# Rack that drivers see for this proxy. Empty: that of the source's node.
#rack: ''

# User for writes to the shadow. service: Penumbra's own user, after the primary has accepted the write. client:
# the application's user (see login-map), at the same time as the primary.
# Allowed: one of service, client
#shadow-login: service

# YAML file of users whose name or password differs on the other cluster. SIGHUP reads it again.
#login-map: ''

# Highest protocol version offered to applications, even if both clusters support a later one.
# Allowed: at least 3, at most 5
#newest-protocol: 5

# Threads that serve applications. 0: one per available core.
# Allowed: at most 256
#shards: 0

# Total memory for requests and responses in flight. Beyond it, applications get OVERLOADED. The replay to a
# cluster uses up to an eighth of it. 0: 256 MiB per thread, up to half of the available memory.
#memory-budget: 0B

# Timeout for an application's request.
# Allowed: at least 100ms, at most 10m
#request-timeout: 10s

# Timeout for a schema change or TRUNCATE.
# Allowed: at least 100ms, at most 10m
#schema-timeout: 1m

# How long a write waits for the shadow before it is journalled as pending.
# Allowed: at least 1ms, at most 10m
#shadow-timeout: 2s

# How long a read or an idempotent write waits for a node before it also goes to another one. 0s: never.
# Allowed: at least 0s, at most 10m
#speculate-after: 30ms

# Percentage of reads that also go to the shadow once a migration is copied. `penumbra migration show` compares
# results and latency.
# A reload applies a change.
#shadow-reads: '0%'

# Consistency level of writes to the shadow. client: the level that the application chose.
# Allowed: one of client, any, one, two, three, quorum, all, local_quorum, each_quorum, local_one
#shadow-consistency: client

# Result in shadow_sync of a write that failed on the shadow. journal: success, once it is journalled. strict: a
# write timeout.
# Allowed: one of journal, strict
#on-shadow-failure: journal

# Largest request accepted from an application.
# Allowed: at least 64KiB, at most 256MiB
#max-frame: 16MiB

# Links that may lack the TLS or the client certificate of the link to the source: applications, target,
# proxies, etcd, admin. Otherwise Penumbra refuses to start.
#accept-weaker-links: []

# --- TLS to the applications ---

# PEM file of Penumbra's certificate and its chain. If set, --listen accepts only TLS.
#listen-tls.cert: ''

# PEM file of its key, without a passphrase.
#listen-tls.key: ''

# PEM file of the CAs that sign the applications' certificates.
#listen-tls.client-ca: ''

# Whether applications must present a certificate.
# Allowed: one of none, optional, required
#listen-tls.client-auth: none

# Minimum TLS version.
# Allowed: one of 1.2, 1.3
#listen-tls.minimum: 1.2

# --- TLS to the source ---

# Whether connections to the source use TLS. Setting ca, verify, server-name, cert or key also turns it on.
#source-tls.enabled: off

# PEM file of the CAs that sign the nodes' certificates. Empty: the system's CAs.
#source-tls.ca: ''

# full: check the CA and the hostname. ca: check only the CA. none: accept any certificate.
# Allowed: one of full, ca, none
#source-tls.verify: full

# Name to expect in every node's certificate. Empty: the contact point's name, or the node's address.
#source-tls.server-name: ''

# PEM file of Penumbra's client certificate, for nodes that require one.
#source-tls.cert: ''

# PEM file of its key, without a passphrase.
#source-tls.key: ''

# Minimum TLS version.
# Allowed: one of 1.2, 1.3
#source-tls.minimum: 1.2

# --- TLS to the target ---

# Whether connections to the target use TLS. Setting ca, verify, server-name, cert or key also turns it on.
#target-tls.enabled: off

# PEM file of the CAs that sign the nodes' certificates. Empty: the system's CAs.
#target-tls.ca: ''

# full: check the CA and the hostname. ca: check only the CA. none: accept any certificate.
# Allowed: one of full, ca, none
#target-tls.verify: full

# Name to expect in every node's certificate. Empty: the contact point's name, or the node's address.
#target-tls.server-name: ''

# PEM file of Penumbra's client certificate, for nodes that require one.
#target-tls.cert: ''

# PEM file of its key, without a passphrase.
#target-tls.key: ''

# Minimum TLS version.
# Allowed: one of 1.2, 1.3
#target-tls.minimum: 1.2

# --- TLS to the other proxies ---

# Whether connections to the other proxies use TLS. Setting ca, verify, server-name, cert or key also turns it
# on.
#proxies-tls.enabled: off

# PEM file of the CAs that sign the nodes' certificates. Empty: the system's CAs.
#proxies-tls.ca: ''

# full: check the CA and the hostname. ca: check only the CA. none: accept any certificate.
# Allowed: one of full, ca, none
#proxies-tls.verify: full

# Name to expect in every node's certificate. Empty: the contact point's name, or the node's address.
#proxies-tls.server-name: ''

# PEM file of Penumbra's client certificate, for nodes that require one.
#proxies-tls.cert: ''

# PEM file of its key, without a passphrase.
#proxies-tls.key: ''

# Minimum TLS version.
# Allowed: one of 1.2, 1.3
#proxies-tls.minimum: 1.2

# --- TLS to the admin API ---

# PEM file of Penumbra's certificate and its chain. If set, --admin accepts only TLS.
#admin-tls.cert: ''

# PEM file of its key, without a passphrase.
#admin-tls.key: ''

# PEM file of the CAs that sign the clients' certificates.
#admin-tls.client-ca: ''

# Whether clients must present a certificate.
# Allowed: one of none, optional, required
#admin-tls.client-auth: none

# Minimum TLS version.
# Allowed: one of 1.2, 1.3
#admin-tls.minimum: 1.2

# --- Moving tenants ---

# Directory for the state and the journal. With etcd://HOST:2379,HOST2:2379/NAME the state is in etcd and the
# journal is in --data.
state: /var/lib/penumbra

# Column that holds the tenant's ID. It can change until a migration begins.
#tenant-column: system_domain_id

# Tables that have the tenant in another column of the partition key: shop.alerts=tenantid. With
# shop.events=key:/ the tenant is the text before the first slash. `penumbra check` suggests rules.
#tenant-rules: []

# Reads over tenants on both clusters that cannot be merged, such as sum(). gate refuses them and stops
# `complete` if one was seen; refuse only refuses them; source returns the source's stale rows.
# Allowed: one of gate, refuse, source
# A reload applies a change.
#unmergeable-reads: gate

# Clients that connect to a cluster directly and write no shadowed row, such as backup agents: USER, ADDRESS,
# USER@ADDRESS or a driver's name, with * as a wildcard. Any other client prevents a switch and a safe failover.
# A reload applies a change.
#expected-clients: []

# Users who may gain rights by a switch or a failover, or log in although a CIDR rule cannot see their address:
# names, with * as a wildcard.
# A reload applies a change.
#accept-new-rights: []

# An http:// or https:// URL that gets a POST with JSON when a rollout is done, stops or is cancelled.
# A reload applies a change.
#rollout-webhook-file: /etc/penumbra/rollout-webhook

# The gates before a switch try the users and statements that clients have used within this time.
# Allowed: at least 1m, at most 30d
# A reload applies a change.
#usage-window: 1d

# TTL of copied collection elements where the primary hides it: KEYSPACE.TABLE=none, =row (as the row's other
# cells) or =DURATION. For rows without cells, DURATION is their longest TTL. The first match applies.
# A reload applies a change.
#collection-ttl: []

# Read the hidden TTLs of rows and collection elements, from Cassandra 4.0 and ScyllaDB 6.0 on. Without it,
# collection-ttl applies.
#probe-ttls: on

# Disk space for the values that repairs removed. A repair stops when it is full.
# Allowed: at least 1MiB
#undo.quota: 1GiB

# How long the values that repairs removed are kept.
# Allowed: at least 1s
#undo.retention: 30d

# How long finished copies and verifies are kept; 0s keeps them forever. The last copy and verify of each
# migration always stay.
# Allowed: at least 0s
#jobs.retention: 0s

# How long audit entries are kept; 0s keeps them forever.
# Allowed: at least 0s
#audit.retention: 0s

# Comma-separated SOURCE=TARGET[:RF]: the target's name, and optionally replication factor, for each data centre
# in a keyspace's replication.
#map-datacenter: []

# Comma-separated SOURCE=TARGET: the name that a keyspace has on the target. Applications keep the source's. The
# state stores the map, and uses it if this is not set.
#map-keyspace: []

# Keyspace of the table in which each cluster records the state that routes it. Penumbra creates both. Give all
# proxies of a source the same.
#record-keyspace: penumbra

# What a table may lose in a move: KEYSPACE.TABLE=masks, =encryption, =row-ttl, =index, =trigger, =constraints,
# =options, =time-zone, =tombstones or =cdc; during a copy =cdc or =vector-index. * is a wildcard.
# A reload applies a change.
#accept-schema-loss: []

# Drop the target's indexes and views of a table during its first copy, and create them again afterwards.
# A reload applies a change.
#defer-indexes: off

# Create keyspaces on ScyllaDB (6.0 or later) without tablets. Before 2026.1, tablets lack counters or
# lightweight transactions.
#tablets-off: off

# Phase of all tenants and tables outside migrations. It is stored, and stays if a restart does not set it.
# Allowed: one of source_only, shadow_async, shadow_sync, target_primary, target_only
#phase: source_only

# Maximum time that a phase change holds requests. After it, the change is abandoned.
# Allowed: at least 1ms, at most 1m
# A reload applies a change.
#hold-timeout: 2s

# Fail over each migration whose verdict is safe or pending once its primary has been down this long, at least
# 5s. 0s turns it off.
# A reload applies a change.
#failover.after: 0s

# Fail over automatically also if the elements of some lists may have another order on the survivor.
# A reload applies a change.
#failover.accept-reordering: off

# Maximum time that a write waits while its lists or counters are copied. Unless it is set, it grows to ten
# round trips to the farther cluster.
# Allowed: at least 10ms, at most 10s
#background.max-hold: 100ms

# In a fleet, copy, verify and resync read only the local data centre. Safe only if all proxies use that one.
#background.local-reads: off

# Disk space for pending writes.
# Allowed: at least 1MiB
#journal.quota: 8GiB

# When a shadowed write is journalled. acked: before its acknowledgement, if the shadow lacks it. intent: before
# it is sent, so that a crash cannot leave it on only one cluster.
# Allowed: one of acked, intent
#durability: acked

# Rate limit for replaying pending writes. 0: no limit.
#replay.writes-per-second: 0

# Copy, verify and replay slow down while their requests take this much longer than the round trip, on average.
# Allowed: at least 1ms, at most 1m
#replay.slow: 100ms

# How long a timed-out write may still be applied, by hints or the batch log. Non-idempotent writes are resynced
# again after this delay.
# Allowed: at least 1ms, at most 1h
#late-writes: 30s

# Maximum clock skew between Penumbra and a cluster at a phase change.
# Allowed: at least 1ms, at most 1m
#allowed-skew: 500ms

# Maximum token ranges that a copy or verify reads concurrently. 0: tuned for throughput.
# Allowed: at most 1024
# A reload applies a change.
#copy.parallelism: 0

# Threads for copy and verify. 0: one per four available cores, and at least one.
# Allowed: at most 64
#background.shards: 0

# Copy, verify and replay slow down while a cluster's p99 latency for applications exceeds the round trip by
# this much.
# Allowed: at least 1ms, at most 1m
# A reload applies a change.
#background.allowed-p99: 30ms

# Maximum rows per second that one copy or verify reads from each cluster. 0: no limit.
# A reload applies a change.
#copy.rows-per-second: 0

# Maximum rows and partition keys per second that all background work reads from each cluster. 0: no limit.
# A reload applies a change.
#background.rows-per-second: 0

# Maximum bytes per second that all background work reads from each cluster. 0: no limit.
# A reload applies a change.
#background.bytes-per-second: 0B

# Maximum rows per second that the search for expired rows and the continuous verify read from each cluster, for
# all migrations together.
# Allowed: at least 1
# A reload applies a change.
#background.idle-rows-per-second: 5000

# Look for lost rows in a small sample of each verified table once in this time. 0s turns that off, and also the
# samples before a switch or failover.
# A reload applies a change.
#verify.sample-period: 20s

# Compare each copied migration once in this time, as far as background.idle-rows-per-second allows. 0s: only
# the standbys.
# A reload applies a change.
#verify.continuous: 0s

# Maximum rows per second that the continuous verify reads from each cluster while verify.continuous is 0s, for
# all standbys together. 0 turns it off.
# A reload applies a change.
#verify.standby-rows-per-second: 100

# --- State in etcd ---

# Directory for the journal and other local files, if the state is in etcd.
#data: ''

# User for etcd. Empty if etcd requires no login.
#state-user: ''

# Password of that user. Keep it in a file: other users of this host can see a flag.
# A reload applies a change.
#state-password-file: /etc/penumbra/state-password

# Whether connections to the members of etcd use TLS. Setting ca, verify, server-name, cert or key also turns it
# on.
#state-tls.enabled: off

# PEM file of the CAs that sign the nodes' certificates. Empty: the system's CAs.
#state-tls.ca: ''

# full: check the CA and the hostname. ca: check only the CA. none: accept any certificate.
# Allowed: one of full, ca, none
#state-tls.verify: full

# Name to expect in every node's certificate. Empty: the contact point's name, or the node's address.
#state-tls.server-name: ''

# PEM file of Penumbra's client certificate, for nodes that require one.
#state-tls.cert: ''

# PEM file of its key, without a passphrase.
#state-tls.key: ''

# Minimum TLS version.
# Allowed: one of 1.2, 1.3
#state-tls.minimum: 1.2

# ADDRESS[:PORT] at which other proxies reach this one's listen port. It makes the proxy a member of the fleet
# that shares its state in etcd.
#fleet-address: ''

# Join the fleet only to copy and verify. The process serves no client and never leads. It requires
# fleet-address.
#worker: off

# --- Operation ---

# Address of the admin API and the dashboard. Without admin-tokens, it serves only the user who runs Penumbra,
# root and the group penumbra.
#admin: 127.0.0.1:8080

# YAML file of the admin API's users: NAME: {role: viewer or operator, token: SECRET}. A client certificate's
# common-name can replace the token. Required unless admin is a loopback address.
#admin-tokens: ''

# Further hostnames of the admin API. IP addresses, localhost and this host's name always work. With
# admin-tokens, only browsers under a public name require it.
#admin-names: []

# YAML file of live settings, which override all others. With it, changes of the settings, admin-tokens,
# login-map and the password files apply within seconds, without SIGHUP.
#live-config: ''

# Start although --phase leaves rows behind on the source, the journal of a state in etcd is lost, or all
# recorded members of the fleet are down. It also lets an empty or older state replace the one that the clusters
# have recorded. Requires a reason.
#force: off

# Reason for force, kept in the log and the audit log.
#reason: ''

# Timeout for connecting to the clusters at startup.
# Allowed: at least 100ms, at most 10m
#start-timeout: 30s

# Maximum wait for requests in flight at shutdown.
# Allowed: at least 0s, at most 10m
# A reload applies a change.
#stop-timeout: 10s

# Lowest level that is logged to standard error.
# Allowed: one of trace, debug, info, warn, error
# A reload applies a change.
#log-level: info

# Log format. json: one object per line. auto: text on a terminal, otherwise json.
# Allowed: one of auto, text, json
#log-format: auto
