# Three voters and a standby on one machine, with TLS, for trying the fleet out.
#
#   docker compose up -d
#   docker compose exec h1 holdfast ctl fleet status
#   docker compose stop h2          # the standby replaces it after ten seconds
#
# Files for a client of https://127.0.0.1:2379, :22379, :32379 and :42379:
#
#   docker compose exec h1 holdfast pki client app --out /tmp/app
#   docker compose cp h1:/tmp/app ~/holdfast-app
name: holdfast

x-host: &host
  image: holdfast:0.9.0
  command:
    - agent
    - --size=3
    - --bootstrap-expect=3
    - --join=h1,h2,h3,h4
    - --dead-after=10s
    - --cluster-secret-file=/secret/cluster.secret
    - --listen-metrics-urls=http://127.0.0.1:2381
  depends_on:
    secret: { condition: service_completed_successfully }
  restart: unless-stopped
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - 'fetch("http://127.0.0.1:2381/livez").then((page) => process.exit(page.ok ? 0 : 1))'
    interval: 10s
    # Restoring or checking a large store takes long. The first success ends this period.
    start_period: 2h

# For "holdfast ctl" and "holdfast health" in the containers.
x-tools: &tools
  ETCDCTL_ENDPOINTS: https://h1:2379,https://h2:2379,https://h3:2379,https://h4:2379
  ETCDCTL_CLUSTER_SECRET_FILE: /secret/cluster.secret

services:
  # Creates the cluster secret once. A volume at this path belongs to the image's user.
  secret:
    image: holdfast:0.9.0
    # Only here: parallel builds of one tag can fail with "image already exists".
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    entrypoint: [sh, -c, "test -e cluster.secret || holdfast pki init cluster.secret"]
    volumes: ["secret:/var/lib/holdfast"]
  # Containers of one image share a machine id, so each gets a host id.
  h1:
    <<: *host
    hostname: h1
    environment: { <<: *tools, ETCD_HOST_ID: h1 }
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["h1:/var/lib/holdfast", "secret:/secret:ro"]
  h2:
    <<: *host
    hostname: h2
    environment: { <<: *tools, ETCD_HOST_ID: h2 }
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["h2:/var/lib/holdfast", "secret:/secret:ro"]
  h3:
    <<: *host
    hostname: h3
    environment: { <<: *tools, ETCD_HOST_ID: h3 }
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["h3:/var/lib/holdfast", "secret:/secret:ro"]
  h4:
    <<: *host
    hostname: h4
    environment: { <<: *tools, ETCD_HOST_ID: h4 }
    ports: ["127.0.0.1:42379:2379"]
    volumes: ["h4:/var/lib/holdfast", "secret:/secret:ro"]

volumes:
  secret:
  h1:
  h2:
  h3:
  h4:
