campaign: ringkv-b35
about: Two replicas log two writes of one key in reverse order, and then restart.
subject: ../subject.yaml
parameters: {bug: b35, request_timeout: 4s}
phases: {converge_within: 13s}
workload: {register: {client_timeout: 5s}}
steps:
  - write: {key: x, value: 1, via: n1}
  - write: {key: x, value: 2, via: n2}
  - slow-disk: {target: [n2, n3], sync: 1s}
  - links: {target: n1, latency: 500ms}
  - write: {key: x, value: 3, via: n1, wait: false}
  - wait: 100ms
  - write: {key: x, value: 4, via: n2}
  - wait: finished
  - heal
  - read: {key: x, via: n2}
  - crash: [n1, n2, n3]
  - heal: [n2, n3]
  - read: {key: x, via: n2}
expect: {linearizable: holds}
