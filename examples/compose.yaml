# Three masters in three containers, installed with keelson init and keelson join: docs/containers.md.
#   docker build -t keelson .
#   docker compose -f examples/compose.yaml up --wait
#   export KUBECONFIG=$PWD/keelson.kubeconfig
# master-1 creates the CAs and a join token at its first start. The others read the token from the volume `shared`.
name: keelson

x-keelson: &keelson
  image: ${IMAGE:-keelson}
  pull_policy: never
  # The image has this check too, unless Podman has built it.
  healthcheck: {test: [CMD, test, -e, /dev/shm/keelson-ready], interval: 3s, start_period: 3m}

services:
  master-1:
    <<: *keelson
    hostname: master-1
    command: init --address ${SUBNET:-172.28.64}.11
    volumes: [master-1:/var/lib/keelson, shared:/shared]
    # The membership and the certificates have this address, so it must not change.
    networks: {default: {ipv4_address: "${SUBNET:-172.28.64}.11"}}

  master-2:
    <<: *keelson
    hostname: master-2
    command: join --address ${SUBNET:-172.28.64}.12
    volumes: [master-2:/var/lib/keelson, shared:/shared:ro]
    networks: {default: {ipv4_address: "${SUBNET:-172.28.64}.12"}}
    depends_on: {master-1: {condition: service_healthy}}

  master-3:
    <<: *keelson
    hostname: master-3
    command: join --address ${SUBNET:-172.28.64}.13
    volumes: [master-3:/var/lib/keelson, shared:/shared:ro]
    networks: {default: {ipv4_address: "${SUBNET:-172.28.64}.13"}}
    depends_on: {master-2: {condition: service_healthy}}

  # A kubeconfig has one address. This load balancer keeps it working while any one master is lost.
  api:
    <<: *keelson
    command: api ${SUBNET:-172.28.64}.11:6443,${SUBNET:-172.28.64}.12:6443,${SUBNET:-172.28.64}.13:6443
    environment: {PORT: "${PORT:-6443}"}
    ports: ["127.0.0.1:${PORT:-6443}:7443"]
    volumes: [shared:/shared:ro, "${PWD:-.}:/out"]
    security_opt: [label=disable] # SELinux would deny the write to /out
    depends_on: {master-1: {condition: service_healthy}}
    healthcheck:
      test: curl -fsS --noproxy '*' --cacert /shared/ca.crt https://127.0.0.1:7443/readyz
      interval: 3s
      start_period: 3m

networks:
  default:
    ipam:
      config: [{subnet: "${SUBNET:-172.28.64}.0/24"}]

volumes: {master-1: {}, master-2: {}, master-3: {}, shared: {}}
