campaign: h10
about: A coordinator overwrites keys whose timestamps are ahead of its clock.
subject: ../subject.yaml
parameters: {bug: h10}
cluster: {nodes: 3}
steps:
  - clock: {target: n1, offset: 30s}
  # The hashes of the values break a tie, so one of the two orders loses its second write.
  - write: {key: x, value: 1, via: n1}
  - write: {key: x, value: 2, via: n2}
  - read: {key: x, returns: 2}
  - write: {key: y, value: 2, via: n1}
  - write: {key: y, value: 1, via: n2}
  - read: {key: y, returns: 1}
expect: {steps: holds}
