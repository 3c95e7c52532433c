#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "app/settings/state_access.h"
#include "base/clock.h"
#include "config/registry.h"
#include "config/setting.h"

namespace penumbra::app {

using namespace std::chrono_literals;
using namespace config::literals;

/// Everything that `penumbra serve` can be told, by flag or in one YAML file.
struct Settings {
    config::Registry registry;

  private:
    /// A title in --help for the settings declared after it.
    struct Group {
        Group(config::Registry& registry, std::string_view title) { registry.group(title); }
    };
    Group clusters_{registry, "Clusters"};

  public:
    config::Setting<std::vector<std::string>> source{
        registry,
        "source",
        "Contact points of the cluster to migrate from, as comma-separated HOST:PORT. For Astra: bundle:FILE.",
        {"127.0.0.1:9042"},
        {.required = true}};
    config::Setting<std::vector<std::string>> target{
        registry, "target", "Contact points of the cluster to migrate to.", {"127.0.0.2:9042"}, {.required = true}};
    config::Setting<std::string> source_user{
        registry, "source-user",
        "User for Penumbra's own connections to the source. Empty if the source requires no "
        "login.",
        ""};
    config::Setting<std::string> source_password{registry,
                                                 "source-password",
                                                 "Password of that user. Keep it in a file: other users of this host "
                                                 "can see a flag.",
                                                 "",
                                                 {.secret = true, .live = true}};
    config::Setting<std::string> target_user{
        registry, "target-user",
        "User for Penumbra's own connections to the target. Empty if the target requires no "
        "login.",
        ""};
    config::Setting<std::string> target_password{registry,
                                                 "target-password",
                                                 "Password of that user. Keep it in a file: other users of this host "
                                                 "can see a flag.",
                                                 "",
                                                 {.secret = true, .live = true}};
    config::Setting<bool> source_shared_role{
        registry, "source-shared-role",
        "Let every application use the role that the source assigns to source-tls.cert. Otherwise Penumbra refuses to "
        "start with a source that takes roles from certificates.",
        false};
    config::Setting<bool> target_shared_role{
        registry, "target-shared-role",
        "Let every application use the role that the target assigns to target-tls.cert. Otherwise Penumbra refuses to "
        "start with a target that takes roles from certificates.",
        false};
    config::Setting<std::string> source_datacenter{
        registry, "source-datacenter",
        "Local data centre of the source. Empty: that of the first contact point to respond.", ""};
    config::Setting<std::string> target_datacenter{
        registry, "target-datacenter",
        "Local data centre of the target. Empty: that of the first contact point to respond.", ""};
    config::Setting<std::vector<std::string>> source_routes{
        registry,
        "source-routes",
        "How to reach source nodes whose own addresses do not work here. NODE=HOST:PORT names a node by its address or "
        "host id, any=HOST:PORT is a load balancer, and client-routes=CONNECTION_ID[@HOST] is ScyllaDB's Private Link.",
        {}};
    config::Setting<std::vector<std::string>> target_routes{
        registry, "target-routes", "How to reach target nodes. See source-routes.", {}};
    config::Setting<std::string> source_compression{
        registry,
        "source-compression",
        "Compression of frames to and from the source, if its nodes "
        "support it. Protocol v5 has no Snappy. Unless it is set, background work uses lz4 from a round trip of 10 ms.",
        "none",
        {.choices = {"none", "lz4", "snappy"}}};
    config::Setting<std::string> target_compression{
        registry,
        "target-compression",
        "Compression of frames to and from the target. See source-compression.",
        "none",
        {.choices = {"none", "lz4", "snappy"}}};
    config::Setting<std::size_t> connections{registry,
                                             "connections",
                                             "Connections per node, shard and pool. Clients share them. A ScyllaDB "
                                             "node gets at least one for each of its shards.",
                                             1,
                                             {.min = 1, .max = 64}};
    config::Setting<std::size_t> max_pools{registry,
                                           "max-pools",
                                           "Connection pools per shard and cluster that connect to every node. Each "
                                           "pair of user and keyspace has one. Further pools have one connection.",
                                           256,
                                           {.min = 1, .max = 65536}};
    config::Setting<Nanos> pool_idle{registry,
                                     "pool-idle",
                                     "Idle time after which a pool closes its connections. The pool of a login "
                                     "stays open for its clients.",
                                     10min,
                                     {.min = 1s, .max = 24h}};
    config::Setting<Nanos> connect_timeout{
        registry, "connect-timeout", "Timeout for connecting to a node.", 5s, {.min = 10ms, .max = 60s}};

  private:
    Group proxy_{registry, "Proxy"};

  public:
    config::Setting<std::string> listen{registry,
                                        "listen",
                                        "Address that applications connect to. It becomes their contact point.",
                                        "127.0.0.1:9042",
                                        {.required = true}};
    config::Setting<std::string> advertise{
        registry, "advertise",
        "Address that drivers are told to connect to: ADDRESS[:PORT]. Required if listen is 0.0.0.0 or behind NAT. A "
        "hostname is resolved once, at startup.",
        ""};
    config::Setting<std::vector<std::string>> proxies{
        registry,
        "proxies",
        "All proxies that drivers should see, the same list on each: "
        "ADDRESS[:PORT][;datacenter=D][;rack=R][;host_id=UUID][;token=T]. Hostnames are resolved at startup.",
        {}};
    config::Setting<std::string> cluster_name{
        registry, "cluster-name",
        "Cluster name that drivers see. Empty: the source's, even when the target is primary, because some drivers "
        "reject a changed name.",
        ""};
    config::Setting<std::string> datacenter{
        registry, "datacenter",
        "Data centre that drivers see for this proxy, and use as their local one. Empty: the source's, even when the "
        "target is primary.",
        ""};
    config::Setting<std::string> rack{registry, "rack",
                                      "Rack that drivers see for this proxy. Empty: that of the source's node.", ""};
    config::Setting<std::string> shadow_login{
        registry,
        "shadow-login",
        "User for writes to the shadow. service: Penumbra's own user, after the primary has accepted the write. "
        "client: "
        "the application's user (see login-map), at the same time as the primary.",
        "service",
        {.choices = {"service", "client"}}};
    config::Setting<std::filesystem::path> login_map{
        registry, "login-map",
        "YAML file of users whose name or password differs on the other cluster. SIGHUP reads it again.", ""};
    config::Setting<std::size_t> newest_protocol{registry,
                                                 "newest-protocol",
                                                 "Highest protocol version offered to applications, even if both "
                                                 "clusters support a later one.",
                                                 5,
                                                 {.min = 3, .max = 5}};
    config::Setting<std::size_t> shards{
        registry, "shards", "Threads that serve applications. 0: one per available core.", 0, {.max = 256}};
    config::Setting<config::Size> memory_budget{
        registry, "memory-budget",
        "Total memory for requests and responses in flight. Beyond it, applications get OVERLOADED. The replay to a "
        "cluster uses up to an eighth of it. 0: 256 MiB per thread, up to half of the available memory.",
        config::Size{0}};
    config::Setting<Nanos> request_timeout{
        registry, "request-timeout", "Timeout for an application's request.", 10s, {.min = 100ms, .max = 600s}};
    config::Setting<Nanos> schema_timeout{
        registry, "schema-timeout", "Timeout for a schema change or TRUNCATE.", 60s, {.min = 100ms, .max = 600s}};
    config::Setting<Nanos> shadow_timeout{registry,
                                          "shadow-timeout",
                                          "How long a write waits for the shadow before it is journalled as pending.",
                                          2s,
                                          {.min = 1ms, .max = 600s}};
    config::Setting<Nanos> speculate_after{
        registry,
        "speculate-after",
        "How long a read or an idempotent write waits for a node before it also goes to another one. 0s: never.",
        30ms,
        {.min = 0s, .max = 600s}};
    config::Setting<config::Share> shadow_reads{
        registry,
        "shadow-reads",
        "Percentage of reads that also go to the shadow once a migration is copied. `penumbra migration show` compares "
        "results and latency.",
        config::Share{0},
        {.live = true}};
    config::Setting<std::string> shadow_consistency{
        registry,
        "shadow-consistency",
        "Consistency level of writes to the shadow. client: the level that the application chose.",
        "client",
        {.choices = {"client", "any", "one", "two", "three", "quorum", "all", "local_quorum", "each_quorum",
                     "local_one"}}};
    config::Setting<std::string> on_shadow_failure{
        registry,
        "on-shadow-failure",
        "Result in shadow_sync of a write that failed on the shadow. journal: success, once it is journalled. strict: "
        "a write timeout.",
        "journal",
        {.choices = {"journal", "strict"}}};
    config::Setting<config::Size> max_frame{registry,
                                            "max-frame",
                                            "Largest request accepted from an application.",
                                            16_MiB,
                                            {.min = 64_KiB, .max = 256_MiB}};
    config::Setting<std::vector<std::string>> accept_weaker_links{
        registry,
        "accept-weaker-links",
        "Links that may lack the TLS or the client certificate of the link to the source: applications, target, "
        "proxies, etcd, admin. Otherwise Penumbra refuses to start.",
        {}};

  private:
    Group listen_tls_group_{registry, "TLS to the applications"};

  public:
    /// TLS of a port of ours; on as soon as one of its settings is given.
    struct ServerTls {
        ServerTls(config::Registry& registry, const std::string& name, const std::string& port,
                  const std::string& clients)
            : certificate(registry, name + ".cert",
                          "PEM file of Penumbra's certificate and its chain. If set, --" + port + " accepts only TLS.",
                          ""),
              key(registry, name + ".key", "PEM file of its key, without a passphrase.", ""),
              client_ca(registry, name + ".client-ca",
                        "PEM file of the CAs that sign the " + clients + "' certificates.", ""),
              client_auth(registry, name + ".client-auth", "Whether " + clients + " must present a certificate.",
                          "none", {.choices = {"none", "optional", "required"}}),
              minimum(registry, name + ".minimum", "Minimum TLS version.", "1.2", {.choices = {"1.2", "1.3"}}) {}
        config::Setting<std::filesystem::path> certificate, key, client_ca;
        config::Setting<std::string> client_auth, minimum;
    };
    ServerTls listen_tls{registry, "listen-tls", "listen", "applications"};

  private:
    Group source_tls_group_{registry, "TLS to the source"};

  public:
    ClientTls source_tls{registry, "source-tls", "source"};

  private:
    Group target_tls_group_{registry, "TLS to the target"};

  public:
    ClientTls target_tls{registry, "target-tls", "target"};

  private:
    Group proxies_tls_group_{registry, "TLS to the other proxies"};

  public:
    ClientTls proxies_tls{registry, "proxies-tls", "other proxies"};

  private:
    Group admin_tls_group_{registry, "TLS to the admin API"};

  public:
    ServerTls admin_tls{registry, "admin-tls", "admin", "clients"};

  private:
    Group moving_{registry, "Moving tenants"};

  public:
    config::Setting<std::string> state{registry,
                                       "state",
                                       "Directory for the state and the journal. With etcd://HOST:2379,HOST2:2379/NAME "
                                       "the state is in etcd and the journal is in --data.",
                                       "./penumbra-state",
                                       {.required = true}};
    config::Setting<std::string> tenant_column{registry, "tenant-column",
                                               "Column that holds the tenant's ID. It can "
                                               "change until a migration begins.",
                                               "system_domain_id"};
    config::Setting<std::vector<std::string>> tenant_rules{
        registry,
        "tenant-rules",
        "Tables that have the tenant in another column of the partition key: shop.alerts=tenantid. With "
        "shop.events=key:/ the tenant is the text before the first slash. `penumbra check` suggests rules.",
        {}};
    config::Setting<std::string> unmergeable_reads{
        registry,
        "unmergeable-reads",
        "Reads over tenants on both clusters that cannot be merged, such as sum(). gate refuses them and stops "
        "`complete` if one was seen; refuse only refuses them; source returns the source's stale rows.",
        "gate",
        {.live = true, .choices = {"gate", "refuse", "source"}}};
    config::Setting<std::vector<std::string>> expected_clients{
        registry,
        "expected-clients",
        "Clients that connect to a cluster directly and write no shadowed row, such as backup agents: USER, ADDRESS, "
        "USER@ADDRESS or a driver's name, with * as a wildcard. Any other client prevents a switch and a safe "
        "failover.",
        {},
        {.live = true}};
    config::Setting<std::vector<std::string>> accept_new_rights{
        registry,
        "accept-new-rights",
        "Users who may gain rights by a switch or a failover, or log in although a CIDR rule cannot see their address: "
        "names, with * as a wildcard.",
        {},
        {.live = true}};
    config::Setting<std::string> rollout_webhook{
        registry,
        "rollout-webhook",
        "An http:// or https:// URL that gets a POST with JSON when a rollout is done, stops or is cancelled.",
        "",
        {.secret = true, .live = true}};
    config::Setting<Nanos> usage_window{
        registry,
        "usage-window",
        "The gates before a switch try the users and statements that clients have used within this time.",
        24h,
        {.min = 60s, .max = 720h, .live = true}};
    config::Setting<std::vector<std::string>> collection_ttl{
        registry,
        "collection-ttl",
        "TTL of copied collection elements where the primary hides it: KEYSPACE.TABLE=none, =row (as the row's other "
        "cells) or =DURATION. For rows without cells, DURATION is their longest TTL. The first match applies.",
        {},
        {.live = true}};
    config::Setting<bool> probe_ttls{registry, "probe-ttls",
                                     "Read the hidden TTLs of rows and collection elements, from Cassandra 4.0 and "
                                     "ScyllaDB 6.0 on. Without it, collection-ttl applies.",
                                     true};
    config::Setting<config::Size> undo_quota{
        registry,
        "undo.quota",
        "Disk space for the values that repairs removed. A repair stops when it is full.",
        1_GiB,
        {.min = 1_MiB}};
    config::Setting<Nanos> undo_retention{registry,
                                          "undo.retention",
                                          "How long the values that repairs removed are kept.",
                                          std::chrono::days(30),
                                          {.min = 1s}};
    config::Setting<Nanos> job_retention{registry,
                                         "jobs.retention",
                                         "How long finished copies and verifies are kept; 0s keeps them forever. The "
                                         "last copy and verify of each migration always stay.",
                                         0s,
                                         {.min = 0s}};
    config::Setting<Nanos> audit_retention{
        registry, "audit.retention", "How long audit entries are kept; 0s keeps them forever.", 0s, {.min = 0s}};
    config::Setting<std::vector<std::string>> map_datacenter{
        registry,
        "map-datacenter",
        "Comma-separated SOURCE=TARGET[:RF]: the target's name, and optionally replication factor, for each data "
        "centre in a keyspace's replication.",
        {}};
    config::Setting<std::vector<std::string>> map_keyspace{
        registry,
        "map-keyspace",
        "Comma-separated SOURCE=TARGET: the name that a keyspace has on the target. Applications keep the source's. "
        "The state stores the map, and uses it if this is not set.",
        {}};
    config::Setting<std::string> record_keyspace{
        registry, "record-keyspace",
        "Keyspace of the table in which each cluster records the state that routes it. Penumbra creates both. Give "
        "all proxies of a source the same.",
        "penumbra"};
    config::Setting<std::vector<std::string>> accept_schema_loss{
        registry,
        "accept-schema-loss",
        "What a table may lose in a move: KEYSPACE.TABLE=masks, =encryption, =row-ttl, =index, =trigger, "
        "=constraints, =options, =time-zone, =tombstones or =cdc; during a copy =cdc or =vector-index. * is a "
        "wildcard.",
        {},
        {.live = true}};
    config::Setting<bool> defer_indexes{
        registry,
        "defer-indexes",
        "Drop the target's indexes and views of a table during its first copy, and create them again afterwards.",
        false,
        {.live = true}};
    config::Setting<bool> tablets_off{
        registry, "tablets-off",
        "Create keyspaces on ScyllaDB (6.0 or later) without tablets. Before 2026.1, tablets lack counters or "
        "lightweight transactions.",
        false};
    config::Setting<std::string> phase{
        registry,
        "phase",
        "Phase of all tenants and tables outside migrations. It is stored, and stays if a restart does not set it.",
        "source_only",
        {.choices = {"source_only", "shadow_async", "shadow_sync", "target_primary", "target_only"}}};
    config::Setting<Nanos> hold_timeout{registry,
                                        "hold-timeout",
                                        "Maximum time that a phase change holds requests. After it, the change is "
                                        "abandoned.",
                                        2s,
                                        {.min = 1ms, .max = 60s, .live = true}};
    config::Setting<Nanos> failover_after{registry,
                                          "failover.after",
                                          "Fail over each migration whose verdict is safe or pending once its primary "
                                          "has been down this long, at least 5s. 0s turns it off.",
                                          0s,
                                          {.live = true}};
    config::Setting<bool> failover_accept_reordering{
        registry,
        "failover.accept-reordering",
        "Fail over automatically also if the elements of some lists may have another order on the survivor.",
        false,
        {.live = true}};
    config::Setting<Nanos> max_hold{registry,
                                    "background.max-hold",
                                    "Maximum time that a write waits while its lists or counters are copied. Unless it "
                                    "is set, it grows to ten round trips to the farther cluster.",
                                    100ms,
                                    {.min = 10ms, .max = 10s}};
    config::Setting<bool> local_reads{
        registry, "background.local-reads",
        "In a fleet, copy, verify and resync read only the local data centre. Safe only if all proxies use that one.",
        false};
    config::Setting<config::Size> journal_quota{
        registry, "journal.quota", "Disk space for pending writes.", 8_GiB, {.min = 1_MiB}};
    config::Setting<std::string> durability{
        registry,
        "durability",
        "When a shadowed write is journalled. acked: before its acknowledgement, if the shadow lacks it. intent: "
        "before it is sent, so that a crash cannot leave it on only one cluster.",
        "acked",
        {.choices = {"acked", "intent"}}};
    config::Setting<std::uint64_t> replay_rate{registry, "replay.writes-per-second",
                                               "Rate limit for replaying pending writes. 0: no limit.", 0};
    config::Setting<Nanos> replay_slow{
        registry,
        "replay.slow",
        "Copy, verify and replay slow down while their requests take this much longer than the round trip, on average.",
        100ms,
        {.min = 1ms, .max = 60s}};
    config::Setting<Nanos> late_writes{registry,
                                       "late-writes",
                                       "How long a timed-out write may still be applied, by hints or the batch log. "
                                       "Non-idempotent writes are resynced again after this delay.",
                                       30s,
                                       {.min = 1ms, .max = 3600s}};
    config::Setting<Nanos> allowed_skew{registry,
                                        "allowed-skew",
                                        "Maximum clock skew between Penumbra and a cluster at a phase change.",
                                        500ms,
                                        {.min = 1ms, .max = 60s}};
    config::Setting<std::size_t> copy_parallelism{registry,
                                                  "copy.parallelism",
                                                  "Maximum token ranges that a copy or verify reads concurrently. 0: "
                                                  "tuned for throughput.",
                                                  0,
                                                  {.max = 1024, .live = true}};
    config::Setting<std::size_t> background_shards{
        registry,
        "background.shards",
        "Threads for copy and verify. 0: one per four available cores, and at least one.",
        0,
        {.max = 64}};
    config::Setting<Nanos> allowed_p99{registry,
                                       "background.allowed-p99",
                                       "Copy, verify and replay slow down while a cluster's p99 latency for "
                                       "applications exceeds the round trip by this much.",
                                       30ms,
                                       {.min = 1ms, .max = 60s, .live = true}};
    config::Setting<std::uint64_t> copy_rate{
        registry,
        "copy.rows-per-second",
        "Maximum rows per second that one copy or verify reads from each cluster. 0: "
        "no limit.",
        0,
        {.live = true}};
    config::Setting<std::uint64_t> background_rows{registry,
                                                   "background.rows-per-second",
                                                   "Maximum rows and partition keys per second that all background "
                                                   "work reads from each cluster. 0: no limit.",
                                                   0,
                                                   {.live = true}};
    config::Setting<config::Size> background_bytes{registry,
                                                   "background.bytes-per-second",
                                                   "Maximum bytes per second that all background work reads from each "
                                                   "cluster. 0: no limit.",
                                                   config::Size{},
                                                   {.live = true}};
    config::Setting<std::uint64_t> idle_rows{registry,
                                             "background.idle-rows-per-second",
                                             "Maximum rows per second that the search for expired rows and the "
                                             "continuous verify read from each cluster, for all migrations together.",
                                             5000,
                                             {.min = 1, .live = true}};
    config::Setting<Nanos> sample_period{
        registry,
        "verify.sample-period",
        "Look for lost rows in a small sample of each verified table once in this time. 0s "
        "turns that off, and also the samples before a switch or failover.",
        20s,
        {.live = true}};
    config::Setting<Nanos> continuous_verify{registry,
                                             "verify.continuous",
                                             "Compare each copied migration once in this time, as far as "
                                             "background.idle-rows-per-second allows. 0s: only the standbys.",
                                             0s,
                                             {.live = true}};
    config::Setting<std::uint64_t> standby_rows{
        registry,
        "verify.standby-rows-per-second",
        "Maximum rows per second that the continuous verify reads from each "
        "cluster while verify.continuous is 0s, for all standbys together. 0 turns it off.",
        100,
        {.live = true}};

  private:
    Group state_in_etcd_{registry, "State in etcd"};

  public:
    config::Setting<std::filesystem::path> data{
        registry, "data", "Directory for the journal and other local files, if the state is in etcd.", ""};
    StateAccess state_access{registry};
    config::Setting<std::string> fleet_address{registry, "fleet-address",
                                               "ADDRESS[:PORT] at which other proxies reach this one's listen port. It "
                                               "makes the proxy a member of the fleet that shares its state in etcd.",
                                               ""};
    config::Setting<bool> worker{registry, "worker",
                                 "Join the fleet only to copy and verify. The process serves no client and never "
                                 "leads. It requires fleet-address.",
                                 false};

    bool has_other_proxies() const { return !proxies().empty() || !fleet_address().empty(); }

  private:
    Group operation_{registry, "Operation"};

  public:
    config::Setting<std::string> admin{
        registry, "admin",
        "Address of the admin API and the dashboard. Without admin-tokens, it serves only the user who runs Penumbra, "
        "root and the group penumbra.",
        "127.0.0.1:8080"};
    config::Setting<std::filesystem::path> admin_tokens{
        registry, "admin-tokens",
        "YAML file of the admin API's users: NAME: {role: viewer or operator, token: SECRET}. A client certificate's "
        "common-name can replace the token. Required unless admin is a loopback address.",
        ""};
    config::Setting<std::vector<std::string>> admin_names{
        registry,
        "admin-names",
        "Further hostnames of the admin API. IP addresses, localhost and this host's name always work. With "
        "admin-tokens, only browsers under a public name require it.",
        {}};
    config::Setting<std::filesystem::path> live_config{
        registry, "live-config",
        "YAML file of live settings, which override all others. With it, changes of the settings, admin-tokens, "
        "login-map and the password files apply within seconds, without SIGHUP.",
        ""};
    config::Setting<bool> force{registry, "force",
                                "Start although --phase leaves rows behind on the source, the journal of a state in "
                                "etcd is lost, or all recorded members of the fleet are down. It also lets an empty "
                                "or older state replace the one that the clusters have recorded. Requires a reason.",
                                false};
    config::Setting<std::string> reason{registry, "reason", "Reason for force, kept in the log and the audit log.", ""};
    config::Setting<Nanos> start_timeout{registry,
                                         "start-timeout",
                                         "Timeout for connecting to the clusters at startup.",
                                         30s,
                                         {.min = 100ms, .max = 600s}};
    config::Setting<Nanos> stop_timeout{registry,
                                        "stop-timeout",
                                        "Maximum wait for requests in flight at shutdown.",
                                        10s,
                                        {.min = 0s, .max = 600s, .live = true}};
    config::Setting<std::string> log_level{registry,
                                           "log-level",
                                           "Lowest level that is logged to standard error.",
                                           "info",
                                           {.live = true, .choices = {"trace", "debug", "info", "warn", "error"}}};
    config::Setting<std::string> log_format{registry,
                                            "log-format",
                                            "Log format. json: one object per line. auto: text on a terminal, "
                                            "otherwise json.",
                                            "auto",
                                            {.choices = {"auto", "text", "json"}}};
};

}  // namespace penumbra::app
