# A fleet of three pods for the clusters of beside-both-operators.yaml, with its state in an existing etcd. cert-manager
# issues the certificate that the pods present to applications and to each other.
replicas: 3
source:
  address: shop-dc1-service.shop.svc:9042
  credentialsSecret: shop-superuser
target:
  address: shop-client.shop.svc:9042
  credentialsSecret: shop-superuser
etcd:
  address: etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379
  credentialsSecret: penumbra-etcd       # username and password
  tls: {caSecret: etcd-ca}               # ca.crt
tls:
  enabled: true
  certManager:
    issuerRef: {name: internal-ca, kind: ClusterIssuer}
workers: {replicas: 2}
backup: {enabled: true}
metrics:
  serviceMonitor: {enabled: true}
  rules: {enabled: true}
