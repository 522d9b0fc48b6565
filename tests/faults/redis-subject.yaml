# The subject of subject.yaml: one Redis server with a custom fault and an upgrade.
subject: redis-with-faults
nodes: 1
start: [redis-server, --bind, "{address}", --protected-mode, "no", --dir, "{data}", --appendonly, "yes", --appendfsync, always]
ready: {tcp: "{address}:6379"}
client: redis
faults:
  sync: {run_on: node, inject: [sync]}
upgrade:
  environment: {UPGRADED: "yes"}
install: sudo apt install redis-server
