campaign: ringkv-b29
about: A node refills itself while another replica is stale.
subject: ../subject.yaml
parameters: {bug: b29, hinted_handoff: "false"}
phases: {converge_within: 13s}
steps:
  - crash: n3
  - repeat: {times: 8, steps: [{write: {key: k$i, via: n1}}]}
  - heal
  - wipe: {target: n1, for: 100ms}
  - crash: n2
  - repeat: {times: 8, steps: [{read: {key: k$i, via: n1}}]}
expect: {linearizable: holds}
