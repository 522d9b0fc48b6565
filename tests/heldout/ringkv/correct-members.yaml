campaign: ringkv-correct-members
about: Joins, lost disks and maintenance during other faults, on a store without a bug.
subject: subject.yaml
parameters: {hinted_handoff: "false", page_keys: 50, anti_entropy_interval: 5s}
workload: {register: {keys: 50, clients: 64, rate: 200, mix: {read: 45, write: 40, delete: 15}}}
preload: {keys: 3000}
phases: {warmup: 2s, faults: 60s, healed: 3s}
faults:
  between: [200ms, 800ms]
  max_concurrent: 3
  spares: 3
  kinds:
    - join: {for: 2s, at_least: 3}
    - wipe: {for: 300ms, quiet: 0s, at_least: 3}
    - crash: {nodes: [one, majority], for: [200ms, 1s]}
    - power-cut: {nodes: [one, all], for: [200ms, 1s]}
    - pause: {nodes: one, for: [500ms, 2s]}
    - partition: {shapes: [random-halves, isolate-one], for: [1s, 2s]}
    - custom: {name: cleanup, for: 200ms, at_least: 3}
    - custom: {name: repair, for: 200ms}
    - custom: {name: flush-hints, for: 200ms}
