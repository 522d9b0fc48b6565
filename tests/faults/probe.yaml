# The machine that probe.py observes. See .ci/faults and .ci/stock-kernel.
subject: probe
nodes: 1
start: [python3, probe.py, serve, "{data}"]
ready: {tcp: "{address}:8000"}
