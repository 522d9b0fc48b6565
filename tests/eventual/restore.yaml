campaign: restore
about: Nodes restart from backups between partitions
subject: subject.yaml
workload:
  register: {keys: 4, key_life: 1s, clients: 4, rate: 60, read_level: quorum, write_level: quorum}
phases: {warmup: 3s, faults: 18s, converge_within: 5s}
faults:
  between: [300ms, 600ms]
  kinds:
    - partition: {shapes: isolate-one, for: 1500ms, at_least: 3}
    - restore: {age: [3s, 6s], for: 300ms, quiet: 1500ms, at_least: 2}
expect: {convergence: holds}
