# Three brokers, an S3 store, Prometheus and Grafana on one machine. See docs/operations/install.md.
# The passwords are public, so all ports are open only on 127.0.0.1.
name: strandline

x-broker: &broker
  image: ${STRANDLINE_IMAGE:-strandline}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 1m
  depends_on:
    s3: {condition: service_healthy}

x-settings: &settings
  STRANDLINE_LISTENERS: INTERNAL://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093,HOST://0.0.0.0:9094
  STRANDLINE_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  STRANDLINE_INTER_BROKER_LISTENER_NAME: INTERNAL
  STRANDLINE_CONTROLLER_QUORUM_VOTERS: 1@broker-1:9093,2@broker-2:9093,3@broker-3:9093
  STRANDLINE_CLUSTER_SECRET: only-for-trying-out
  STRANDLINE_STORE_URL: s3://strandline/cluster
  STRANDLINE_STORE_S3_ENDPOINT: http://s3:8333
  STRANDLINE_STORE_S3_PATH_STYLE_ACCESS: "true"
  # Upload soon, so that the dashboards show the cold tier.
  STRANDLINE_TIER_MAX_DELAY_MS: "60000"
  AWS_ACCESS_KEY_ID: strandline
  AWS_SECRET_ACCESS_KEY: only-for-trying-out

services:
  broker-1:
    <<: *broker
    environment:
      <<: *settings
      STRANDLINE_NODE_ID: "1"
      STRANDLINE_ADVERTISED_LISTENERS: INTERNAL://broker-1:9092,HOST://127.0.0.1:19092
    ports: ["127.0.0.1:19092:9094", "127.0.0.1:19644:9644"]
    volumes: ["broker-1:/var/lib/strandline"]

  broker-2:
    <<: *broker
    environment:
      <<: *settings
      STRANDLINE_NODE_ID: "2"
      STRANDLINE_ADVERTISED_LISTENERS: INTERNAL://broker-2:9092,HOST://127.0.0.1:29092
    ports: ["127.0.0.1:29092:9094", "127.0.0.1:29644:9644"]
    volumes: ["broker-2:/var/lib/strandline"]

  broker-3:
    <<: *broker
    environment:
      <<: *settings
      STRANDLINE_NODE_ID: "3"
      STRANDLINE_ADVERTISED_LISTENERS: INTERNAL://broker-3:9092,HOST://127.0.0.1:39092
    ports: ["127.0.0.1:39092:9094", "127.0.0.1:39644:9644"]
    volumes: ["broker-3:/var/lib/strandline"]

  # SeaweedFS creates the bucket at the first write.
  s3:
    image: chrislusf/seaweedfs:4.48
    command: [server, -s3, -dir=/data, -ip=127.0.0.1, -s3.ip.bind=0.0.0.0, -volume.max=200, -master.volumeSizeLimitMB=256,
              -master.telemetry=false]
    environment:
      AWS_ACCESS_KEY_ID: strandline
      AWS_SECRET_ACCESS_KEY: only-for-trying-out
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8333/healthz"]
      interval: 2s
      retries: 60
    restart: unless-stopped
    volumes: ["s3:/data"]

  prometheus:
    image: prom/prometheus:v3.5.0
    ports: ["127.0.0.1:9090:9090"]
    restart: unless-stopped
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    ports: ["127.0.0.1:3000:3000"]
    restart: unless-stopped
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/strandline.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/strandline.yml:ro
      - ../grafana/dashboards:/etc/grafana/dashboards:ro

volumes:
  broker-1:
  broker-2:
  broker-3:
  s3:
  prometheus:
