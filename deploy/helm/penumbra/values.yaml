# Penumbra runs between the applications and both clusters. docs/guide/kubernetes.md describes the whole migration.

replicas: 1                   # more than 1 requires `etcd`

# Pods that only copy and verify. They require `etcd`, and have no claim.
workers:
  replicas: 0
  resources: {}               # empty: `resources`

image:
  repository: penumbra        # build it from the Dockerfile and push it to your registry
  tag: ""                     # empty: the chart's appVersion
  digest: ""                  # sha256:...; replaces the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

ipFamily: IPv4                # the family of the pods' primary address: IPv4 or IPv6
clusterDomain: cluster.local  # for the names in the certificate

# The cluster that tenants move from.
source:
  address: ""                 # required: HOST:PORT of its Service, such as shop-dc1-service.shop.svc:9042
  # A Secret with `username` and `password`, such as the superuser Secret that cass-operator generates. A new password
  # applies without a restart. For another user, name another Secret.
  credentialsSecret: ""
  tls:
    # With it, the pods also require TLS in `tls`, `target.tls`, `etcd.tls` and `admin.tls`, except for the links that
    # settings.accept-weaker-links lists.
    caSecret: ""              # a Secret with ca.crt: enables TLS and verifies the nodes' certificates

# The cluster that tenants move to.
target:
  address: ""                 # required, such as shop-client.scylla.svc:9042
  credentialsSecret: ""
  tls:
    caSecret: ""

# An existing etcd that stores migrations, jobs and the audit log. With it the pods form a fleet, of one or more pods.
etcd:
  address: ""                 # etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379
  credentialsSecret: ""
  tls:
    caSecret: ""
    # A kubernetes.io/tls Secret, if etcd requires a client certificate. If etcd also requires a login, the certificate
    # must not have a common name.
    clientSecret: ""

# Other settings of `penumbra serve`, named as in `penumbra serve --help`. A change of a live setting applies
# within about a minute. Any other change restarts the pods.
settings: {}
  # tenant-column: system_domain_id
  # journal.quota: 30GiB

# The volume for the state and the journal. It holds pending writes, so it must outlive the pod.
journal:
  size: 40Gi                  # must exceed journal.quota, whose default is at most three quarters of it
  storageClassName: ""        # empty: the cluster's default

# A CronJob that writes the state to a claim. `helm uninstall` keeps that claim.
backup:
  enabled: false
  schedule: "0 * * * *"
  keep: 168                   # the newest backups
  size: 5Gi
  storageClassName: ""        # empty: the journal's. Choose one that survives the loss of a node
  existingClaim: ""

# Stops the proxies, and starts an idle pod with the first one's claim and the backups. It is for `state restore`.
maintenance: false

# A Job checks the new image, settings, Secrets, clusters and etcd before each upgrade and rollback. If it fails, nothing
# changes. `helm --no-hooks` skips it once.
check:
  enabled: true
  timeoutSeconds: 240
  # The check refuses an image with another fleet protocol, because its pods cannot replace the others one at a time.
  # Give that image's tag here, and restart all pods at once: see "Upgrade to another protocol" in docs/kubernetes.md.
  restartAllFor: ""

# The Service that applications connect to. Penumbra advertises its address to drivers, because it survives a pod restart.
cql:
  port: 9042
  # Another address to advertise, such as a load balancer's: ADDRESS:PORT. For a fleet, list the address of each pod's
  # Service in pod order, separated by commas and without ports.
  advertise: ""
  service:                    # applies to the shared Service and, in a fleet, to each pod's Service
    type: ClusterIP
    annotations: {}
    # The Services of this many pods exist in every revision, and keep their addresses over a rollback and a reinstall.
    reserved: 3
  # Allowed clients, as the `from` list of a NetworkPolicy. Empty: no restriction.
  allowFrom: []

# TLS for applications, and mutual TLS between the pods of a fleet. The certificate comes from cert-manager or from a
# kubernetes.io/tls Secret.
tls:
  enabled: false
  secretName: ""              # an existing Secret; empty: cert-manager creates one
  certManager:
    issuerRef: {}             # {name: internal-ca, kind: ClusterIssuer}
    dnsNames: []              # in addition to the Service's names
    ipAddresses: []           # the IPs of a fleet's per-pod Services, for drivers that verify addresses
  # For a fleet only:
  caSecret: ""                # a Secret with the issuer's ca.crt; empty: ca.crt in the certificate's Secret
  serverName: ""              # a DNS name in the certificate; empty: the Service's name, penumbra.shop.svc

# The admin API controls migrations. Each request requires a token. If the network enforces policies, only the pods in
# `allowFrom` can connect. `kubectl exec` and `kubectl port-forward` always work.
admin:
  port: 8080
  # A Secret with the tokens. Empty: the first install generates one, and upgrades keep it. Set it if a tool renders the
  # chart without cluster access (Argo CD, `helm template`), or each render generates new tokens. Changes apply
  # without a restart. Its keys:
  #   tokens.yaml   the admin-tokens file: NAME: {role: viewer or operator, token: SECRET}
  #   viewer        a viewer token, for the ServiceMonitor and the check
  #   operator      an operator token, for `kubectl exec ... -- penumbra`; optional
  tokensSecret: ""
  # TLS for the admin port: a kubernetes.io/tls Secret, and a DNS name in its certificate.
  tls:
    secretName: ""
    serverName: ""            # penumbra-admin.shop.svc
  allowFrom:
    - podSelector:
        matchLabels:
          penumbra/operator: "true"

networkPolicy:
  enabled: true

metrics:
  # The ServiceMonitor and the rules are left out if the cluster has no Prometheus Operator.
  # Prometheus scrapes the admin port with the read-only viewer token.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
    # The Prometheus pods, as the `from` list of a NetworkPolicy.
    allowFrom:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            app.kubernetes.io/name: prometheus
  rules:
    enabled: false
    labels: {}
  # A ConfigMap that Grafana's sidecar finds by its label.
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"

# Penumbra runs one shard per CPU of the limit or, without a limit, of the request. `settings.shards` overrides this.
resources:
  requests:
    cpu: "2"
    memory: 2Gi
  limits:
    memory: 2Gi

# Shutdown: the pod waits until its Service has removed it, then finishes the requests in flight.
drain:
  delaySeconds: 5             # at least 1
  timeoutSeconds: 30
  # The last pod of a fleet waits for the delay only, the middle ones this much longer, and the first one twice as much.
  # So they hand over one after the other, also when the fleet shrinks.
  staggerSeconds: 10

# Applications lose their database while a single pod restarts, so the default blocks `kubectl drain` until you delete
# the pod. Set 1 to allow evictions at any time.
podDisruptionBudget:
  maxUnavailable: null        # null: 0 for one pod, 1 for several

# Files that `settings` refers to, such as a login-map or a client certificate.
extraVolumes: []              # - {name: logins, secret: {secretName: penumbra-logins, defaultMode: 0440}}
extraVolumeMounts: []         # - {name: logins, mountPath: /penumbra/logins, readOnly: true}

nodeSelector: {}
tolerations: []
# Empty: prefer workers that run no Cassandra or ScyllaDB node.
affinity: {}
# Empty: spread a fleet's pods evenly over workers, and preferably over zones.
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

extraEnv: []
extraEnvFrom: []
serviceAccount:               # Penumbra does not use the Kubernetes API
  create: false
  name: ""
  annotations: {}
# These override members of the chart's security contexts, which meet the level `restricted`. A null removes a member.
# The user, group and fsGroup are 65532, except on OpenShift, which assigns them.
podSecurityContext: {}
securityContext: {}

nameOverride: ""
fullnameOverride: ""
commonLabels: {}
commonAnnotations: {}
