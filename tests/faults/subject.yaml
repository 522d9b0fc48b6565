# Injects the faults that only a subject has, or that work differently for a subject. See .ci/faults.
campaign: subject-faults
subject: redis-subject.yaml
workload:
  register: {keys: 5, clients: 4, rate: 30, mix: {read: 50, write: 50}, client_timeout: 4s}
phases: {warmup: 2s, faults: 38s, healed: 3s}
faults:
  between: 1s
  kinds:
    - custom: {name: sync, for: 1s, weight: 0}
    - upgrade: {for: 4s}
    - clock: {nodes: one, offset: 5s, for: 2s, weight: 0}
    - power-cut: {nodes: one, for: 1s, weight: 0}
    - lost-replies: {replies: 100%, weight: 0}
    - connection-reset: {weight: 0}
    - connection-drop: {weight: 0}
    - address-change: {nodes: one, for: 1s, weight: 0}
    - dns: {nodes: one, for: 1s, weight: 0}
    - partition: {shapes: clients, target: n1, ports: 6379, reject: true, for: 1s, weight: 0}
    - links: {between: clients, mtu: 1000, for: 1s}
expect: {linearizable: holds}
