# With encryption, NATS removes the key of each stream during recovery and then writes a new one. After
# a crash between these steps, the stream no longer exists (nats-server issue 4195, fixed in 2.9.18).
#
#   hearsay run nats-lost-key
campaign: nats-lost-key
about: A crash during recovery makes NATS 2.9.10 lose an encrypted stream
subject: nats-encrypted

workload:
  set: {keys: 2, clients: 3, rate: 30}

phases: {warmup: 1s, faults: 5s, healed: 1s, converge_within: 3s}

faults:
  between: 1s
  kinds:
    - crash:
        nodes: one
        for: 100ms
        weight: 0
        when: {before: create, path: meta.key, provoke: restart}

expect:
  set-full: violated
