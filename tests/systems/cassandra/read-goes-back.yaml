# The steps are those of the campaign `read-goes-back`.
# Control: --set read_repair=BLOCKING --set expect.monotonic-reads=holds
campaign: cassandra-read-goes-back
about: Without blocking read repair, a quorum read returns an older value than the previous one
subject: cassandra
parameters: {read_repair: NONE, hints: false}

steps:
  - write: {key: x, value: 1, level: all}
  - crash: [n2, n3]
  - write: {key: x, value: 2, via: n1, level: one}
  - heal
  - partition: n3
  - read: {key: x, via: n2, client: reader, returns: 2}  # n1 and n2 answer.
  - heal
  - partition: n1
  - read: {key: x, via: n2, client: reader}              # n2 and n3 answer.
  - heal
  - repair: n1

expect: {monotonic-reads: violated, convergence: any}
