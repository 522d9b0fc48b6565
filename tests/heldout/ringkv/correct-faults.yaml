campaign: ringkv-correct-faults
about: Overlapping faults on a store without a bug, with small segments, snapshots and pages.
subject: subject.yaml
parameters:
  segment_bytes: 4096
  snapshot_bytes: 16384
  page_keys: 8
  page_bytes: 4096
  request_timeout: 400ms
  anti_entropy_interval: 1s
disk: {semantics: posix}
workload:
  register:
    {keys: 20, clients: 32, rate: 200, value_bytes: 600, mix: {read: 45, write: 40, delete: 15}}
preload: {keys: 500}
phases: {warmup: 2s, faults: 70s, healed: 3s}
faults:
  between: [200ms, 800ms]
  max_concurrent: 3
  kinds:
    - crash: {nodes: [one, all], for: [200ms, 1s]}
    - power-cut: {nodes: [one, majority, all], for: [200ms, 1s]}
    - leave: {nodes: majority, for: 500ms}
    - pause: {nodes: [one, majority], for: [500ms, 2s]}
    - partition: {shapes: [isolate-one, one-way, bridge], for: [1s, 2s]}
    - slow-disk: {nodes: majority, sync: [20ms, 500ms], for: 2s}
    - failing-disk: {nodes: [one, all], for: 1s}
    - full-disk: {nodes: majority, for: 1s}
    - connection-reset: {for: 1s}
    - connection-reset: {from: all, for: 1s}
    - links: {latency: [5ms, 150ms], jitter: 50ms, loss: 5%, for: 5s, at_least: 2}
    - custom: {name: compact, nodes: all, for: 200ms}
