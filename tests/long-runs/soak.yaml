# Six hours of steady writes, deletes, crashes and churn. `growth.py` checks that nothing grows.
campaign: soak
cluster:
  nodes: 5
  vnodes: 16
  conflict: dcc
  hints: coordinator
  sloppy: true
  tombstone_grace: 10m
  dissemination: {protocol: plumtree, membership: hyparview}
workload:
  register:
    keys: 200
    clients: 6
    rate: 10
    write_level: one
    read_level: one
    mix: {read: 40, write: 45, delete: 15}
phases: {warmup: 10s, faults: 6h, healed: 30s}
faults:
  between: [10s, 14s]
  spares: 16
  # Required faults are shuffled, which spreads the replacements over the whole run.
  kinds:
    - crash: {nodes: [one, minority, 4], for: [2s, 8s], at_least: 750, weight: 0}
    - leave: {nodes: one, for: [2s, 8s], at_least: 250, weight: 0}
    - partition: {shapes: halves, for: [2s, 8s], at_least: 190, weight: 0}
    - wipe: {for: 2s, at_least: 60, weight: 0}
    - replace: {for: 5s, at_least: 16}
expect: {convergence: holds}
