# The steps are those of the campaign `zombie-value`, with a compaction. Cassandra keeps an expired tombstone until then.
# Control: --set gc_grace_seconds=864000 --set expect.linearizable=holds
campaign: cassandra-zombie-value
about: A deleted value returns after its tombstone has expired
subject: cassandra
parameters: {gc_grace_seconds: 2}

steps:
  - write: {key: x, value: 1, level: all}
  - crash: n3
  - delete: {key: x, via: n1}
  - read: {key: x, via: n1, returns: null}
  - wait: 5s
  - custom: {name: compact, target: [n1, n2]}  # n1 and n2 remove the tombstone.
  - heal
  - wait: converged
  - read: {key: x, via: n1}

expect: {linearizable: violated, convergence: any}
