# subject.yaml, with everything that the store supports while it uses wall clocks.
subject: eventual
about: A Dynamo-style last-write-wins store with switchable bugs
nodes: 3
parameters: {bug: none, sync: digest, clock: wall, replicas: "0", interval: "0.5", patience: "0.5", boot: "0", latency: "0"}
start: [python3, store.py, "{address}", "{data}", "{members}", "--bug={bug}", "--sync={sync}", "--clock={clock}", "--replicas={replicas}", "--interval={interval}", "--boot={boot}", "--latency={latency}"]
rejoin:
  start: [python3, store.py, "{address}", "{data}", "{members}", "--bug={bug}", "--sync={sync}", "--clock={clock}", "--replicas={replicas}", "--interval={interval}", "--boot={boot}", "--latency={latency}", --join]
leave: [["true"]]
ready: {tcp: "{address}:7000"}
client: {program: [python3, -S, client.py, "{bug}", "{patience}"]}
deletes: permanent
write_order: real-time
survives: [wipe]
promises: {register: convergence}
levels:
  read:
    session: {register: [monotonic-reads, read-your-writes]}
    quorum: {register: [monotonic-reads, read-your-writes, monotonic-quorum-reads]}
    local: {register: regular}
  write:
    local: {register: [monotonic-reads, read-your-writes]}
    quorum: {register: [monotonic-reads, read-your-writes, monotonic-quorum-reads]}
    all: {register: [regular, monotonic-reads, read-your-writes, monotonic-quorum-reads]}
