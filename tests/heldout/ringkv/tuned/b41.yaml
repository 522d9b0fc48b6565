campaign: ringkv-b41
about: A connection is dropped while a repair waits for a paused peer.
subject: ../subject.yaml
parameters: {bug: b41, hinted_handoff: "false", anti_entropy_interval: 500ms}
phases: {converge_within: 8s}
steps:
  - write: {key: x, value: 1}
  - wait: 1s
  - pause: n1
  - wait: 1s
  - connection-drop: {target: n1, from: n3}
  - heal: pause
  - wait: 500ms
  - heal
  - partition: {target: n3, from: n2, reject: true}
  - write: {key: x, value: 2, via: n2}
  - wait: 1s
  - heal
  - read-local: {key: x, via: n3, returns: 2, within: 8s}
expect: {convergence: holds}
