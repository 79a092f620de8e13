# Three nodes of Terrane for Docker Compose or podman-compose. The image comes from `./dev package --image`.
# It has no TLS and no users, so its ports are published on this machine only. docs/operations/nodes.md explains it.
name: terrane

x-node: &node
  image: terrane:latest
  command: [serve, --dir, /data, --listen, "0.0.0.0:7420", --mongo-listen, "0.0.0.0:27017", --http-listen, "0.0.0.0:7480",
            --join, "db1:7420,db2:7420,db3:7420", --insecure]
  mem_limit: 2g  # the cache and all budgets follow it
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, bash, -c, 'exec 3<>/dev/tcp/127.0.0.1/7480 && printf "GET /ready HTTP/1.0\r\n\r\n" >&3 && head -1 <&3 | grep -q 200']
    interval: 5s

services:
  db1:
    <<: *node
    environment: {TERRANE_ADVERTISE: "db1:7420"}
    volumes: [db1:/data]
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7480:7480", "127.0.0.1:27017:27017"]
  db2:
    <<: *node
    environment: {TERRANE_ADVERTISE: "db2:7420"}
    volumes: [db2:/data]
    ports: ["127.0.0.1:27018:27017"]
  db3:
    <<: *node
    environment: {TERRANE_ADVERTISE: "db3:7420"}
    volumes: [db3:/data]
    ports: ["127.0.0.1:27019:27017"]
  # Founds the cluster. A later run changes nothing.
  init:
    image: terrane:latest
    command: [init, --proxy, "db2:7420"]
    restart: on-failure
    depends_on: [db1, db2, db3]

volumes:
  db1:
  db2:
  db3:
