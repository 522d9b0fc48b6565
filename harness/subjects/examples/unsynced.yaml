# Runs the server of python.yaml with syncing turned off. A crash loses nothing, because the page
# cache survives it. A power cut loses writes, so the linearizability check is expected to fail.
#
#   hearsay run harness/subjects/examples/unsynced.yaml
campaign: unsynced
about: A power cut loses writes that were acknowledged but not synced
subject: unsynced-subject.yaml
workload:
  register: {keys: 5, clients: 6, rate: 200, mix: {read: 50, write: 50}, read_level: one, write_level: one}
phases: {warmup: 1s, faults: 8s, healed: 1s}
faults:
  between: [500ms, 1s]
  kinds:
    - crash: {nodes: one, for: 500ms}
    # A torn power cut may keep every write, so these power cuts are not torn.
    - power-cut: {nodes: one, for: 500ms, at_least: 3, torn: false}
expect: {linearizable: violated}
