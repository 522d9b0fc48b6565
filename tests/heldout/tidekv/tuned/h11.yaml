campaign: h11
about: A compaction includes a released tombstone, but not the table with the deleted value.
subject: ../subject.yaml
parameters: {bug: h11, tombstone_grace: 1s, compaction_tables: "2"}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - repeat:
      times: 20
      steps:
        - write: {key: filler$i, level: all}
  - custom: {name: flush, target: [n1, n2, n3]}
  - delete: {key: x, level: all}
  - wait: {log: released \d+ tombstones}
  - custom: {name: flush, target: [n1, n2, n3]}
  - write: {key: y, level: all}
  - custom: {name: flush, target: [n1, n2, n3]}
  - read: {key: x, returns: null}
expect: {steps: holds}
