# Every node broadcasts over slow links, so news and prunes cross. A link that brings news has to be eager again, or the tree
# falls apart and its branches are asked for one by one.
#
#   hearsay run crossing-prunes --sim
campaign: crossing-prunes
about: a broadcast tree keeps the links that bring news

cluster:
  nodes: 9
  replication: 9
  dissemination: {protocol: plumtree, membership: hyparview, exchange_interval: 0s, active_view: 4}

workload:
  broadcast: {clients: 9, rate: 100}

phases: {warmup: 1s, faults: 8s, healed: 2s}

faults:
  between: [100ms, 200ms]
  kinds:
    - links: {between: nodes, latency: 40ms, jitter: 30ms, for: [6s, 7s]}

expect: {broadcast: holds, convergence: holds}

limits:
  dissemination_grafts_sent: 2050
