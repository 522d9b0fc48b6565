campaign: ringkv-b39
about: A replica acknowledges a write, and refills itself before a second replica has synced it.
subject: ../subject.yaml
parameters: {bug: b39, hinted_handoff: "false", request_timeout: 5s}
phases: {converge_within: 13s}
workload: {register: {client_timeout: 6s}}
steps:
  - partition: {target: n2, from: n3, reject: true}
  - slow-disk: {target: n2, sync: 3s}
  - write: {key: x, value: 1, via: n2, wait: false}
  - wait: 300ms
  - wipe: n1
  - heal: {fault: wipe, wait: false}
  - wait: {log: filled the node}
  - wait: finished
  - partition: {target: n2, from: n1, reject: true}
  - read: {key: x, via: n1, returns: 1}
expect: {linearizable: holds}
