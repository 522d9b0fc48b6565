# Random walks make a newcomer known, and who is put out of a view hears of others: both fill the passive views, from which broken
# links are replaced.
#
#   hearsay run crowded-joins --sim
campaign: crowded-joins
about: a hundred nodes that join at once soon know of replacements for their neighbours

cluster:
  nodes: 100
  replication: 2
  vnodes: 1
  dissemination: {protocol: plumtree, membership: hyparview}

workload:
  register: {keys: 2, clients: 2, rate: 40, mix: {read: 50, write: 50}, read_level: all, write_level: all}

phases: {warmup: 4s}

limits:
  # 15 to 30 of each node: about 22, and 12 or fewer where one of the two is missing.
  dissemination_passive: [1500, 3000]
