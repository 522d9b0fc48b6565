# Members join and leave while exchanges of their records cross on slow links; a minute later the records of those that left are dropped.
#
#   hearsay run departures --sim
campaign: departures
about: what is known of members only goes forward, and who left stays gone

cluster:
  nodes: 7
  replication: 2
  vnodes: 1
  dissemination: {protocol: rumor, membership: full, exchange_interval: 50ms}

workload:
  register: {keys: 5, clients: 4, rate: 10, mix: {read: 50, write: 50}, read_level: all, write_level: all}

phases: {warmup: 1s, faults: 20s, healed: 65s}

faults:
  between: [200ms, 500ms]
  at_once: 3
  spares: 2
  kinds:
    - join: {for: [2s, 3s], at_least: 2}
    - retire: {for: [2s, 3s], at_least: 2}
    - links: {between: nodes, latency: 100ms, jitter: 100ms, for: [8s, 9s], at_least: 2}

limits:
  # Nobody fails, so nobody has anything to contradict.
  metadata_incarnations_raised: 0
  # Seven that stay know of seven; two that left knew of nine at most.
  metadata_members: 67
