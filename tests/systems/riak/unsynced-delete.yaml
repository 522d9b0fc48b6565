# Every request has `sync_on_write=all`. Riak syncs the write, but it drops the option of the delete.
# Control: --set bucket_sync_on_write=all
campaign: riak-unsynced-delete
about: A power cut undoes a delete that asked for a sync on every replica
subject: riak.yaml
parameters: {bucket_sync_on_write: backend}
workload: {register: {read_level: all-primary, write_level: all-primary}}
phases: {converge_within: 20s}
steps:
  - wait: 5s  # The handoffs of the setup end.
  - write: {key: x, value: 1}
  - read: {key: x, returns: 1}
  - delete: x
  - power-cut: {target: [n1, n2, n3, n4], torn: false, for: 1s}
expect: {convergence: holds}
