# Five nodes start with a million keys. One node refills its disk and another joins, and partitions
# interrupt those transfers. The final check reads every key on every replica.
#
#   hearsay run million-keys
campaign: million-keys
about: A million keys survive a wipe and a join that partitions interrupt
cluster: {nodes: 5, replication: 3}

preload: {keys: 1000000, value_bytes: 100}

workload:
  register: {keys: 100, clients: 10, rate: 200, mix: {read: 50, write: 40, delete: 10}}

phases: {warmup: 2s, faults: 24s, healed: 2s, converge_within: 1m}

faults:
  between: [1s, 1500ms]
  spares: 1
  kinds:
    - wipe: {for: 500ms, quiet: 0s, weight: 0}
    - join: {for: 500ms, quiet: 0s}
    - partition: {shapes: [halves], for: [2s, 3s], at_least: 4}
