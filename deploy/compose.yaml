# Three nodes with TLS. From the top of the checkout:
#   docker compose -f deploy/compose.yaml up --build --wait
#   docker compose -f deploy/compose.yaml run --rm cli status
# To run a released image instead of building one:
#   export TROUPE_IMAGE=ghcr.io/OWNER/REPOSITORY:VERSION
#   docker pull "$TROUPE_IMAGE"
#   docker compose -f deploy/compose.yaml up --wait
name: troupe

x-container: &container
  image: ${TROUPE_IMAGE:-troupe:latest}
  # A short name, such as the default or the troupe:VERSION of a release's archive, could be a stranger's in a registry.
  # Compose cannot tell a short name from a full one, so it pulls neither.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  command:
    - --listen=0.0.0.0:7101
    - --join=n1:7101,n2:7101,n3:7101
    - --bootstrap-expect=3
    - --tls-ca=/etc/troupe/tls/ca.crt
    - --http=0.0.0.0:7301
    - --metrics-listen=0.0.0.0:7401
    - --etcd-listen=0.0.0.0:2379
  depends_on:
    certs:
      condition: service_completed_successfully
  # With on-failure, the nodes would stay down after a reboot. Remove the service of a decommissioned node.
  restart: unless-stopped
  healthcheck:
    # The image has no HTTP client. With CMD, Podman 4.3 would split the script at its spaces, and it would always pass.
    test:
      - CMD-SHELL
      - bash -c "exec 3<>/dev/tcp/127.0.0.1/7401 && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3"
    interval: 5s
    timeout: 3s
    start_period: 2m

services:
  # Creates the certificates once. The keys of the CA and of admin stay in a volume that the nodes do not mount.
  certs:
    <<: *container
    build:
      # With TROUPE_IMAGE, this path does not exist, and the error names it. Otherwise Compose would compile the
      # checkout when that image is missing, and give the result the name of the release.
      context: ..${TROUPE_IMAGE:+/pull-TROUPE_IMAGE-first-and-omit--build}
      dockerfile: deploy/Dockerfile
      args: {PACKAGE_FLAGS: --quick}
    entrypoint: [bash, -ec]
    command:
      - |
        [ -e certs/admin.crt ] || troupe certs certs n1 n2 n3
        cp certs/ca.crt certs/n[123].{crt,key} /etc/troupe/tls/
    network_mode: none
    volumes: ["admin:/var/lib/troupe", "tls:/etc/troupe/tls"]

  n1:
    <<: *node
    hostname: n1
    environment:
      TROUPE_NAME: n1
      TROUPE_TLS_CERT: /etc/troupe/tls/n1.crt
      TROUPE_TLS_KEY: /etc/troupe/tls/n1.key
      TROUPE_ETCD_ADVERTISE: 127.0.0.1:12379
    ports: ["127.0.0.1:7101:7101", "127.0.0.1:7301:7301", "127.0.0.1:12379:2379"]
    volumes: ["n1:/var/lib/troupe", "tls:/etc/troupe/tls:ro"]

  n2:
    <<: *node
    hostname: n2
    environment:
      TROUPE_NAME: n2
      TROUPE_TLS_CERT: /etc/troupe/tls/n2.crt
      TROUPE_TLS_KEY: /etc/troupe/tls/n2.key
      TROUPE_ETCD_ADVERTISE: 127.0.0.1:22379
    ports: ["127.0.0.1:7102:7101", "127.0.0.1:7302:7301", "127.0.0.1:22379:2379"]
    volumes: ["n2:/var/lib/troupe", "tls:/etc/troupe/tls:ro"]

  n3:
    <<: *node
    hostname: n3
    environment:
      TROUPE_NAME: n3
      TROUPE_TLS_CERT: /etc/troupe/tls/n3.crt
      TROUPE_TLS_KEY: /etc/troupe/tls/n3.key
      TROUPE_ETCD_ADVERTISE: 127.0.0.1:32379
    ports: ["127.0.0.1:7103:7101", "127.0.0.1:7303:7301", "127.0.0.1:32379:2379"]
    volumes: ["n3:/var/lib/troupe", "tls:/etc/troupe/tls:ro"]

  # The command-line client, as admin. `up` does not start it.
  cli:
    <<: *container
    profiles: [cli]
    entrypoint: [troupe]
    environment:
      TROUPE_ENDPOINT: n1:7101,n2:7101,n3:7101
      TROUPE_TLS_CA: certs/ca.crt
      TROUPE_TLS_CERT: certs/admin.crt
      TROUPE_TLS_KEY: certs/admin.key
    # `backup -` and `restore -` spool to /tmp. An archive may be too large for a tmpfs.
    volumes: ["admin:/var/lib/troupe", "scratch:/tmp"]

volumes:
  admin:
  scratch:
  tls:
  n1:
  n2:
  n3:
