# The first repair comes well after the deadline, but before a poll of all keys has ended.
campaign: late-repair
subject: declared.yaml
parameters: {latency: "0.4", interval: "35", patience: "2"}
workload:
  register: {keys: 5, clients: 6, rate: 8, cold_keys: 60}
phases: {warmup: 2s, faults: 12s, converge_within: 3s}
faults: {between: 1s, kinds: [partition: {shapes: isolate-one, for: 10s}]}
expect: {convergence: holds}
