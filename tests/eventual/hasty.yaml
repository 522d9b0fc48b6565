subject: eventual
about: The store of subject.yaml, which repairs less often than it declares
nodes: 3
start: [python3, store.py, "{address}", "{data}", "{members}", --interval=12]
ready: {tcp: "{address}:7000"}
client: {program: [python3, -S, client.py, none, "0.5"]}
repair_interval: 1s
write_order: real-time
promises: {register: convergence}
levels: {read: {local: {}}, write: {local: {}}}
