# Everything on a laptop (8 GB of memory free): docker compose -f deploy/compose/compose.yaml up
# Cassandra and ScyllaDB, Penumbra between them, an application that writes through it, Prometheus and Grafana
# (http://localhost:3000). Penumbra's dashboard is at http://localhost:8080 and wants the token laptop-operator-token.
# Move a tenant with:
#   docker compose -f deploy/compose/compose.yaml exec penumbra penumbra status
name: penumbra

services:
  cassandra:
    image: cassandra:4.1.10
    environment:
      MAX_HEAP_SIZE: 1G
      HEAP_NEWSIZE: 200M
      CASSANDRA_CLUSTER_NAME: shop
    volumes: [cassandra:/var/lib/cassandra]
    healthcheck:
      test: [CMD, cqlsh, -e, SELECT key FROM system.local]
      interval: 10s
      timeout: 10s
      retries: 30

  scylladb:
    image: scylladb/scylla:2026.2.5
    command: [--smp, "1", --memory, 1G, --overprovisioned, "1", --developer-mode, "1"]
    volumes: [scylladb:/var/lib/scylla]
    healthcheck:
      test: [CMD, cqlsh, scylladb, -e, SELECT key FROM system.local]
      interval: 10s
      timeout: 10s
      retries: 30

  penumbra:
    build: ../..
    image: penumbra:0.2.0
    command:
      - serve
      - --source=cassandra:9042
      - --target=scylladb:9042
      - --listen=172.30.9.42:9042
      - --admin=0.0.0.0:8080
      - --admin-tokens=/etc/penumbra/admin-tokens.yaml
      - --state=/var/lib/penumbra
      # Cassandra's snitch calls its datacenter datacenter1, and so does ScyllaDB's.
      - --tenant-column=system_domain_id
    environment:
      PENUMBRA_TOKEN: laptop-operator-token    # for `exec penumbra penumbra ...`
    volumes:
      - penumbra:/var/lib/penumbra
      - ./admin-tokens.yaml:/etc/penumbra/admin-tokens.yaml:ro
    ports: ["127.0.0.1:9042:9042", "127.0.0.1:8080:8080"]
    networks:
      default:
        ipv4_address: 172.30.9.42   # drivers read the address from system.local and connect to it
    depends_on:
      cassandra: {condition: service_healthy}
      scylladb: {condition: service_healthy}

  app:
    image: python:3.12.8-slim
    working_dir: /app
    command: [sh, -c, "pip install --quiet cassandra-driver==3.30.1 && exec python app.py --contact-point 172.30.9.42:9042 --rate 100"]
    volumes: [../../tools/demo:/app:ro]
    restart: on-failure
    depends_on: [penumbra]

  prometheus:
    image: prom/prometheus:v3.1.0
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus]
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yaml:ro
      - ./viewer-token:/etc/prometheus/viewer-token:ro
      - ../helm/penumbra/files/rules.yaml:/etc/prometheus/rules.yaml:ro
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:11.4.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /dashboards/dashboard.json
    volumes:
      - ./grafana/datasource.yaml:/etc/grafana/provisioning/datasources/datasource.yaml:ro
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/dashboards.yaml:ro
      - ../helm/penumbra/files/dashboard.json:/dashboards/dashboard.json:ro
    ports: ["127.0.0.1:3000:3000"]

volumes: {cassandra: {}, scylladb: {}, penumbra: {}}

networks:
  default:
    ipam:
      config: [{subnet: 172.30.9.0/24}]
