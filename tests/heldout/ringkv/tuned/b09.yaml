campaign: ringkv-b09
about: A refill copies more bytes than fit in one page.
subject: ../subject.yaml
parameters: {bug: b09, hinted_handoff: "false", page_bytes: 4096}
phases: {converge_within: 13s}
workload: {register: {value_bytes: 3000}}
steps:
  - crash: n3
  - repeat: {times: 4, steps: [{write: {key: k$i, via: n1}}]}
  - heal
  - wipe: {target: n1, for: 100ms}
  - crash: n2
  - repeat: {times: 4, steps: [{read: {key: k$i, via: n1}}]}
expect: {linearizable: holds}
