campaign: ringkv-b36
about: A replica misses a value that is larger than a page.
subject: ../subject.yaml
parameters: {bug: b36, hinted_handoff: "false", anti_entropy_interval: 500ms, page_bytes: 4096}
phases: {converge_within: 4s}
workload: {register: {value_bytes: 5000}}
steps:
  - crash: n3
  - write: {key: x, value: 1, via: n1}
  - heal
  - read-local: {key: x, via: n3, returns: 1, within: 4s}
expect: {convergence: holds}
