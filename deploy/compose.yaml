# Three members with TLS and authentication. docs/kubernetes.md has the details.
#
#   keelson secret new > secret && chmod 640 secret && sudo chown 65534 secret
#   docker compose up --wait
#   keelson put greeting hello --secret-file secret

name: keelson

x-member: &member
  image: ${KEELSON_IMAGE:-keelson:0.12.0}
  command: ["--cluster-peers=keelson1,keelson2,keelson3", "--data-dir=/data/keelson", "--quota-auto-compaction"]
  environment:
    # A variable, so that the health check and `docker compose exec` use it too.
    KEELSON_SECRET_FILE: /run/secrets/keelson
  secrets: [keelson]
  healthcheck:
    test: [CMD, keelson, endpoint, health]
    interval: 5s
    timeout: 10s
    start_period: 60s
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  keelson1:
    <<: *member
    hostname: keelson1
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["keelson1:/data"]
  keelson2:
    <<: *member
    hostname: keelson2
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["keelson2:/data"]
  keelson3:
    <<: *member
    hostname: keelson3
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["keelson3:/data"]

volumes:
  keelson1:
  keelson2:
  keelson3:

# Change this file only in place. A running container does not see a file that replaces it, as after `mv` or `sed -i`.
secrets:
  keelson:
    file: ${KEELSON_SECRET_FILE:-./secret}
