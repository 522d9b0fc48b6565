# The control for stale-manifest.yaml. A crash after the rename leaves no temporary manifest.
campaign: riak-complete-manifest
about: A node starts after a crash that follows the rename of a journal manifest
subject: riak.yaml
steps:
  - write: x
  - repeat:
      times: 30
      steps:
        - wait: 4s
        - crash: n3
        - heal: {wait: false}
        - crash: {target: n3, for: 200ms, when: {after: rename, path: "**/journal_manifest/*.pnd", within: 30s}}
expect: {restarts: holds}
