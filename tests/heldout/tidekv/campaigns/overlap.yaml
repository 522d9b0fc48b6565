campaign: overlap
about: Overlapping network, process, disk and clock faults, with the default settings.
subject: ../subject.yaml
workload:
  register:
    keys: 8
    cold_keys: 400
    clients: 8
    rate: 120
    mix: {read: 50, write: 38, delete: 12}
phases: {warmup: 2s, faults: 42s, healed: 3s}
faults:
  between: [300ms, 1s]
  max_concurrent: 3
  kinds:
    - partition: {shapes: [random-halves, bridge, one-way], for: [2s, 4s]}
    - crash: {nodes: [one, all], for: [300ms, 2s]}
    - power-cut: {nodes: [minority, all], for: [300ms, 2s]}
    - pause: {nodes: majority, for: [1s, 2s]}
    - leave: {nodes: majority, for: 1s}
    - clock: {nodes: minority, offset: [-60s, 60s], for: [2s, 4s]}
    - full-disk: {nodes: majority, for: 2s}
    - failing-disk: {nodes: one, for: 2s}
    - slow-disk: {nodes: minority, sync: [50ms, 1s], for: 2s}
    - connection-reset: {from: all, for: 2s}
    - lost-replies: {from: all, for: 2s}
    - links: {latency: [1ms, 10ms], jitter: 10ms, loss: 2%, for: 5s}
