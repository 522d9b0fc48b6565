campaign: h13
about: A flush fails on a full disk, and the nodes restart before the next flush.
subject: ../subject.yaml
parameters: {bug: h13}
cluster: {nodes: 3}
steps:
  - write: {key: x, value: 1, level: all}
  - full-disk: {target: [n1, n2, n3]}
  - run: "for a in {n1} {n2} {n3}; do ! ../tidekv flush $a:7400 || exit 2; done"
  - heal
  - read: {key: x, returns: 1}
expect: {steps: holds}
