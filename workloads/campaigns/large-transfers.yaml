# A small version of `million-keys` for the simulator. The rate limit makes a transfer last for
# seconds, and the shallow trees fill its pages.
#
#   hearsay run large-transfers --sim
campaign: large-transfers
about: Preloaded keys survive a slow refill and a slow join that partitions interrupt
cluster: {nodes: 3, replication: 3, merkle_depth: 7, merkle_bytes_per_s: 300000}

preload: {keys: 20000}

workload:
  register: {keys: 20, clients: 5, rate: 100, mix: {read: 50, write: 40, delete: 10}}

phases: {warmup: 2s, faults: 24s, healed: 2s, converge_within: 20s}

faults:
  between: [1s, 1500ms]
  spares: 1
  kinds:
    - wipe: {for: 500ms, quiet: 0s, weight: 0}
    - join: {for: 500ms, quiet: 0s}
    - partition: {shapes: [halves], for: [2s, 3s], at_least: 4}

expect: {linearizable: holds, convergence: holds, acknowledged-writes: holds, preload: holds}
