campaign: h12
about: Two replicas answer after the request timeout, while newer requests wait for them.
subject: ../subject.yaml
parameters: {bug: h12, request_timeout: 300ms}
cluster: {nodes: 3}
workload: {register: {keys: 10, clients: 24, rate: 200, sticky: 24}}
phases: {warmup: 1s, faults: 10s, healed: 1s}
faults:
  between: 500ms
  kinds:
    - pause: {nodes: majority, for: 1s}
expect: {linearizable: holds}
