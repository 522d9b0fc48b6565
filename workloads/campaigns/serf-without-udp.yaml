# A firewall blocks Serf's UDP gossip, while TCP works. The agents fall back to probes over TCP, so
# the cluster looks healthy. An event crosses the firewall only with the periodic exchange of the
# full state, which the report shows as a delivery time of many seconds. The campaign is expected
# to pass.
#
#   hearsay run serf-without-udp
campaign: serf-without-udp
about: Without UDP, Serf delivers events only through its anti-entropy over TCP
subject: serf

workload:
  broadcast: {clients: 3, rate: 5}

phases:
  warmup: 2s
  faults: 31s
  healed: 1s
  # Every 15 seconds, an agent exchanges events with one random peer. Several rounds may be needed.
  converge_within: 3m

faults:
  between: 500ms
  kinds:
    - partition: {shapes: halves, protocol: udp, for: 30s}

expect:
  broadcast: holds
  convergence: holds
