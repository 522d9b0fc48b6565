# A campaign describes a test: the subject, the workload, and the faults to inject. Hearsay combines
# the campaign with a random seed to generate a plan, the exact schedule of one run.
#
#   hearsay run campaign.yaml
#
# See docs/reference/campaign-keys.md for all keys.
campaign: my-campaign
about: acknowledged writes survive crashes and power cuts
subject: subject.yaml

# Clients read and write registers. A register is a key that holds one value.
workload:
  register:
    keys: 10
    clients: 3
    rate: 100                     # operations per second, for all clients together
    mix: {read: 60, write: 40}    # relative weights
    read_level: one               # passed to the client as "level"; this client ignores it
    write_level: one

# The workload runs during all three phases.
phases:
  warmup: 1s                      # before the first fault
  faults: 8s                      # while Hearsay injects faults
  healed: 1s                      # after the last fault has healed

# `hearsay list faults` shows all faults and their parameters.
faults:
  between: [500ms, 1s]            # the pause between two faults
  kinds:
    # Kills the process, and restarts it after 500 ms. Data that it wrote to the disk survives.
    - crash: {nodes: one, for: 500ms}
    # Also discards the data that the process did not sync. With `torn: true`, parts may survive.
    - power-cut: {nodes: one, for: 500ms, torn: false, at_least: 2}

# Without an `expect` key, the guarantees under `promises` in subject.yaml must hold.
