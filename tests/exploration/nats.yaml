campaign: nats-sites
about: One NATS server with encryption. It does not sync its writes, so it has no power cuts
subject: nats-encrypted
workload:
  set: {keys: 2, clients: 3, rate: 30}
phases: {warmup: 1s, faults: 30s, healed: 2s, converge_within: 5s}
faults:
  between: [1s, 2s]
  kinds:
    - crash: {nodes: one, for: [200ms, 1s]}
    - full-disk: {nodes: one, for: [500ms, 2s]}
