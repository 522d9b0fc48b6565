# n3 forgets that it coordinated the second add, and gives the third add the same version.
# Control: --set leveled_sync=sync
campaign: riak-reused-dot
about: After a power cut of one node, a set loses an add that all three primary replicas acknowledged
subject: riak.yaml
workload: {set: {read_level: all-primary, write_level: all-primary}}
phases: {converge_within: 20s}
steps:
  - wait: 5s  # The handoffs of the setup end.
  - repeat: {times: 4, steps: [{add: {key: k$i, value: 1, via: n3}}]}
  - run: {command: sync, target: n3, run_on: node}
  - repeat: {times: 4, steps: [{add: {key: k$i, value: 2, via: n3}}]}
  - power-cut: {target: n3, torn: false, for: 1s}
  - wait: 1s
  - repeat: {times: 4, steps: [{add: {key: k$i, value: 4, via: n3}}]}
expect: {eventual: holds}
