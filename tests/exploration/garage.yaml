campaign: garage-sites
about: Three Garage nodes with fsync, of which one fails at a time
subject: garage
parameters: {fsync: true}
workload:
  set: {keys: 3, clients: 4, rate: 15, mix: {read: 10, add: 90}, client_timeout: 2s}
phases: {warmup: 1s, faults: 30s, healed: 2s, converge_within: 45s}
faults:
  between: [1s, 2s]
  kinds:
    - crash: {nodes: one, for: [200ms, 1s]}
    - power-cut: {nodes: one, for: [200ms, 1s], torn: false}
    - full-disk: {nodes: one, for: [500ms, 2s]}
    - failing-disk: {nodes: one, for: [500ms, 2s]}
