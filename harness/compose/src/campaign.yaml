# A first campaign. As written, it shows only whether the services start and recover from faults.
# See docs/reference/campaign-keys.md for all keys.
campaign: PROJECT
subject: subject.yaml

# These commands run the host's programs. They reach a service at its name and its container port.
workload:
  command:
    # Your load, which runs during the faults. The faults on connections need its traffic:
    # run: [python3, load.py, "{addresses.SERVER}"]

    # Your check, which runs after the recovery, such as [pytest, test_invariants.py].
    # Exit code 0 is a pass, and 1 is a violation. This placeholder makes the verdict `unknown`.
    check: [sh, -c, "echo 'Put your own check into campaign.yaml'; exit 2"]

phases: {warmup: 2s, faults: LENGTH, healed: 5s}

# Every run has each of these faults, in a random order. `hearsay list faults` shows all kinds.
faults:
  between: [500ms, 1s]
  # Callers that connect for each request leave no connection to drop.
  optional: [connection-drop]
  kinds:
