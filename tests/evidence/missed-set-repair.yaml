# The repairs take much longer than declared, so an isolated node still has the only copies when its wipe is due.
campaign: missed-set-repair
subject: hasty-set.yaml
workload:
  set: {keys: 4, key_life: 1s, clients: 3, rate: 30, cold_keys: 20}
phases: {warmup: 2s, faults: 12s, healed: 1s}
faults:
  between: 300ms
  kinds:
    - partition: {target: n1, for: 2500ms, at_least: 3}
    - wipe: {target: n1, for: 100ms, quiet: 1s, weight: 0}
