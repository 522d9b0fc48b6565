# The control for `mongodb-rollbacks`, expected to pass. The campaign has no `expect`, so each run
# must keep the promises of its levels. The default levels are the strongest ones.
#
#   hearsay run mongodb
#   hearsay run mongodb --matrix write_level=w1,majority --matrix read_level=local,linearizable
campaign: mongodb
about: MongoDB loses no majority write when its primary fails
subject: mongodb

workload:
  set:
    keys: 3
    clients: 12
    rate: 40
    mix: {read: 25, add: 75}
    client_timeout: 2s

phases:
  warmup: 2s
  faults: 30s
  healed: 3s
  converge_within: 20s

faults:
  between: [2s, 2500ms]
  target: leader
  kinds:
    - partition: {shapes: isolate-one, for: 5s, at_least: 3}
    - power-cut: {nodes: one, for: 500ms}
