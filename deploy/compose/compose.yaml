# Three voters and a standby on one machine, without TLS, for trying the fleet out.
# Never publish the peer port, 2380, or attach other containers to this network: it checks no users.
#
#   docker compose up -d
#   docker compose exec h1 holdfast ctl fleet status
#   docker compose stop h2          # the standby replaces it after ten seconds
name: holdfast

x-host: &host
  image: holdfast:0.3.0
  command:
    - agent
    - --size=3
    - --bootstrap-expect=3
    - --join=h1,h2,h3,h4
    - --dead-after=10s
  restart: unless-stopped
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - 'fetch("http://127.0.0.1:2379/livez").then((page) => process.exit(page.ok ? 0 : 1))'
    interval: 10s

# Containers of one image share a machine id, so each gets a host id.
services:
  h1:
    <<: *host
    # Only here: parallel builds of one tag can fail with "image already exists".
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    hostname: h1
    environment: { ETCD_HOST_ID: h1 }
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["h1:/var/lib/holdfast"]
  h2:
    <<: *host
    hostname: h2
    environment: { ETCD_HOST_ID: h2 }
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["h2:/var/lib/holdfast"]
  h3:
    <<: *host
    hostname: h3
    environment: { ETCD_HOST_ID: h3 }
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["h3:/var/lib/holdfast"]
  h4:
    <<: *host
    hostname: h4
    environment: { ETCD_HOST_ID: h4 }
    ports: ["127.0.0.1:42379:2379"]
    volumes: ["h4:/var/lib/holdfast"]

volumes:
  h1:
  h2:
  h3:
  h4:
