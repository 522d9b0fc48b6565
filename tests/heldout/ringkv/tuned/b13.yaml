campaign: ringkv-b13
about: Replies arrive after their requests have timed out.
subject: ../subject.yaml
parameters: {bug: b13, request_timeout: 250ms}
workload: {register: {keys: 10, clients: 8, rate: 200}}
phases: {warmup: 1s, faults: 6s, healed: 1s}
faults: {between: 300ms, kinds: [{links: {latency: 100ms, jitter: 100ms, for: 4s}}]}
expect: {linearizable: holds}
