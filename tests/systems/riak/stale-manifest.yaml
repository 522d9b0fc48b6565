# leveled does not truncate its temporary manifest. If a crash leaves one behind and the next manifest
# is shorter, the check after the rename fails. The length varies, so the steps repeat.
# Control: complete-manifest.yaml
campaign: riak-stale-manifest
about: A node stops during its start after a crash between the write and the rename of a journal manifest
subject: riak.yaml
steps:
  - write: x
  - repeat:
      times: 30
      steps:
        - wait: 4s
        - crash: n3
        - heal: {wait: false}
        - crash: {target: n3, for: 200ms, when: {before: rename, path: "**/journal_manifest/*.pnd", within: 30s}}
expect: {restarts: holds}
