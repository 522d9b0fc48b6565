campaign: h04
about: Connections of the clients are reset in place of replies while other clients write the key.
subject: ../subject.yaml
parameters: {bug: h04}
cluster: {nodes: 3}
workload: {register: {keys: 2, clients: 8, rate: 200}}
phases: {warmup: 1s, faults: 8s, healed: 1s}
faults:
  between: 500ms
  kinds:
    - connection-reset: {from: clients, replies: 10%, for: 3s}
expect: {linearizable: holds}
