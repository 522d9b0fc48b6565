# The `nats` subject with encryption at rest. The key protects only test data.
subject: nats-encrypted
extends: nats
about: One NATS JetStream server that encrypts its stream
start: [nats-server, "--addr={address}", --port=4222, -c, "{files}/nats.conf"]
files:
  nats.conf: |
    jetstream {
      store_dir: "{data}"
      key: "hearsay"
    }
