campaign: ringkv-b19
about: Reads of one key overlap on a coordinator with slow links.
subject: ../subject.yaml
parameters: {bug: b19}
workload: {register: {keys: 1, clients: 16, rate: 300, mix: {read: 80, write: 20}}}
phases: {warmup: 1s, faults: 6s, healed: 1s}
faults: {between: 300ms, kinds: [{links: {between: one-node, latency: 30ms, for: 4s}}]}
expect: {linearizable: holds}
