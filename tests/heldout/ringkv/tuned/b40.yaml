campaign: ringkv-b40
about: A read reaches a stale replica and a node that is refilling itself.
subject: ../subject.yaml
parameters: {bug: b40, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - heal
  - crash: n2
  - wipe: n1
  - heal: {fault: n1, wait: false}
  - wait: {log: filling the node}
  - read: {key: x, via: n3, outcome: any}
  - heal
  - read: {key: x, returns: 1}
expect: {linearizable: holds}
