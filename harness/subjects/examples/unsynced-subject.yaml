subject: unsynced
about: A 40-line key-value server that acknowledges writes without syncing them
nodes: 1
start: [python3, node.py, "{address}", "{data}", --no-sync]
ready: {tcp: "{address}:7000"}
client: {program: [python3, client.py]}
promises: {register: linearizable}
version: [python3, --version]
