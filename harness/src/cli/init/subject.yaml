# A subject describes the system under test: how to start it, how to talk to it, and what it
# guarantees. Commands run in the directory of this file.
#
#   hearsay subject check subject.yaml
#
# See docs/reference/subject-keys.md for all keys.
subject: my-server
about: a key-value server that syncs every write before it acknowledges the write

# The number of nodes. Each node gets its own IP address and its own disk.
nodes: 1

# Settings with their defaults. {NAME} stands for the value, and `--set NAME=VALUE` changes it.
parameters: {compact_after: 100000}

# Optional: further values that `hearsay run subject.yaml --seeds 10` tries, and the size of the
# largest value. A tiny threshold lets a short run reach code that is otherwise rare.
swarm:
  parameters: {compact_after: [20, 500]}
  value_bytes: 16384

# The command that starts a node in the foreground. Hearsay replaces {address} with the node's IP
# address and {data} with its data directory. Disk faults affect only that directory.
start: [python3, server.py, "{address}", "{data}", "{compact_after}"]

# A node is ready when this port accepts connections and the node serves a read.
ready: {tcp: "{address}:7000"}

# The program that executes operations. Hearsay starts one process per client.
client: {program: [python3, client.py]}

# The guarantee for each workload. Here, reads and writes of registers must be linearizable.
promises: {register: linearizable}

# Optional: a command that prints the version for the report.
version: [python3, --version]
