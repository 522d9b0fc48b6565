campaign: ringkv-b06
about: Connections are reset in place of replies while clients share a key.
subject: ../subject.yaml
parameters: {bug: b06}
workload: {register: {keys: 1, clients: 16, rate: 300, bursts: 0, mix: {read: 80, write: 20}}}
phases: {warmup: 1s, faults: 8s, healed: 1s}
faults: {between: 500ms, kinds: [{connection-reset: {replies: 10%, for: 6s}}]}
expect: {linearizable: holds}
