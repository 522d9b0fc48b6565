# The `nats` subject with encryption at rest. The key protects only test data.
subject: nats-encrypted
about: One NATS JetStream server that encrypts its stream
nodes: 1
start: [nats-server, "--addr={address}", --port=4222, -c, "{files}/nats.conf"]
files:
  nats.conf: |
    jetstream {
      store_dir: "{data}"
      key: "hearsay"
    }
ready: {tcp: "{address}:4222"}
client: nats
promises: {set: set-full, log: log}
version: [nats-server, --version]
install: sudo apt install nats-server
