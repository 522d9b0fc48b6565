campaign: ringkv-b04
about: Several coordinators write one key at the same time.
subject: ../subject.yaml
parameters: {bug: b04, anti_entropy_interval: 500ms}
workload:
  register: {keys: 2, clients: 12, rate: 400, bursts: 100, writes_per_key: 3, mix: {read: 20, write: 80}}
phases: {warmup: 5s, converge_within: 3s}
expect: {linearizable: holds, convergence: holds}
